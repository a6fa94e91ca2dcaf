#!/usr/bin/env bash
# A backlog of flows on little memory, while another queue sends. See benches/README.md.
#
#   benches/flows/run.sh BINARY [--flows N] [--children N] [--memory SIZE] [--replicas N] [--processes N]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
source "$root/clients/python/install.sh"
exec python "$root/benches/flows/main.py" "$@"
