#!/usr/bin/env bash
# Runs `ftqueue relay` on a real PostgreSQL and PgBouncer, with senders in SQL, Python, Go and TypeScript.
#
#   tests/scripted/relay/run.sh BINARY [ARGUMENT OF PYTEST…]
#
# Installs PostgreSQL and PgBouncer by apt-get, and the rest into target/relay. Ends with `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
FTQUEUE_BINARY=$(realpath "${1:?usage: run.sh BINARY}")
shift
export FTQUEUE_BINARY
source "$root/tests/scripted/relay/install.sh"
source "$root/clients/typescript/install.sh"

apt_unpack "${work:?}/debian" node-pg node-split2 node-xtend golang-github-lib-pq-dev golang-golang-x-{crypto,text}-dev \
    golang-github-jackc-{pgx-v4,pgconn,pgtype,pgio,pgpassfile,pgservicefile,pgproto3-v2,chunkreader-v2}-dev
export DEBIAN=$work/debian/usr/share
cd "$root/tests/scripted/relay"

code=0
"$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp "$@" | tee "$work/output" || code=$?
echo "$(grep -c '^PASSED ' "$work/output") passed, $(grep -cE '^(FAILED|ERROR) ' "$work/output") failed"
exit "$code"
