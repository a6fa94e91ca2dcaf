#!/usr/bin/env bash
# Builds the static binary for this machine's architecture and prints where it is.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"
target=$(rustc -vV | sed -n 's/^host: //p')
if [[ $target != *-linux-* ]]; then
    echo "error: an image needs a Linux binary, but rustc builds for $target here; deploy/Dockerfile says how to" \
        "build in a container" >&2
    exit 1
fi

# Before glibc 2.34 the resolver is not part of a static binary: it loads the libraries that it was built with.
libc=$(ldd --version 2>/dev/null | sed -nE '1s/.* ([0-9]+\.[0-9]+)$/\1/p')
if [ -n "$libc" ] && [ "$(printf '%s\n' 2.34 "$libc" | sort --version-sort | head -n 1)" != 2.34 ]; then
    echo "warning: with glibc $libc, replicas in this image find each other by address only, not by name" >&2
fi

# The C compiler does the linking, so it can compile this file too. Cargo does not notice if only that file changes.
link=()
if [[ $target == *-gnu* ]]; then
    package=$(dpkg-query --show --showformat '${Version}\n' libc6-dev 2>/dev/null | sed -n 1p) || true
    link=(-C "link-args=-fPIC -DGLIBC_PACKAGE=\"$package\" deploy/resolver.c")
fi

# With --target, RUSTFLAGS do not reach build scripts and proc macros, which cannot be static, and the output stays
# apart from that of an ordinary build.
RUSTFLAGS="-C target-feature=+crt-static" \
    cargo rustc --profile shipped --locked --bin ftqueue --target "$target" -- "${link[@]}" >&2
echo "${CARGO_TARGET_DIR:-$root/target}/$target/shipped/ftqueue"
