# A potluck network to look at: a hub, five peers in three zones, two of which sit behind the routers of their homes, a
# client, a traveler whose hotel allows only HTTPS, and a guest who is not a member, in a cafe with the same rule.
# From this folder:
#
#   docker compose up                               the whole network; Ctrl-C stops it, `up` again goes on where it was
#   docker compose exec client potluck members      any command, on any peer
#   docker compose down -v                          away with all of it
#
# The hub makes the cluster, and the others join by a line that it leaves in the volume `cluster`. Only `internet` has
# addresses that look public (they are kept for documentation, so nobody's network has them), and those of the hub and the
# routers are fixed: from another home a peer is reached by one of these or not at all. The client's API is published, on 127.0.0.1 of this machine alone, and wants the
# token that `docker compose exec client cat /data/api.json` shows.

x-peer: &peer
  image: ${POTLUCK_IMAGE:-potluck}
  build: &build
    context: ..
    dockerfile: docker/Dockerfile
    target: peer
  entrypoint: [docker/member]
  networks: [internet]
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  read_only: true
  tmpfs: [/tmp]
  stop_grace_period: 10s

x-router: &router
  image: ${POTLUCK_IMAGE:-potluck}-gateway
  build:
    <<: *build
    target: gateway
  cap_drop: [ALL]
  cap_add: [NET_ADMIN]
  sysctls: [net.ipv4.ip_forward=1]

x-home: &home
  # The first address of the network is left to the router, to which everybody in it sends.
  driver_opts:
    com.docker.network.bridge.inhibit_ipv4: 'true'

services:
  hub:
    <<: *peer
    hostname: hub
    entrypoint: [docker/hub]
    command: [--hub, --zone, internet, --capacity, '0', --no-mdns, --no-upnp, --repair-grace, 10s]
    init: true
    environment:
      HUB_IP: ${POTLUCK_INTERNET:-203.0.113}.10
      PROXY_IP: ${POTLUCK_INTERNET:-203.0.113}.13
    networks:
      internet:
        ipv4_address: ${POTLUCK_INTERNET:-203.0.113}.10
    volumes: ['hub:/data', 'cluster:/cluster']
  proxy:
    image: ${POTLUCK_IMAGE:-potluck}-proxy
    build:
      <<: *build
      target: proxy
    environment:
      POTLUCK_DOMAIN: ${POTLUCK_INTERNET:-203.0.113}.13
      POTLUCK_TLS: tls internal
    cap_drop: [ALL]
    networks:
      internet:
        ipv4_address: ${POTLUCK_INTERNET:-203.0.113}.13
    volumes: ['proxy:/data']

  office-1:
    <<: *peer
    hostname: office-1
    command: &office [--zone, office, --capacity, 20GB, --no-mdns, --no-upnp, --repair-grace, 10s]
    volumes: ['office-1:/data', 'cluster:/cluster:ro']
  office-2:
    <<: *peer
    hostname: office-2
    command: *office
    volumes: ['office-2:/data', 'cluster:/cluster:ro']
  office-3:
    <<: *peer
    hostname: office-3
    command: *office
    volumes: ['office-3:/data', 'cluster:/cluster:ro']

  anna:
    <<: *peer
    hostname: anna
    command: [--zone, anna, --capacity, 20GB, --no-mdns, --no-upnp, --repair-grace, 10s]
    # `link --web` tests its URL, so Anna must trust the proxy's certificate.
    environment: &trusts-proxy
      NODE_EXTRA_CA_CERTS: /proxy/caddy/pki/authorities/local/root.crt
    depends_on: [proxy]
    networks: [home-of-anna]
    volumes: ['anna:/data', 'cluster:/cluster:ro', 'proxy:/proxy:ro']
  router-of-anna:
    <<: *router
    networks:
      internet:
        ipv4_address: ${POTLUCK_INTERNET:-203.0.113}.11
      home-of-anna:
        aliases: [router]

  ben:
    <<: *peer
    hostname: ben
    command: [--zone, ben, --capacity, 20GB, --no-mdns, --no-upnp, --repair-grace, 10s]
    networks: [home-of-ben]
    volumes: ['ben:/data', 'cluster:/cluster:ro']
  router-of-ben:
    <<: *router
    networks:
      internet:
        ipv4_address: ${POTLUCK_INTERNET:-203.0.113}.12
      home-of-ben:
        aliases: [router]

  traveler:
    <<: *peer
    hostname: traveler
    command: [--zone, hotel, --capacity, '0', --no-mdns, --no-upnp, --repair-grace, 10s]
    environment: *trusts-proxy
    depends_on: [proxy]
    networks: [hotel]
    volumes: ['traveler:/data', 'cluster:/cluster:ro', 'proxy:/proxy:ro']
  router-of-hotel:
    <<: *router
    environment:
      ONLY_PORT: 443
    networks:
      internet:
      hotel:
        aliases: [router]

  # It has the program, but no home directory, invite or running peer.
  guest:
    <<: *peer
    hostname: guest
    entrypoint: [sh, -c, 'trap "exit 0" TERM INT; sleep infinity & wait']
    working_dir: /tmp
    healthcheck:
      disable: true
    environment:
      <<: *trusts-proxy
      POTLUCK_HOME: /tmp/home
    depends_on: [proxy]
    networks: [cafe]
    volumes: ['proxy:/proxy:ro']
  router-of-cafe:
    <<: *router
    environment:
      ONLY_PORT: 443
    networks:
      internet:
      cafe:
        aliases: [router]

  client:
    <<: *peer
    hostname: client
    command: [--zone, client, --capacity, '0', --no-mdns, --no-upnp, --repair-grace, 10s, --api-published]
    ports: ['127.0.0.1:${POTLUCK_PORT-5101}:5101']
    volumes: ['client:/data', 'cluster:/cluster:ro']

networks:
  internet:
    ipam:
      config:
        - subnet: ${POTLUCK_INTERNET:-203.0.113}.0/24
          # What the engine gives out by itself; the rest is for fixed addresses.
          ip_range: ${POTLUCK_INTERNET:-203.0.113}.128/25
  home-of-anna: *home
  home-of-ben: *home
  hotel: *home
  cafe: *home

volumes:
  cluster:
  proxy:
  traveler:
  hub:
  office-1:
  office-2:
  office-3:
  anna:
  ben:
  client:
