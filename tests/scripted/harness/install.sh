# Sourced by the suites, once they have set $root. Each function does nothing if all is there already.
# shellcheck shell=bash

export PYTHONPATH=${root:?}/tests/scripted/harness PYTHONDONTWRITEBYTECODE=1

# apt_install PACKAGE…
apt_install() {
    local package missing=()
    for package in "$@"; do
        [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
    done
    if [ "${#missing[@]}" != 0 ]; then
        apt-get update -qq
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
    fi
}

# conda_install FOLDER PACKAGE…
conda_install() {
    if [ "$(cat "$1/installed" 2>/dev/null)" != "${*:2}" ]; then
        rm -rf "$1"
        micromamba create --yes --quiet --prefix "$1" --channel conda-forge "${@:2}"
        echo "${*:2}" >"$1/installed"
    fi
}

# venv_install FOLDER REQUIREMENTS: also installs the package in clients/python.
venv_install() {
    local wanted
    wanted=$(echo "$root" && cat "$2" "$root/clients/python/pyproject.toml")
    if [ "$(cat "$1/installed" 2>/dev/null)" != "$wanted" ]; then
        python3 -m venv --clear "$1"
        "$1/bin/pip" install --quiet --disable-pip-version-check --requirement "$2" --editable "$root/clients/python"
        echo "$wanted" >"$1/installed"
    fi
}
