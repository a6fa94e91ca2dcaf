#!/usr/bin/env bash
# Measures the page with 100,000 queues, and what it costs a replica while it is open. Needs Linux and an idle machine.
#
#   tests/scripted/console/measure.sh BINARY [--queues N] [--seconds N]
set -euo pipefail

binary=$(realpath "${1:?name the ftqueue binary}")
shift
# shellcheck source=tests/scripted/console/install.sh
source "$(dirname "${BASH_SOURCE[0]}")/install.sh"
exec "$work/venv/bin/python" "$here/measure.py" "$binary" "$@"
