# Add this file to compose.yaml to serve all nodes at https://$SKEP_DOMAIN. Caddy gets a public
# certificate if that name leads to this machine's ports 80 and 443. With
# SKEP_CADDY_OPTIONS=local_certs, its own authority signs instead.
x-node: &node
  ports: !reset []
  environment:
    SKEP_API_PUBLIC_URL: https://${SKEP_DOMAIN:?name the host at which people reach the cluster}
    SKEP_API_TRUSTED_PROXIES: ${SKEP_NETWORK:-172.29.70}.254
    # A stopping node serves on until Caddy has noticed.
    SKEP_LIMITS_DRAIN_NOTICE_MS: "2000"

services:
  n1: *node
  n2: *node
  n3: *node
  caddy:
    image: ${SKEP_CADDY_IMAGE:-caddy:2}
    restart: unless-stopped
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]
    environment:
      SKEP_DOMAIN: ${SKEP_DOMAIN}
      SKEP_CADDY_OPTIONS: ${SKEP_CADDY_OPTIONS:-}
    ports: ["80:80", "443:443"]
    networks:
      default:
        ipv4_address: ${SKEP_NETWORK:-172.29.70}.254
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - caddy:/data

# The nodes believe only Caddy about a client's address, so its own is fixed. If this network is
# taken, set SKEP_NETWORK to the first three numbers of another.
networks:
  default:
    ipam:
      config:
        - subnet: ${SKEP_NETWORK:-172.29.70}.0/24

volumes:
  caddy:
