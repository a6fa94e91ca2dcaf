#!/usr/bin/env bash
# Lays out in a new folder all that is needed to link the program with a changed glibc, as section 6 of the LGPL 2.1 asks.
#
#   deploy/release/sources.sh BINARY FOLDER
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
glibc=$(python3 "$root/deploy/release/notices.py" "$1" --glibc)
mkdir "$2"
cd "$2"

# This package has the distribution's patches and build rules too, and needs no deb-src line.
if ! apt-get download -qq "glibc-source=$glibc"; then
    echo "error: apt has no sources of glibc $glibc: run apt-get update, upgrade libc6-dev, and build the program again" >&2
    exit 1
fi
dpkg-deb --fsys-tarfile glibc-source_*.deb | tar --extract --strip-components=3 ./usr/src/glibc
rm glibc-source_*.deb

# Only tracked files, because a checkout can also hold keys and data.
git -C "$root" ls-files -z | tar --create --directory "$root" --null --files-from - | tar --extract
settings=$(cargo vendor --locked --respect-source-config 2> >(grep -Ev '^ *(Vendoring|Download|To use|$)' >&2))
printf '\n%s\n' "$settings" >>.cargo/config.toml
