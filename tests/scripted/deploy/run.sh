#!/usr/bin/env bash
# Checks the systemd units and the values of the Helm chart. Then a real Kubernetes API server installs, scales and upgrades the chart.
#
#   tests/scripted/deploy/run.sh [BINARY]              BINARY is a static ftqueue; deploy/build-binary.sh builds one unless given
#   tests/scripted/deploy/run.sh --no-cluster BINARY   only the chart's values: this needs no Docker, and takes any ftqueue
#
# Installs Helm, Kubernetes and etcd into target/kubernetes, by micromamba. With --no-cluster, it installs Helm into target/helm.
# Prints each check that fails, then `N passed, N failed`. It says SKIPPED if it lacks Docker or micromamba.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"

# Installs packages into a folder of target, unless it has just these, and puts them on the PATH.
use_tools() {
    local tools
    tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/$1")
    conda_install "$tools" "${@:2}"
    PATH=$tools/bin:$PATH
}

run_checks() {
    cd "$root"
    python3 tests/scripted/deploy/run.py "$@"
}

if ! command -v micromamba >/dev/null; then
    echo "SKIPPED: it needs micromamba"
    exit 0
fi
for_values=(kubernetes-helm 'python>=3.11' pyyaml)
if [ "${1:-}" = --no-cluster ]; then
    binary=$(realpath "${2:?--no-cluster needs BINARY}")
    use_tools helm "${for_values[@]}"
    run_checks "$binary"
    exit
fi

if ! timeout 20 docker info >/dev/null 2>&1; then
    echo "SKIPPED: it needs a Docker engine, or --no-cluster"
    exit 0
fi
command -v systemd-analyze >/dev/null || apt_install systemd

binary=$(realpath "${1:-$("$root/deploy/build-binary.sh")}")
image=ftqueue-chart:$$
trap 'docker image rm "$image" >/dev/null 2>&1 || true' EXIT
FTQUEUE_BINARY=$binary "$root/deploy/build-image.sh" "$image"
use_tools kubernetes "${for_values[@]}" kubernetes-server kubernetes-client etcd
run_checks "$binary" "$image"
