#!/usr/bin/env bash
# Runs real clients of Amazon SQS, with signatures: boto3 in both protocols, Symfony Messenger, Celery and OpenTofu.
# Also kills and pauses replicas behind HAProxy.
#
#   tests/scripted/sqs/run.sh BINARY [PART…]
#
# The parts are json, query, frameworks, failover and opentofu. PYTEST_ADDOPTS can choose among their tests.
#
# Installs HAProxy and Symfony by apt-get, and the rest into target/sqs. Ends with `N passed, N failed`.
# It says SKIPPED for OpenTofu if micromamba is missing.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/sqs")
FTQUEUE_BINARY=$(realpath "${1:?usage: run.sh BINARY [PART…]}")
shift
parts=("$@")
if [ "$#" = 0 ]; then parts=(opentofu json query frameworks failover); fi
export FTQUEUE_BINARY OPENTOFU=$work/opentofu PATH=$PATH:/usr/sbin
cd "$root/tests/scripted/sqs"

install_python() {
    venv_install "$work/venv" requirements.txt
    if ! cmp --silent requirements-query.txt "$work/venv/query/installed"; then
        rm -rf "$work/venv/query"
        "$work/venv/bin/pip" install --quiet --disable-pip-version-check --requirement requirements-query.txt --no-deps --target "$work/venv/query"
        cp requirements-query.txt "$work/venv/query/installed"
    fi
}

install_debian() {
    apt_install haproxy php-cli php-symfony-{amazon-sqs-messenger,event-dispatcher,property-access,serializer}
}

install_opentofu() {
    # 6.46.0 passes too, but waits more than two minutes after it has deleted a queue.
    conda_install "$OPENTOFU" opentofu=1.11.5 terraform-provider-aws=5.100.0
}

# The first part that needs something installs it. The others wait here, and then find it.
need() { (flock 9 && "install_$1") 9>"$work/$1.lock"; }

run_tests() {
    need python
    "$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp --basetemp "$work/tmp-$part" "$@"
}

run_part() {
    local api=(test_queues.py test_messages.py test_fifo.py test_dead_letters.py test_rights.py test_both_doors.py test_retries.py)
    case $part in
    json) run_tests "${api[@]}" ;;
    query) PROTOCOL=query PYTHONPATH=$work/venv/query:$PYTHONPATH run_tests "${api[@]}" ;;
    frameworks)
        need debian
        run_tests test_symfony.py test_celery.py
        ;;
    failover)
        need debian
        run_tests test_failover.py
        ;;
    opentofu)
        if [ ! -e "$OPENTOFU/installed" ] && ! command -v micromamba >/dev/null; then
            echo "SKIPPED: OpenTofu needs micromamba"
            return
        fi
        need opentofu
        run_tests test_opentofu.py
        ;;
    *) return 2 ;;
    esac
}

# Side by side, each with replicas of its own, because the tests mostly wait.
mkdir -p "$work"
declare -A pids
for part in "${parts[@]}"; do
    run_part >"$work/$part.log" 2>&1 &
    pids[$part]=$!
done

: >"$work/output"
for part in "${parts[@]}"; do
    if ! wait "${pids[$part]}" && ! grep -qE '^(FAILED|ERROR) \S+\.py' "$work/$part.log"; then
        echo "ERROR conftest.py: the part $part did not run its tests" >>"$work/$part.log"
    fi
    { echo "--- $part" && cat "$work/$part.log"; } | tee --append "$work/output"
done
failed=$(grep -cE '^(FAILED|ERROR) \S+\.py' "$work/output" || true)
echo "$(grep -c '^PASSED ' "$work/output") passed, $failed failed"
[ "$failed" = 0 ]
