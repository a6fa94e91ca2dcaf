#!/usr/bin/env bash
# A week in an hour: an application in three languages, through deploys and faults. See soak.py.
#
#   tests/scripted/soak/run.sh BINARY [--minutes 60] [--rate 20] [--first-port PORT]
#
# Installs what it needs into target/soak, and leaves its logs and samples in target/soak/logs. Ends with `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/soak")
binary=$(realpath "${1:?usage: run.sh BINARY [OPTION…]}")
cd "$root/tests/scripted/soak"

source "$root/clients/typescript/install.sh"
go_install
venv_install "$work/venv" requirements.txt
go build -C "$root/clients/go" -o "$work/shop" "$PWD/app/main.go"

"$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short
exec "$work/venv/bin/python" soak.py "$binary" "$work" "${@:2}"
