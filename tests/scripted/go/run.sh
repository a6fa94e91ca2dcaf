#!/usr/bin/env bash
# Checks clients/go: format, linters, its tests with the race detector, its README, and flows across languages.
#
#   tests/scripted/go/run.sh BINARY [ARGUMENT OF PYTEST…]
#
# Installs what it needs into target/go. Ends with `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/go")
FTQUEUE_BINARY=$(realpath "${1:?usage: run.sh BINARY}")
shift
export FTQUEUE_BINARY

go_install
apt_unpack "$work/debian" golang-opentelemetry-otel-dev golang-golang-x-sys-dev
export DEBIAN_GO=$work/debian/usr/share/gocode/src
source "$root/clients/typescript/install.sh"
cd "$root/tests/scripted/go"
venv_install "$work/venv" requirements.txt

code=0
"$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp "$@" | tee "$work/output" || code=$?
echo "$(grep -c '^PASSED ' "$work/output") passed, $(grep -cE '^(FAILED|ERROR) ' "$work/output") failed"
exit "$code"
