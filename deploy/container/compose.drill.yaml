# Add this file last to restore beside the original cluster. The drill gets volumes of its own, and
# the ports 7010 to 7012. With compose.encrypt.yaml, give it another $SKEP_KEY_DIR too.
name: skep-drill

services:
  n1:
    ports: !override ["127.0.0.1:7010:7000"]
    environment: { SKEP_API_ADVERTISE: "127.0.0.1:7010" }
  n2:
    ports: !override ["127.0.0.1:7011:7000"]
    environment: { SKEP_API_ADVERTISE: "127.0.0.1:7011" }
  n3:
    ports: !override ["127.0.0.1:7012:7000"]
    environment: { SKEP_API_ADVERTISE: "127.0.0.1:7012" }
