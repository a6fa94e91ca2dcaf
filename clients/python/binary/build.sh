#!/usr/bin/env bash
# Builds the wheel ftqueue-bin, which has the static program for this machine's architecture, and prints where it is.
# With FTQUEUE_BINARY=FILE it compiles nothing, and packs that static program.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/python-binary")
# The hook could build the program too, but pip would hide cargo's progress.
binary=''
source "$root/deploy/static-binary.sh"
[ -x "$work/venv/bin/pip" ] || python3 -m venv "$work/venv"

rm -rf "$work/wheels"
FTQUEUE_BINARY=$(realpath "$binary") "$work/venv/bin/pip" wheel --quiet --disable-pip-version-check --no-deps \
    --wheel-dir "$work/wheels" "$root/clients/python/binary" >&2
echo "$work"/wheels/*.whl
