#!/usr/bin/env bash
# Uses a cluster from outside, as its users do: with grpcurl, curl, buf curl, and with a Python client generated from proto/.
#
#   tests/scripted/outside/run.sh [BINARY]        BINARY is target/release/ftqueue unless given
#
# Needs curl. Installs the others into target/outside. Prints each check that fails, then `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
here=$root/tests/scripted/outside
target=${CARGO_TARGET_DIR:-$root/target}
work=$target/outside
binary=$(realpath "${1:-$target/release/ftqueue}")

# Made again when what is to be in it changes, and when the last try did not get to its end.
project=$root/clients/python/pyproject.toml
inputs=("$here/requirements.txt" "$here/grpcurl.txt" "$project")
if ! cat "${inputs[@]}" | cmp --silent - "$work/installed"; then
    rm -rf "$work"
    python3 -m venv "$work/venv"
    # What the package needs, but not the package: the generated clients must work without it.
    python3 -c 'import sys, tomllib; print(*tomllib.load(sys.stdin.buffer)["project"]["dependencies"], sep="\n")' \
        <"$project" >"$work/dependencies.txt"
    "$work/venv/bin/pip" install --quiet --requirement "$here/requirements.txt" --requirement "$work/dependencies.txt"
    "$work/venv/bin/pip" install --quiet --require-hashes --requirement "$here/grpcurl.txt"
    cat "${inputs[@]}" >"$work/installed"
fi

rm -rf "$work/generated"
mkdir -p "$work/generated"
"$work/venv/bin/python" -m grpc_tools.protoc --proto_path="$root/proto" \
    --python_out="$work/generated" --grpc_python_out="$work/generated" \
    ftqueue/v1/ftqueue.proto ftqueue/v1/queues.proto

cd "$root"
PATH=$work/venv/bin:$PATH PYTHONPATH=$work/generated:$PYTHONPATH exec "$work/venv/bin/python" "$here/run.py" "$binary" "$work"
