# Add this file to compose.yaml to make the nodes' root file systems read-only. The first password
# then comes from the file $SKEP_ADMIN_PASSWORD_FILE, which their user must be able to read.
x-node: &node
  read_only: true
  tmpfs: ["/tmp:mode=1777", "/var/tmp:mode=1777"]

services:
  n1:
    <<: *node
    configs: !reset []
    secrets: [admin-password]
    environment: { SKEP_ADMIN_PASSWORD_FILE: /run/secrets/admin-password }
  n2: *node
  n3: *node

secrets:
  admin-password:
    file: ${SKEP_ADMIN_PASSWORD_FILE:-/dev/null}
