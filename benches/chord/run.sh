#!/usr/bin/env bash
# A batch from Python against a Celery chord on Redis, in one run. See benches/README.md.
#
#   benches/chord/run.sh BINARY [--jobs N] [--rounds N]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/chord")

conda_install "$work/redis" redis-server
venv_install "$work/venv" "$root/benches/chord/requirements.txt"
PATH=$work/redis/bin:$PATH exec "$work/venv/bin/python" "$root/benches/chord/main.py" "$@"
