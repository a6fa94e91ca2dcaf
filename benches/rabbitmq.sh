#!/usr/bin/env bash
# Runs the same work on three replicas of FTQueue and then on three nodes of RabbitMQ, all on this machine's loopback.
# Needs Debian's package rabbitmq-server. It does not touch the node that the package may have started.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
programs=/usr/lib/rabbitmq/bin
if [ ! -x "$programs/rabbitmq-server" ]; then
    echo "error: RabbitMQ is missing: apt-get install rabbitmq-server" >&2
    exit 1
fi

cargo bench --quiet --bench work -- batches

data=$(mktemp -d)
nodes=()
export ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=24369
epmd &
mapper=$!
trap 'kill "${nodes[@]}" || true; wait "${nodes[@]}" || true; kill "$mapper"; rm -rf "$data"' EXIT

control() {
    HOME=$data "$programs/rabbitmqctl" --quiet --node "bench$1@localhost" "${@:2}"
}

echo '[].' >"$data/plugins"
for node in 1 2 3; do
    cat >"$data/$node.conf" <<END
listeners.tcp.1 = 127.0.0.1:2467$node
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.classic_config.nodes.1 = bench1@localhost
cluster_formation.classic_config.nodes.2 = bench$node@localhost
END
    HOME=$data RABBITMQ_NODENAME=bench$node@localhost RABBITMQ_DIST_PORT=2667$node \
        RABBITMQ_CONFIG_FILE=$data/$node.conf RABBITMQ_ENABLED_PLUGINS_FILE=$data/plugins \
        RABBITMQ_MNESIA_BASE=$data RABBITMQ_LOG_BASE=$data RABBITMQ_PID_FILE=$data/$node.pid \
        RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='-kernel inet_dist_use_interface {127,0,0,1}' \
        "$programs/rabbitmq-server" >"$data/$node.out" 2>&1 &
    nodes+=($!)
    control "$node" wait --timeout 120 "$data/$node.pid"
done
control 1 await_online_nodes 3
echo "RabbitMQ $(control 1 version)"

FTQ_RABBITMQ_PORTS=24671,24672,24673 cargo bench --quiet --bench work -- rabbitmq
