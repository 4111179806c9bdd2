# Three nodes on one machine, at http://127.0.0.1:7000, 7001 and 7002:
#   docker compose build n1
#   SKEP_ADMIN_PASSWORD='a long password' docker compose up --detach
name: skep

x-node: &node
  image: skep:0.5.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  # This group can write to new volumes, whichever `user` you choose.
  group_add: ["0"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: [CMD, skep, node, ready]
    interval: 5s
    start_period: 60s

x-cluster: &cluster
  SKEP_FOUNDER: n1
  SKEP_JOIN_SEEDS: n1:7100,n2:7100,n3:7100
  SKEP_RPC_JOIN_SECRET_FILE: /var/lib/skep-join/secret
  SKEP_MAKE_JOIN_SECRET: "1"
  SKEP_NODE_MASTER_KEY_FILE: /var/lib/skep-key/master.key
  SKEP_MOVE_KEY: copy

services:
  n1:
    <<: *node
    build:
      context: ../..
      dockerfile: deploy/container/Containerfile
    configs: [{ source: admin-password, target: /etc/skep/admin-password }]
    environment:
      <<: *cluster
      SKEP_ADMIN_PASSWORD_FILE: /etc/skep/admin-password
      SKEP_NODE_NAME: n1
      SKEP_API_ADVERTISE: 127.0.0.1:7000
      SKEP_RPC_ADVERTISE: n1:7100
    ports: ["127.0.0.1:7000:7000"]
    volumes:
      - n1-state:/var/lib/skep
      - n1-disk:/srv/skep
      - n1-key:/var/lib/skep-key
      - join:/var/lib/skep-join
  n2:
    <<: *node
    environment:
      <<: *cluster
      SKEP_NODE_NAME: n2
      SKEP_API_ADVERTISE: 127.0.0.1:7001
      SKEP_RPC_ADVERTISE: n2:7100
    ports: ["127.0.0.1:7001:7000"]
    volumes:
      - n2-state:/var/lib/skep
      - n2-disk:/srv/skep
      - n2-key:/var/lib/skep-key
      - join:/var/lib/skep-join
  n3:
    <<: *node
    environment:
      <<: *cluster
      SKEP_NODE_NAME: n3
      SKEP_API_ADVERTISE: 127.0.0.1:7002
      SKEP_RPC_ADVERTISE: n3:7100
    ports: ["127.0.0.1:7002:7000"]
    volumes:
      - n3-state:/var/lib/skep
      - n3-disk:/srv/skep
      - n3-key:/var/lib/skep-key
      - join:/var/lib/skep-join

# Only creating the cluster needs the password. As a secret, Compose would ask for it every time.
configs:
  admin-password:
    content: "${SKEP_ADMIN_PASSWORD:-}\n"

volumes:
  join:
  n1-state:
  n1-disk:
  n1-key:
  n2-state:
  n2-disk:
  n2-key:
  n3-state:
  n3-disk:
  n3-key:
