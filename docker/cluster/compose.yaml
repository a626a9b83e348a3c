# Six members in three zones behind HAProxy. docs/guides/cluster.md explains how to run them. From this directory:
#
#   docker compose up --detach                      S3 is at 127.0.0.1:9000, and the API at 127.0.0.1:5102
#   docker compose exec m1 potluck members          any command, on any member
#   docker compose up --detach m7 m8 m9             one more member in each zone
#   docker compose --profile more down --volumes    deletes the cluster and its data
#
# Members differ only in name, zone and volume. They find each other, and HAProxy finds them, by the DNS name `members`.

x-peer: &peer
  image: ${POTLUCK_IMAGE:-potluck}
  build: &build
    context: ../..
    dockerfile: docker/Dockerfile
    target: peer
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  read_only: true
  tmpfs: [/tmp]

x-member: &member
  <<: *peer
  command: [start, --secret-file, /cluster/secret, --log, text]
  depends_on:
    secret:
      condition: service_completed_successfully
  networks:
    default:
      aliases: [members]
  healthcheck:
    test: [CMD, node, /app/docker/health.js, /ready]
    start_period: 2m
  restart: unless-stopped

x-settings: &settings
  POTLUCK_SET_BOOTSTRAP: /dns4/members/tcp/4101
  POTLUCK_SET_CLUSTER_EXPECT: ${POTLUCK_EXPECT:-4}
  POTLUCK_SET_CAPACITY: ${POTLUCK_CAPACITY:-20GB}
  POTLUCK_SET_PRIORITY: normal
  POTLUCK_SET_PRESENCE: always
  POTLUCK_SET_MDNS: 'false'
  POTLUCK_SET_UPNP: 'false'
  POTLUCK_SET_S3: 0.0.0.0:9000
  POTLUCK_SET_API_REMOTE: 0.0.0.0:5102
  # Without TLS, because only this host and the other containers reach these ports.
  POTLUCK_SET_INSECURE: 'true'

services:
  # Creates the secret once. Whoever can read its volume can join the cluster.
  secret:
    <<: *peer
    entrypoint: [sh, -ec]
    command: ['cd /cluster; umask 077; [ -s secret ] || { potluck secret >new; sync new; mv new secret; }']
    network_mode: none
    healthcheck:
      disable: true
    volumes: ['secret:/cluster']

  balancer:
    <<: *peer
    image: ${POTLUCK_IMAGE:-potluck}-balancer
    build:
      <<: *build
      target: balancer
    ports: ['127.0.0.1:${POTLUCK_S3_PORT-9000}:9000', '127.0.0.1:${POTLUCK_API_PORT-5102}:5102']
    restart: unless-stopped

  m1:
    <<: *member
    hostname: m1
    environment: { <<: *settings, POTLUCK_SET_ZONE: north }
    volumes: ['m1:/data', 'secret:/cluster:ro']
  m2:
    <<: *member
    hostname: m2
    environment: { <<: *settings, POTLUCK_SET_ZONE: south }
    volumes: ['m2:/data', 'secret:/cluster:ro']
  m3:
    <<: *member
    hostname: m3
    environment: { <<: *settings, POTLUCK_SET_ZONE: west }
    volumes: ['m3:/data', 'secret:/cluster:ro']
  m4:
    <<: *member
    hostname: m4
    environment: { <<: *settings, POTLUCK_SET_ZONE: north }
    volumes: ['m4:/data', 'secret:/cluster:ro']
  m5:
    <<: *member
    hostname: m5
    environment: { <<: *settings, POTLUCK_SET_ZONE: south }
    volumes: ['m5:/data', 'secret:/cluster:ro']
  m6:
    <<: *member
    hostname: m6
    environment: { <<: *settings, POTLUCK_SET_ZONE: west }
    volumes: ['m6:/data', 'secret:/cluster:ro']

  # These start only when they are named, or with `--profile more`.
  m7:
    <<: *member
    profiles: [more]
    hostname: m7
    environment: { <<: *settings, POTLUCK_SET_ZONE: north }
    volumes: ['m7:/data', 'secret:/cluster:ro']
  m8:
    <<: *member
    profiles: [more]
    hostname: m8
    environment: { <<: *settings, POTLUCK_SET_ZONE: south }
    volumes: ['m8:/data', 'secret:/cluster:ro']
  m9:
    <<: *member
    profiles: [more]
    hostname: m9
    environment: { <<: *settings, POTLUCK_SET_ZONE: west }
    volumes: ['m9:/data', 'secret:/cluster:ro']
  m10:
    <<: *member
    profiles: [more]
    hostname: m10
    environment: { <<: *settings, POTLUCK_SET_ZONE: north }
    volumes: ['m10:/data', 'secret:/cluster:ro']
  m11:
    <<: *member
    profiles: [more]
    hostname: m11
    environment: { <<: *settings, POTLUCK_SET_ZONE: south }
    volumes: ['m11:/data', 'secret:/cluster:ro']
  m12:
    <<: *member
    profiles: [more]
    hostname: m12
    environment: { <<: *settings, POTLUCK_SET_ZONE: west }
    volumes: ['m12:/data', 'secret:/cluster:ro']

volumes:
  secret:
  m1:
  m2:
  m3:
  m4:
  m5:
  m6:
  m7:
  m8:
  m9:
  m10:
  m11:
  m12:
