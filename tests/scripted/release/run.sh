#!/usr/bin/env bash
# Installs each file of a release outside the checkout, as its INSTALL.md says, and finishes a job with it.
#
#   tests/scripted/release/run.sh FOLDER            FOLDER is from deploy/release.sh
#   tests/scripted/release/run.sh --build FOLDER    runs that command first, with the Helm and mdBook that are installed here
#
# The Debian package and the tarball go into private copies of this machine's root, which end with this script.
# Installs its tools by apt-get, and Helm and actionlint into target/release-tools by micromamba.
# Prints each check that fails, then `N passed, N failed`. It says SKIPPED if it lacks root, Docker or micromamba.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
builds=
if [ "${1:-}" = --build ]; then builds=1 && shift; fi
folder=$(realpath -m "${1:?it needs FOLDER}")

if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null || ! timeout 20 docker info >/dev/null 2>&1; then
    echo "SKIPPED: it needs root, a Docker engine and micromamba"
    exit 0
fi

apt_install iproute2 lintian man-db python3-venv shellcheck systemd zsh

tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/release-tools")
conda_install "$tools" kubernetes-helm actionlint
mdbook_install
source "$root/clients/typescript/install.sh"

if [ -n "$builds" ]; then PATH=$tools/bin:$PATH "$root/deploy/release.sh" "$folder"; fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
# Mounts and processes end with the namespaces.
PATH=$tools/bin:$PATH unshare --mount --pid --fork --kill-child --mount-proc python3 "$root/tests/scripted/release/run.py" "$folder"
