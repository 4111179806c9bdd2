# Add this file to compose.yaml to encrypt the cluster that it creates or restores.
# Named volumes share one disk, so the keys and the join secret go to $SKEP_KEY_DIR, on another.
services:
  n1:
    environment: { SKEP_ENCRYPT: "1" }
    volumes:
      - ${SKEP_KEY_DIR:?name a folder on another disk}/n1:/var/lib/skep-key
      - ${SKEP_KEY_DIR}/join:/var/lib/skep-join
  n2:
    environment: { SKEP_ENCRYPT: "1" }
    volumes:
      - ${SKEP_KEY_DIR:?name a folder on another disk}/n2:/var/lib/skep-key
      - ${SKEP_KEY_DIR}/join:/var/lib/skep-join
  n3:
    environment: { SKEP_ENCRYPT: "1" }
    volumes:
      - ${SKEP_KEY_DIR:?name a folder on another disk}/n3:/var/lib/skep-key
      - ${SKEP_KEY_DIR}/join:/var/lib/skep-join
