#!/usr/bin/env bash
# Builds the program for Macs with Apple silicon, on Linux, and prints where it is. It needs nothing of Apple's.
#
# Installs its tools into target/macos: Rust from conda-forge, by micromamba, and Zig, which compiles C and links, from PyPI.
# FTQ_PROFILE names another profile of Cargo than `shipped`, such as `dev`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"
output=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
tools=$output/macos
target=aarch64-apple-darwin
profile=${FTQ_PROFILE:-shipped}
rust=(rust=1.96 "rust-std-$target=1.96")
# This Zig links for macOS 15 and later, which docs/operations/install.md says.
zig=(cargo-zigbuild==0.24.1 ziglang==0.17.1)

if [ "$(cat "$tools/installed" 2>/dev/null)" != "${rust[*]} ${zig[*]}" ]; then
    rm -rf "$tools"
    micromamba create --yes --quiet --prefix "$tools/rust" --channel conda-forge "${rust[@]}" >&2
    python3 -m venv "$tools/zig"
    "$tools/zig/bin/pip" install --quiet --disable-pip-version-check "${zig[@]}" >&2
    echo "${rust[*]} ${zig[*]}" >"$tools/installed"
fi

# A folder of its own: Cargo would compile the build scripts again whenever the two versions of Rust take turns.
PATH=$tools/zig/bin:$tools/rust/bin:$PATH \
    cargo-zigbuild zigbuild --profile "$profile" --locked --bin ftqueue --target "$target" --target-dir "$tools/build" >&2
echo "$tools/build/$target/${profile/#dev/debug}/ftqueue"
