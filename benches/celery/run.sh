#!/usr/bin/env bash
# Celery's tasks a second on FTQueue and on RabbitMQ's quorum queues, in one run. See benches/README.md.
#
#   FTQ_RABBITMQ=FOLDER benches/celery/run.sh BINARY [--tasks N] [--rounds N]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
venv=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/clients/venv")

venv_install "$venv" "$root/tests/scripted/clients/requirements.txt"
exec "$venv/bin/python" "$root/benches/celery/main.py" "$@"
