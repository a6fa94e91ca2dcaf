#!/usr/bin/env bash
# Checks the Python package: generated files, lint, types, tests, and installation outside the checkout.
#
#   clients/python/check.sh BINARY [WHEEL]    BINARY is the program ftqueue; WHEEL is from binary/build.sh
#   clients/python/check.sh --generate        writes the generated files again, after a change of proto/
#
# Installs what it needs into target/python. Ends with `N passed, N failed`.
set -euo pipefail

package=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$package/../.." && pwd)
: "${1:?the path of the program ftqueue, or --generate}"
source "$package/install.sh"
work=${python_work:?}
if [ "$1" = --generate ]; then exec python "$package/tools/generate.py"; fi

FTQUEUE_BINARY=$(realpath "$1")
export FTQUEUE_BINARY
program_wheel=${2:+$(realpath "$2")}
outside=$(mktemp -d)
trap 'rm -rf "$outside"' EXIT
passed=0
failed=0

check() {
    if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)) && echo "FAILED: $*"; fi
}

# As a user would: a new environment with these packages, and a test of the shop through the fixture.
installs() (
    cd "$(mktemp -d -p "$outside")" &&
        python -m venv --without-pip venv &&
        pip --python venv/bin/python install --quiet --no-compile pytest "$@" &&
        cp "$root/examples/shop/shop.py" "$package/tests/installed/test_installed.py" . &&
        venv/bin/python -m pytest --quiet
)

from_wheels() (
    pip wheel --quiet --no-deps --wheel-dir "$outside/wheels" "$package" || exit
    # The fixture must then find the program of the second wheel.
    if [ -n "$program_wheel" ]; then unset FTQUEUE_BINARY; fi
    installs "$outside"/wheels/*.whl ${program_wheel:+"$program_wheel"}
)

# The oldest and the newest Python that the package supports, on the tests that depend most on the version.
on_python() (
    local prefix=$work-$1
    source "$root/tests/scripted/harness/install.sh"
    conda_install "$prefix" "python=$1" pip || exit
    unset PYTHONPATH
    if ! python_inputs | cmp --silent - "$prefix/packages"; then
        "$prefix/bin/python" -m pip install --quiet --no-compile --root-user-action ignore --constraint <(grep -v '\[' requirements.txt) \
            pytest pydantic --editable . || exit
        python_inputs >"$prefix/packages"
    fi
    "$prefix/bin/python" -m pytest --quiet -p no:cacheprovider tests/test_{platforms,arguments,replay}.py \
        tests/test_retirement.py::test_a_{retired_child_ends_after_its_neighbours_and_its_stop_hooks,cached_helper_ends_with_its_child_and_forgotten_work_does_not}
)

cd "$package"
check python tools/generate.py --check
check ruff check --no-cache --output-format concise . "$root/examples/shop"
check ruff format --no-cache --config pyproject.toml --diff --quiet . "$root/examples/shop" "$root/examples/upload"
check mypy --cache-dir "$work/mypy"

# Only test_types.py needs it. Its wheels have the checker and Node, so it asks no npm registry.
check pip install --quiet 'pyright[nodejs]==1.1.414'

# Most tests wait for leases, so more of them than cores can run at once.
rm -f "$work/tests.xml"
check pytest --quiet -p no:cacheprovider --numprocesses 3 --junit-xml "$work/tests.xml"
if [ -f "$work/tests.xml" ]; then
    passed=$((passed + $({ grep -o '<testcase [^>]*/>' "$work/tests.xml" || true; } | wc -l)))
fi

for version in 3.11 3.14; do
    if [[ $(python --version) = "Python $version."* ]]; then continue; fi
    if command -v micromamba >/dev/null; then check on_python "$version"; else echo "NOT RUN: Python $version needs micromamba"; fi
done

check from_wheels
# This installs the last commit.
check installs "git+file://$root@$(git rev-parse HEAD)#subdirectory=clients/python"

echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
