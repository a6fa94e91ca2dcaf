# Three replicas, each with a volume of its own. From the project's folder:
#
#   deploy/build-image.sh                                  builds the image, once for each version
#   docker compose -f deploy/docker-compose.yml up -d      (or: docker-compose …)
#   ftqueue send mail hello                                calls 127.0.0.1:7001 to 7003, as it does by default
#   docker compose -f deploy/docker-compose.yml down       (-v drops the data, too)
#
# Settings: write them into a file, and give it to each `up`: --env-file cluster.env. What was set in a shell alone is
# gone the next time, and the replicas come back with another name or key.
#
#   FTQUEUE_PORT_0 … _2            the ports for callers on this machine
#   FTQUEUE_METRICS_PORT_0 … _2    the ports for metrics on this machine; without them the engine chooses free ones:
#                                  docker compose -f deploy/docker-compose.yml port replica-0 7200
#   FTQUEUE_CLUSTER_KEY            the cluster's key (openssl rand -hex 32); without one anybody can forge datagrams
#   FTQUEUE_MEMORY                 the memory of each replica; 512MiB hold a backlog of about a million jobs
#   the others below               `ftqueue serve --help` says what they mean
#
# Other containers call the replicas as replica-0:7000 … replica-2:7000 over the network `default`. To use a network
# that exists, put this into a second file, and give both to `up`, each with -f:
#
#   networks:
#     default: {external: true, name: NETWORK}
#
# Where two clusters share one, their replicas' names stand for both: call them by their containers' names.
#
# With docker-compose 1 and newer engines run `down` before an `up` with a new image or other settings: that tool is known
# to fail half-way, and to leave the replicas stopped.

x-replica: &replica
  image: ${FTQUEUE_IMAGE:-ftqueue}
  # Only where there is no such image: this says how to build it.
  build:
    context: .
    dockerfile: not-built.Dockerfile
    args:
      IMAGE: ${FTQUEUE_IMAGE:-}
  restart: unless-stopped
  # With FTQUEUE_DURABILITY=async a stop waits until the disk has everything. Without that, the disk counts as lost.
  stop_grace_period: 10m
  environment:
    FTQUEUE_CLUSTER: 0=ring-0:7100,1=ring-1:7100,2=ring-2:7100
    FTQUEUE_CLUSTER_NAME: ${FTQUEUE_CLUSTER_NAME:-ftqueue}
    # The three replicas share one machine. By default, each would plan with half of its memory.
    FTQUEUE_MEMORY: ${FTQUEUE_MEMORY:-512MiB}
    FTQUEUE_METRICS: ${FTQUEUE_METRICS-0.0.0.0:7200}
    # A setting without a value here is passed on if it is set.
    FTQUEUE_CLUSTER_KEY:
    FTQUEUE_DURABILITY:
    FTQUEUE_LOG:
    FTQUEUE_MAX_DATAGRAM:
    FTQUEUE_RECEIVE_BUFFER:
    FTQUEUE_SEGMENT_LENGTH:

services:
  replica-0:
    <<: *replica
    command: [serve, --id, "0"]
    volumes: ["data-0:/data"]
    networks:
      default:
      ring: {aliases: [ring-0]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_0:-7001}:7000"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_0:-0}:7200"

  replica-1:
    <<: *replica
    command: [serve, --id, "1"]
    volumes: ["data-1:/data"]
    networks:
      default:
      ring: {aliases: [ring-1]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_1:-7002}:7000"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_1:-0}:7200"

  replica-2:
    <<: *replica
    command: [serve, --id, "2"]
    volumes: ["data-2:/data"]
    networks:
      default:
      ring: {aliases: [ring-2]}
    ports:
      - "127.0.0.1:${FTQUEUE_PORT_2:-7003}:7000"
      - "127.0.0.1:${FTQUEUE_METRICS_PORT_2:-0}:7200"

networks:
  # The replicas find each other here, by names that no other network has. Leave it to this project alone: clusters that
  # share it would take each other's replicas for their own.
  ring:

volumes:
  data-0:
  data-1:
  data-2:
