#!/usr/bin/env bash
# Checks the systemd units, and has a real Kubernetes API server install, scale and upgrade the Helm chart.
#
#   tests/scripted/deploy/run.sh [BINARY]        BINARY is a static ftqueue; deploy/build-binary.sh builds one unless given
#
# Installs Helm, Kubernetes and etcd into target/kubernetes, by micromamba. Prints each check that fails, then
# `N passed, N failed`. It says SKIPPED without Docker or micromamba.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
tools=${CARGO_TARGET_DIR:-$root/target}/kubernetes
image=ftqueue-chart:$$

if ! timeout 20 docker info >/dev/null 2>&1 || ! command -v micromamba >/dev/null; then
    echo "SKIPPED: it needs a Docker engine and micromamba"
    exit 0
fi
if ! command -v systemd-analyze >/dev/null; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends systemd
fi
if [ ! -e "$tools/installed" ]; then
    rm -rf "$tools"
    micromamba create --yes --quiet --prefix "$tools" --channel conda-forge \
        kubernetes-helm kubernetes-server kubernetes-client etcd
    touch "$tools/installed"
fi

binary=$(realpath "${1:-$("$root/deploy/build-binary.sh")}")
trap 'docker image rm "$image" >/dev/null 2>&1 || true' EXIT
FTQUEUE_BINARY=$binary "$root/deploy/build-image.sh" "$image"
cd "$root"
PATH=$tools/bin:$PATH PYTHONPATH=tests/scripted/outside PYTHONDONTWRITEBYTECODE=1 python3 tests/scripted/deploy/run.py "$binary" "$image"
