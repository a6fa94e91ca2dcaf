#!/usr/bin/env bash
# Runs real Celery and gevent, and puts the Python, Celery and Go programs through one trial.
#
#   tests/scripted/clients/run.sh BINARY [ARGUMENTS OF PYTEST]
#
# Installs what it needs into target/clients, and Go into target/go. Ends with `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/clients")
FTQUEUE_BINARY=$(realpath "${1:?usage: run.sh BINARY}")
shift
export FTQUEUE_BINARY GO_PROGRAM=$work/reports
go_install
go build -C "$root/examples/go/reports" -o "$GO_PROGRAM"

cd "$root/tests/scripted/clients"
venv_install "$work/venv" requirements.txt

# Side by side, because the tests mostly wait. The trials take longest, so they come first.
code=0
"$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp --numprocesses 5 --dist loadgroup \
    test_trial.py test_silence.py test_celery_control.py test_celery_outage.py test_celery.py test_celery_acks.py test_gevent.py "$@" | tee "$work/output" || code=$?
echo "$(grep -c '^PASSED ' "$work/output") passed, $(grep -cE '^(FAILED|ERROR) ' "$work/output") failed"
exit "$code"
