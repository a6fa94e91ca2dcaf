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
binary=$(realpath "${1:?it needs BINARY}")
release=${2:+$(realpath --canonicalize-existing "$2")}

if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null; then
    echo "SKIPPED: it needs root and micromamba"
    exit 0
fi

missing=()
for package in containerd runc containernetworking-plugins busybox-static iproute2 iptables openssl; do
    [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
done
if [ "${#missing[@]}" != 0 ]; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
fi

# The controller of 1.33 ignores minReadySeconds, which the chart must not rely on.
packages=(kubernetes-{server,node,client}'=1.33' kubernetes-helm etcd coredns)
tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/node")
if [ "$(cat "$tools/installed" 2>/dev/null)" != "${packages[*]}" ]; then
    rm -rf "$tools"
    micromamba create --yes --quiet --prefix "$tools" --channel conda-forge "${packages[@]}"
    echo "${packages[*]}" >"$tools/installed"
fi

cd "$root"
PATH=$tools/bin:$PATH PYTHONPATH=tests/scripted/outside:tests/scripted/deploy PYTHONDONTWRITEBYTECODE=1 \
    exec python3 tests/scripted/kubernetes/isolation.py python3 tests/scripted/kubernetes/run.py "$binary" "$release"
