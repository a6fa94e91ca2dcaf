#!/usr/bin/env bash
# Lints the page and checks its types. Then drives it in chromium against real replicas, also behind nginx.
#
#   tests/scripted/console/run.sh BINARY [PYTEST ARGUMENTS]
#
# Installs chromium by apt-get, and the rest into target/console. Screenshots go to target/console/screenshots.
# Ends with `N passed, N failed`.
set -euo pipefail

binary=$(realpath "${1:?name the ftqueue binary}")
shift
# shellcheck source=tests/scripted/console/install.sh
source "$(dirname "${BASH_SOURCE[0]}")/install.sh"

# The package is only unpacked, because installing it would start a server.
PATH=$PATH:$work/nginx/usr/sbin
if ! command -v nginx >/dev/null; then
    apt-get update -qq
    rm -rf "$work/nginx"
    mkdir -p "$work/nginx"
    (cd "$work/nginx" && apt-get download -qq nginx && dpkg-deb --extract ./*.deb .)
fi

if command -v micromamba >/dev/null; then conda_install "$work/lint" biome=2.4.10 typescript=5.9.3; fi

cd "$here"
CONDA_PREFIX=$work/lint PATH=$work/lint/bin:$PATH exec "$work/venv/bin/python" -m pytest -p no:cacheprovider -q -ra --tb=short \
    --binary="$binary" --screenshots="$work/screenshots" "$@"
