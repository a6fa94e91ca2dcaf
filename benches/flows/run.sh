#!/usr/bin/env bash
# A backlog of flows on little memory, while another queue sends. See benches/README.md.
#
#   benches/flows/run.sh BINARY [--flows N] [--children N] [--memory SIZE] [--replicas N] [--processes N] [--go]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
source "$root/clients/python/install.sh"
if [[ " $* " == *" --go "* ]]; then
    source "$root/tests/scripted/harness/install.sh"
    go_install
    export FLOWS_GO_WORKER=${python_work:?}/flows-worker
    go build -C "$root/clients/go" -o "$FLOWS_GO_WORKER" "$root/benches/flows/worker.go"
fi
exec python "$root/benches/flows/main.py" "$@"
