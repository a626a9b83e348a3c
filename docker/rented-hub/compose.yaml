# A hub on a rented machine, behind a reverse proxy for TLS. docs/guides/hub.md explains it. From this directory:
#
#   POTLUCK_DOMAIN=hub.example POTLUCK_INVITE=potluckhub1-… docker compose up --detach
#   POTLUCK_DOMAIN=hub.example POTLUCK_NETWORK=open docker compose up --detach
#
# With POTLUCK_HUB_LINKS=true it also serves the links of 'potluck link --web', and sees their content and passwords.

x-service: &service
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  read_only: true
  tmpfs: [/tmp]

services:
  hub:
    <<: *service
    image: ${POTLUCK_IMAGE:-potluck}
    build: &build
      context: ../..
      dockerfile: docker/Dockerfile
      target: peer
    entrypoint: [docker/proxied-hub]
    environment:
      POTLUCK_DOMAIN: ${POTLUCK_DOMAIN:?set it to the DNS name of this machine}
      POTLUCK_NETWORK: ${POTLUCK_NETWORK:-private}
      POTLUCK_INVITE: ${POTLUCK_INVITE:-}
      POTLUCK_RELAY_PEERS: ${POTLUCK_RELAY_PEERS:-}
      POTLUCK_SET_HUB_LINKS: ${POTLUCK_HUB_LINKS:-false}
      POTLUCK_SET_LINKS_URL: https://${POTLUCK_DOMAIN}
      PROXY_IP: ${POTLUCK_SUBNET:-10.213.41}.200
    healthcheck:
      test: [CMD, node, docker/health.js]
      interval: 15s
      start_period: 30s
    ports: ['${POTLUCK_BIND:-0.0.0.0}:4101:4101']
    # Its identity is part of the address that peers remember.
    volumes: ['hub:/data']

  proxy:
    <<: *service
    image: ${POTLUCK_IMAGE:-potluck}-proxy
    build:
      <<: *build
      target: proxy
    environment:
      POTLUCK_DOMAIN: ${POTLUCK_DOMAIN}
      POTLUCK_TLS: ${POTLUCK_TLS:-}
    networks:
      default:
        ipv4_address: ${POTLUCK_SUBNET:-10.213.41}.200
    ports: ['${POTLUCK_BIND:-0.0.0.0}:443:443']
    volumes: ['certificates:/data']

networks:
  default:
    ipam:
      config:
        - subnet: ${POTLUCK_SUBNET:-10.213.41}.0/24

volumes:
  hub:
  certificates:
