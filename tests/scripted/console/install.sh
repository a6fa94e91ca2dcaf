# Sourced by the scripts of this folder: installs a browser, and Python packages into $work/venv.
# shellcheck shell=bash

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
here=$root/tests/scripted/console
target=${CARGO_TARGET_DIR:-$root/target}
work=$target/console
export PYTHONDONTWRITEBYTECODE=1

if ! command -v chromium >/dev/null; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends chromium fonts-inter fonts-dejavu-core
fi

if ! cmp --silent "$here/requirements.txt" "$work/installed"; then
    rm -rf "$work/venv"
    python3 -m venv "$work/venv"
    "$work/venv/bin/pip" install --quiet --requirement "$here/requirements.txt"
    cp "$here/requirements.txt" "$work/installed"
fi
