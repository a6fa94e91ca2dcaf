# Three replicas, each with a volume of its own. From the project's folder:
#
#   deploy/build-image.sh                                  builds the image, once for each version
#   [ -e cluster.env ] || echo COMPOSE_FILE=deploy/docker-compose.yml > cluster.env
#   docker compose --env-file cluster.env up -d            (or with `docker-compose`)
#   ftqueue send mail hello                                calls 127.0.0.1:7001 to 7003, as it does by default
#   docker compose --env-file cluster.env down             (-v drops the data, too)
#
# SQS: docker-compose.sqs.yml adds its port.
# Five replicas: the profile `five` adds two containers, and docs/operations/docker.md has the steps there and back.
#
# Settings: write them all into cluster.env, and give that file to every command. What was set in a shell or by `-f` alone
# is gone the next time, and the replicas come back with another name or key.
#
#   COMPOSE_FILE                   this file, and any others that add to it, separated by colons
#   FTQUEUE_PORT_0 … _4            the ports for callers on this machine
#   FTQUEUE_HTTP_PORT_0 … _4       the ports for the page on this machine: 7081 and so on
#   FTQUEUE_METRICS_PORT_0 … _4    the ports for metrics on this machine; without them the engine chooses free ones:
#                                  docker compose --env-file cluster.env port replica-0 7200
#   FTQUEUE_CLUSTER_KEY            the cluster's key (openssl rand -hex 32); without it, the first `up` makes one
#   FTQUEUE_MEMORY                 the memory of each replica; 512MiB hold a backlog of about 1.5 million jobs
#   the others below               `ftqueue serve --help` says what they mean
#
# Other containers call the replicas as replica-0:7000 … replica-2:7000 over the network `default`. To use a network
# that exists, put this into a second file, and add that to COMPOSE_FILE:
#
#   networks:
#     default: {external: true, name: NETWORK}
#
# Where two clusters share one, their replicas' names stand for both: call them by their containers' names.
#
# With `docker-compose` 1 and newer engines run `down` before an `up` with a new image or other settings: that tool is known
# to fail half-way, and to leave the replicas stopped.

x-image: &image
  image: ${FTQUEUE_IMAGE:-ftqueue}
  # Only where there is no such image: this says how to build it.
  build:
    context: .
    dockerfile: not-built.Dockerfile
    args:
      IMAGE: ${FTQUEUE_IMAGE:-}

x-replica: &replica
  <<: *image
  depends_on:
    init: {condition: service_completed_successfully}
  restart: unless-stopped
  # With FTQUEUE_DURABILITY=async a stop waits until the disk has everything. Without that, the disk counts as lost.
  stop_grace_period: 10m
  environment: &environment
    # The list of the first start. Afterwards the replicas remember their list.
    FTQUEUE_CLUSTER: 0=ring-0:7100,1=ring-1:7100,2=ring-2:7100
    FTQUEUE_CLUSTER_NAME: ${FTQUEUE_CLUSTER_NAME:-ftqueue}
    FTQUEUE_CLUSTER_KEY_FILE: /cluster/cluster.key
    # The ports are published on loopback only. Any container on the network `default` can do everything.
    FTQUEUE_TRUSTED_NETWORK: "true"
    # The replicas share one machine. By default, each would plan with half of its memory.
    FTQUEUE_MEMORY: ${FTQUEUE_MEMORY:-512MiB}
    FTQUEUE_METRICS: ${FTQUEUE_METRICS-0.0.0.0:7200}
    FTQUEUE_HTTP: ${FTQUEUE_HTTP-0.0.0.0:7081}
    FTQUEUE_HTTP_HOST: ${FTQUEUE_HTTP_HOST:-replica-0,replica-1,replica-2,replica-3,replica-4}
    # A setting without a value here is passed on if it is set.
    FTQUEUE_API_THREADS:
    FTQUEUE_DISK_QUOTA:
    FTQUEUE_DURABILITY:
    FTQUEUE_HOLD_UPGRADE:
    FTQUEUE_JOURNAL_BODIES:
    FTQUEUE_JOURNAL_KEEP:
    FTQUEUE_JOURNAL_SIZE:
    FTQUEUE_LOG:
    FTQUEUE_LOG_FORMAT:
    FTQUEUE_MAX_DATAGRAM:
    FTQUEUE_NO_COMPARE:
    FTQUEUE_NO_CONNECT:
    FTQUEUE_NO_OFFLOAD:
    FTQUEUE_RECEIVE_BUFFER:
    FTQUEUE_SEGMENT_LENGTH:
    FTQUEUE_WAIT_FOR_ALL:
    FTQUEUE_WITHOUT_CALLERS:

x-joining: &joining
  <<: *environment
  FTQUEUE_CLUSTER: 0=ring-0:7100,1=ring-1:7100,2=ring-2:7100,3=ring-3:7100,4=ring-4:7100

services:
  # Makes the cluster and its key. The key's volume remembers that, so replicas whose volumes are missing later wait.
  init:
    <<: *image
    command: [init, --key-file, /cluster/cluster.key]
    environment:
      FTQUEUE_CLUSTER_KEY:
    volumes: ["data-0:/data", "cluster:/cluster"]
    network_mode: none
    healthcheck: {disable: true}

  replica-0:
    <<: *replica
    command: [serve, --id, "0"]
    environment: {<<: *environment, FTQUEUE_ADVERTISE: "replica-0:7000"}
    volumes: ["data-0:/data", "cluster:/cluster:ro"]
    networks:
      default:
      ring: {aliases: [ring-0]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_0:-7001}:7000"
      - "127.0.0.1:${FTQUEUE_HTTP_PORT_0:-7081}:7081"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_0:-0}:7200"

  replica-1:
    <<: *replica
    command: [serve, --id, "1"]
    environment: {<<: *environment, FTQUEUE_ADVERTISE: "replica-1:7000"}
    volumes: ["data-1:/data", "cluster:/cluster:ro"]
    networks:
      default:
      ring: {aliases: [ring-1]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_1:-7002}:7000"
      - "127.0.0.1:${FTQUEUE_HTTP_PORT_1:-7082}:7081"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_1:-0}:7200"

  replica-2:
    <<: *replica
    command: [serve, --id, "2"]
    environment: {<<: *environment, FTQUEUE_ADVERTISE: "replica-2:7000"}
    volumes: ["data-2:/data", "cluster:/cluster:ro"]
    networks:
      default:
      ring: {aliases: [ring-2]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_2:-7003}:7000"
      - "127.0.0.1:${FTQUEUE_HTTP_PORT_2:-7083}:7081"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_2:-0}:7200"

  replica-3:
    <<: *replica
    profiles: [five]
    command: [serve, --id, "3"]
    environment: {<<: *joining, FTQUEUE_ADVERTISE: "replica-3:7000"}
    volumes: ["data-3:/data", "cluster:/cluster:ro"]
    networks:
      default:
      ring: {aliases: [ring-3]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_3:-7004}:7000"
      - "127.0.0.1:${FTQUEUE_HTTP_PORT_3:-7084}:7081"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_3:-0}:7200"

  replica-4:
    <<: *replica
    profiles: [five]
    command: [serve, --id, "4"]
    environment: {<<: *joining, FTQUEUE_ADVERTISE: "replica-4:7000"}
    volumes: ["data-4:/data", "cluster:/cluster:ro"]
    networks:
      default:
      ring: {aliases: [ring-4]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_4:-7005}:7000"
      - "127.0.0.1:${FTQUEUE_HTTP_PORT_4:-7085}:7081"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_4:-0}:7200"

networks:
  # The replicas find each other here, by names that no other network has. Leave it to this project alone: clusters that
  # share it would take each other's replicas for their own.
  ring:

volumes:
  cluster:
  data-0:
  data-1:
  data-2:
  data-3:
  data-4:
