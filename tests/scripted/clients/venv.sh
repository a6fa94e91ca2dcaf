#!/usr/bin/env bash
# Installs requirements.txt and the package in clients/python into FOLDER, unless they are there.
#
#   tests/scripted/clients/venv.sh FOLDER
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
inputs=("$root/tests/scripted/clients/requirements.txt" "$root/clients/python/pyproject.toml")

if ! cat "${inputs[@]}" | cmp --silent - "$1/installed"; then
    python3 -m venv --clear "$1"
    "$1/bin/pip" install --quiet --disable-pip-version-check --requirement "${inputs[0]}" --editable "$root/clients/python"
    cat "${inputs[@]}" >"$1/installed"
fi
