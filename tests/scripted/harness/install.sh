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

# apt_unpack FOLDER PACKAGE…: for Debian's libraries whose dependencies are not needed, or conflict with what is installed.
apt_unpack() {
    local archive
    if [ "$(cat "$1/installed" 2>/dev/null)" != "${*:2}" ]; then
        rm -rf "$1"
        mkdir -p "$1"
        apt-get update -qq
        (cd "$1" && apt-get download -qq -o APT::Sandbox::User="$(id -un)" "${@:2}")
        for archive in "$1"/*.deb; do dpkg-deb --extract "$archive" "$1" && rm "$archive"; done
        echo "${*:2}" >"$1/installed"
    fi
}

# conda_install FOLDER PACKAGE…
conda_install() (
    # Two suites can need the same tools at once.
    mkdir -p "$(dirname "$1")"
    exec 9>"$1.conda-lock"
    flock 9
    if [ "$(cat "$1/installed" 2>/dev/null)" != "${*:2}" ]; then
        rm -rf "$1"
        micromamba create --yes --quiet --prefix "$1" --channel conda-forge "${@:2}"
        echo "${*:2}" >"$1/installed"
    fi
)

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

# go_install: puts a current Go and its linter into PATH. All steps share them, and Go's own build cache.
# Without micromamba, they must be in PATH already.
go_install() {
    local tools
    tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/go/tools")
    if command -v micromamba >/dev/null; then conda_install "$tools" go-nocgo=1.26 golangci-lint=2.12; fi
    # The race detector needs cgo. All builds have it, so that they share the compiled standard library.
    export PATH=$tools/bin:$PATH CGO_ENABLED=1 CC=cc GOTOOLCHAIN=local GOPROXY=off GOFLAGS=-buildvcs=false
}

# mdbook_install: puts mdBook into PATH. Without micromamba, it must be there already.
mdbook_install() {
    local tools
    tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/manual/tools")
    if command -v micromamba >/dev/null; then conda_install "$tools" mdbook=0.5.2; fi
    export PATH=$tools/bin:$PATH
}
