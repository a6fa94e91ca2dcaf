#!/usr/bin/env bash
# The throughput of the workers of Python, TypeScript and Go, in one run. See benches/README.md.
#
#   benches/workers/run.sh BINARY [--jobs N] [--concurrency N] [--rounds N] [--replicas N]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/bench-workers")
binary=$(realpath "${1:?name the ftqueue binary}")
shift

source "$root/tests/scripted/harness/install.sh"
source "$root/clients/typescript/install.sh"
venv_install "$work/venv" /dev/null
go_install
go build -C "$root/clients/go" -o "$work/go" "$root/benches/workers/empty.go"
exec "$work/venv/bin/python" "$root/benches/workers/main.py" "$binary" "$work/go" "$@"
