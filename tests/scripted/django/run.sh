#!/usr/bin/env bash
# Runs a Django shop on real PostgreSQL, and the integrations with the real OpenTelemetry and Sentry.
#
#   tests/scripted/django/run.sh BINARY [TEST FILES] [ARGUMENTS OF PYTEST]
#
# With files, such as test_shop.py, it runs only those, on the current Django, and installs only what they need.
#
# Installs PostgreSQL by apt-get, and the rest into target/django. Django 6 needs Python 3.12, which micromamba installs
# if the system's is older. Ends with `N passed, N failed`. It says SKIPPED if micromamba is needed and missing.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/django")
FTQUEUE_BINARY=$(realpath "${1:?usage: run.sh BINARY}")
shift
export FTQUEUE_BINARY PYTHONDONTWRITEBYTECODE=1
cd "$root/tests/scripted/django"

python=python3
if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 12))'; then
    python=$work/python/bin/python
    if [ ! -e "$work/python/installed" ]; then
        if ! command -v micromamba >/dev/null; then
            echo "SKIPPED: it needs Python 3.12 or micromamba"
            exit 0
        fi
        rm -rf "$work/python"
        micromamba create --yes --quiet --prefix "$work/python" --channel conda-forge python=3.12
        touch "$work/python/installed"
    fi
fi
if ! compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends postgresql
fi

# make_venv NAME PYTHON REQUIREMENTS [PACKAGES]: with packages, it installs only those of the requirements.
make_venv() {
    local venv=$work/$1 inputs=("$3" "$root/clients/python/pyproject.toml") wanted=(--requirement "$3")
    if [ "$#" -gt 3 ]; then
        mapfile -t wanted < <(printf '^%s[=[]\n' "${@:4}" | grep --file - "$3")
    fi
    if ! cat "${inputs[@]}" | cmp --silent - "$venv/installed"; then
        "$2" -m venv --clear "$venv"
        "$venv/bin/pip" install --quiet --disable-pip-version-check "${wanted[@]}" --editable "$root/clients/python"
        cat "${inputs[@]}" >"$venv/installed"
    fi
}

run_tests() { "$work/$1/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp "${@:2}" >"$work/$1.log" 2>&1; }

code=0
rm -f "$work"/*.log
if [[ " $* " =~ \ test_(opentelemetry|sentry)\.py ]]; then
    make_venv current "$python" requirements.txt
    run_tests current "$@" || code=$?
elif [[ ${1:-} == test_*.py* ]]; then
    make_venv small "$python" requirements.txt django psycopg psycopg-pool pytest sqlalchemy
    run_tests small "$@" || code=$?
else
    make_venv current "$python" requirements.txt
    make_venv older python3 requirements-older.txt
    # Side by side, because the tests mostly wait.
    run_tests older test_commit.py test_database.py test_outbox.py test_sentry.py &
    older=$!
    run_tests current --numprocesses 3 --dist loadfile --no-loadscope-reorder "$@" || code=$?
    wait "$older" || code=$?
fi
cat "$work"/*.log | tee "$work/output"
echo "$(grep -c '^PASSED ' "$work/output") passed, $(grep -cE '^(FAILED|ERROR) \S+\.py' "$work/output") failed"
exit "$code"
