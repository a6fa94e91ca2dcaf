#!/usr/bin/env bash
# Runs the Helm chart on a real Kubernetes node: installs, upgrades, scales, loses a volume, backs up and restores, under load.
#
#   tests/scripted/kubernetes/run.sh BINARY           BINARY is any ftqueue: the image gets its libraries too
#   tests/scripted/kubernetes/run.sh BINARY RELEASE   takes the chart and the image from this folder of deploy/release.sh
#
# The node has its own containerd, namespaces and cgroups, and pulls no image. Nothing of it outlasts this script.
# Installs containerd, the CNI plugins and BusyBox by apt-get, and Kubernetes into target/node by micromamba.
# Prints each check that fails, then `N passed, N failed`. It says SKIPPED if it lacks root or micromamba.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
binary=$(realpath "${1:?it needs BINARY}")
release=${2:+$(realpath --canonicalize-existing "$2")}

if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null; then
    echo "SKIPPED: it needs root and micromamba"
    exit 0
fi

apt_install containerd runc containernetworking-plugins busybox-static iproute2 iptables openssl

# The controller of 1.33 ignores minReadySeconds, which the chart must not rely on.
tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/node")
conda_install "$tools" kubernetes-{server,node,client}'=1.33' kubernetes-helm etcd coredns

cd "$root"
PATH=$tools/bin:$PATH PYTHONPATH=$PYTHONPATH:tests/scripted/deploy \
    exec python3 tests/scripted/kubernetes/isolation.py python3 tests/scripted/kubernetes/run.py "$binary" "$release"
