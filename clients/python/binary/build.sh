#!/usr/bin/env bash
# Builds the wheel ftqueue-bin, which has the static program for this machine's architecture, and prints where it is.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
work=$target/python-binary
if [ ! -x "$work/venv/bin/maturin" ]; then
    python3 -m venv "$work/venv"
    "$work/venv/bin/pip" install --quiet maturin==1.17.0 >&2
fi

rm -rf "$work/wheels"
cd clients/python/binary
# With the same flags, target and profile as deploy/build-binary.sh, cargo reuses that build.
CARGO_TARGET_DIR=$target RUSTFLAGS="-C target-feature=+crt-static" "$work/venv/bin/maturin" build \
    --target "$(rustc -vV | sed -n 's/^host: //p')" --out "$work/wheels" >&2
echo "$work"/wheels/*.whl
