# Adds the SQS port to docker-compose.yml: see docs/reference/compose.md. Append this file to COMPOSE_FILE in cluster.env.
# SQS clients on this machine then call 127.0.0.1:9324, and other containers call replica-0:9324.
#
#   FTQUEUE_SQS_PORT_0 … _4        the ports for SQS on this machine: 9324 and so on
#   the others below               `ftqueue serve --help` says what they mean
#
# With docker-compose.secure.yml, the port needs TLS and signatures. This prints a pair of keys, and its section for the
# callers file:
#
#   docker compose --env-file cluster.env run --rm -T certs token billing --sqs --sqs-key-file /data/sqs.key

x-sqs: &sqs
  environment:
    FTQUEUE_SQS: 0.0.0.0:9324
    # A setting without a value here is passed on if it is set.
    FTQUEUE_SQS_DISKS_ARE_ENCRYPTED:
    FTQUEUE_SQS_URL:

services:
  replica-0:
    <<: *sqs
    ports: ["127.0.0.1:${FTQUEUE_SQS_PORT_0:-9324}:9324"]

  replica-1:
    <<: *sqs
    ports: ["127.0.0.1:${FTQUEUE_SQS_PORT_1:-9325}:9324"]

  replica-2:
    <<: *sqs
    ports: ["127.0.0.1:${FTQUEUE_SQS_PORT_2:-9326}:9324"]

  replica-3:
    <<: *sqs
    ports: ["127.0.0.1:${FTQUEUE_SQS_PORT_3:-9327}:9324"]

  replica-4:
    <<: *sqs
    ports: ["127.0.0.1:${FTQUEUE_SQS_PORT_4:-9328}:9324"]
