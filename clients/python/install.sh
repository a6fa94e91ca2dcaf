# Sourced by the scripts that check the Python package, once they have set $root. Puts an environment with its tools on PATH.
# shellcheck shell=bash

python_work=$(realpath -m "${CARGO_TARGET_DIR:-${root:?}/target}/python")
export PYTHONDONTWRITEBYTECODE=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PATH=$python_work/venv/bin:$PATH

python_inputs() { echo "$root" && cat "$root"/clients/python/{requirements.txt,pyproject.toml}; }
if ! python_inputs | cmp --silent - "$python_work/installed"; then
    rm -rf "$python_work"
    python3 -m venv "$python_work/venv"
    "$python_work/venv/bin/pip" install --quiet --requirement "$root/clients/python/requirements.txt" --editable "$root/clients/python"
    python_inputs >"$python_work/installed"
fi
