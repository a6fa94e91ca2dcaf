#!/usr/bin/env bash
# Sends and jobs of the Python package against those of Dramatiq on Redis, in one run. See benches/README.md.
#
#   benches/dramatiq/run.sh BINARY [--jobs N] [--rounds N]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/dramatiq")

conda_install "$work/redis" redis-server
venv_install "$work/venv" "$root/benches/dramatiq/requirements.txt"
PATH=$work/redis/bin:$PATH exec "$work/venv/bin/python" "$root/benches/dramatiq/main.py" "$@"
