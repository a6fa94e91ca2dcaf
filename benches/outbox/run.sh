#!/usr/bin/env bash
# The throughput and the latency of `ftqueue relay`. See benches/README.md.
#
#   benches/outbox/run.sh BINARY [--jobs N] [--rate N] [--seconds N] [--rounds N] [--replicas N]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
FTQUEUE_BINARY=$(realpath "${1:?name the ftqueue binary}")
shift
export FTQUEUE_BINARY

source "$root/tests/scripted/relay/install.sh"
go build -C "$root/clients/go" -o "${work:?}/worker" "$root/benches/outbox/worker.go"
exec "$work/venv/bin/python" "$root/benches/outbox/main.py" "$work/worker" "$@"
