#!/usr/bin/env bash
# Installs each file of a release outside the checkout, as its INSTALL.md says, and finishes a job with it.
#
#   tests/scripted/release/run.sh FOLDER            FOLDER is from deploy/release.sh
#   tests/scripted/release/run.sh --build FOLDER    runs that command first, with the Helm that is installed here
#
# The Debian package and the tarball go into private copies of this machine's root, which end with this script.
# Installs its tools by apt-get, and Helm and actionlint into target/release-tools by micromamba.
# Prints each check that fails, then `N passed, N failed`. It says SKIPPED if it lacks root, Docker or micromamba.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
builds=
if [ "${1:-}" = --build ]; then builds=1 && shift; fi
folder=$(realpath -m "${1:?it needs FOLDER}")

if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null || ! timeout 20 docker info >/dev/null 2>&1; then
    echo "SKIPPED: it needs root, a Docker engine and micromamba"
    exit 0
fi

missing=()
for package in iproute2 lintian man-db python3-venv shellcheck systemd zsh; do
    [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
done
if [ "${#missing[@]}" != 0 ]; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
fi

packages=(kubernetes-helm actionlint)
tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/release-tools")
if [ "$(cat "$tools/installed" 2>/dev/null)" != "${packages[*]}" ]; then
    rm -rf "$tools"
    micromamba create --yes --quiet --prefix "$tools" --channel conda-forge "${packages[@]}"
    echo "${packages[*]}" >"$tools/installed"
fi

if [ -n "$builds" ]; then PATH=$tools/bin:$PATH "$root/deploy/release.sh" "$folder"; fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
# Mounts and processes end with the namespaces.
PATH=$tools/bin:$PATH PYTHONPATH=$root/tests/scripted/outside PYTHONDONTWRITEBYTECODE=1 \
    unshare --mount --pid --fork --kill-child --mount-proc python3 "$root/tests/scripted/release/run.py" "$folder"
