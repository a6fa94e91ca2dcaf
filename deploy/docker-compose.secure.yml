# Adds TLS and callers to docker-compose.yml: see docs/operations/docker.md. From the project's folder:
#
#   echo COMPOSE_FILE=deploy/docker-compose.yml:deploy/docker-compose.secure.yml >> cluster.env
#   compose() { docker compose --env-file cluster.env "$@"; }
#   compose up -d
#   compose cp certs:/data/ca.pem . && compose cp certs:/data/admin.token .
#   ftqueue status --tls-ca ca.pem --token-file admin.token
#
# From then on every command needs both files: with the first one alone, the replicas refuse to start.
#
#   change the callers        compose cp certs:/data/callers.toml .     edit it, and keep it readable by all
#                             compose cp callers.toml certs:/data/
#   renew the certificate     compose run --rm certs certs /data --renew
#   move to a new machine     save the volume `certs`, and put it back first: see docs/operations/docker.md#back-up
#   FTQUEUE_NAMES             more host names for a new or renewed certificate, separated by commas
#
# `docker-compose` 1 has no `cp`: use `docker cp "$(compose ps -a -q certs)":/data/ca.pem .`

x-secured: &secured
  depends_on:
    certs: {condition: service_completed_successfully}
  volumes: ["certs:/certs:ro"]
  environment:
    FTQUEUE_TLS_CERT: /certs/replica.pem
    FTQUEUE_TLS_KEY: /certs/replica.key
    FTQUEUE_CALLERS: /certs/callers.toml
    FTQUEUE_CLUSTER_KEY_FILE: /certs/cluster.key
    FTQUEUE_TRUSTED_NETWORK: "false"
    # It is read only with docker-compose.sqs.yml.
    FTQUEUE_SQS_KEY_FILE: /certs/sqs.key
    # A setting without a value here is passed on if it is set.
    FTQUEUE_TLS_CLIENT_CA:
    FTQUEUE_TLS_OPTIONAL:

services:
  # Writes the files that are missing, and ends.
  certs:
    image: ${FTQUEUE_IMAGE:-ftqueue}
    build:
      context: .
      dockerfile: not-built.Dockerfile
      args:
        IMAGE: ${FTQUEUE_IMAGE:-}
    command: [certs, /data]
    # At /data a new volume gets the image's user as its owner.
    volumes: ["certs:/data"]
    environment:
      FTQUEUE_NAMES:
    network_mode: none
    healthcheck: {disable: true}

  replica-0: *secured
  replica-1: *secured
  replica-2: *secured
  replica-3: *secured
  replica-4: *secured

volumes:
  certs:
