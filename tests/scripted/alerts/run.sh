#!/usr/bin/env bash
# Tests deploy/alerts.yml with promtool. Then a Prometheus scrapes a cluster, and answers the queries of deploy/grafana.json.
#
#   tests/scripted/alerts/run.sh [BINARY]        BINARY is target/release/ftqueue unless given
#
# Unpacks Debian's Prometheus into target/prometheus. Prints each check that fails, then `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
here=$root/tests/scripted/alerts
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
tools=$target/prometheus
binary=$(realpath "${1:-$target/release/ftqueue}")
PATH=$PATH:$tools/usr/bin

# The packages are only unpacked, because installing them would start a server.
if ! command -v prometheus >/dev/null || ! command -v promtool >/dev/null; then
    apt-get update -qq
    packages=(prometheus)
    # Newer releases of Debian have promtool in a package of its own.
    if [ -n "$(apt-cache search --names-only '^promtool$')" ]; then packages+=(promtool); fi
    rm -rf "$tools"
    mkdir -p "$tools"
    (cd "$tools" && apt-get download -qq "${packages[@]}")
    for package in "$tools"/*.deb; do dpkg-deb --extract "$package" "$tools"; done
fi

promtool check rules "$root/deploy/alerts.yml"
promtool test rules "$here/rules.yml" "$here/backup-rules.yml"
exec python3 "$here/run.py" "$binary"
