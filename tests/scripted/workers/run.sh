#!/usr/bin/env bash
# Checks the worker contract against each sample worker.
#
#   tests/scripted/workers/run.sh BINARY RUST_SAMPLE [ARGUMENT OF PYTEST…]
#
# RUST_SAMPLE is examples/worker.rs, built. `-k rust` chooses one sample.
# Installs what it needs into target/workers. Ends with `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/workers")
package=$root/clients/python
RUST_SAMPLE=$(realpath "${2:?usage: run.sh BINARY RUST_SAMPLE [ARGUMENT OF PYTEST…]}")
FTQUEUE_BINARY=$(realpath "$1")
shift 2
export FTQUEUE_BINARY RUST_SAMPLE PYTHONDONTWRITEBYTECODE=1
cd "$root/tests/scripted/workers"

source "$root/tests/scripted/harness/install.sh"
source "$root/clients/typescript/install.sh"
go_install
export GO_SAMPLE=$work/go-sample
go build -C "$root/clients/go" -o "$GO_SAMPLE" "$PWD"/samples/go/*.go

wanted() { echo "$package" hpack && cat "$package/requirements.txt" "$package/pyproject.toml"; }
if ! wanted | cmp --silent - "$work/venv/installed"; then
    python3 -m venv --clear "$work/venv"
    # The versions of the package's own tests. A constraint cannot have extras.
    sed 's/\[.*\]//' "$package/requirements.txt" >"$work/constraints.txt"
    "$work/venv/bin/pip" install --quiet --disable-pip-version-check --constraint "$work/constraints.txt" \
        hpack pytest pytest-xdist --editable "$package"
    wanted >"$work/venv/installed"
fi

# Most tests wait for leases, so more of them than cores can run at once.
status=0
"$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp --numprocesses 6 --dist worksteal "$@" |
    tee "$work/output" || status=$?
echo "$(grep -c '^PASSED ' "$work/output") passed, $(grep -cE '^(FAILED|ERROR) \S+\.py' "$work/output") failed"
exit "$status"
