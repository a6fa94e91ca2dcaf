#!/usr/bin/env bash
# upgrade.sh OLD NEW: replaces three replicas of the program OLD by NEW, one by one and under load, as docs/upgrading.md
# says. The first one is put back once. Prints how long callers waited, and checks the history of all calls.
set -euo pipefail

old=${1:?the program of the release before} new=${2:?the new program}
data=$(mktemp -d)
replicas=()
load=
trap 'kill $load "${replicas[@]}" || true; wait; rm -rf "$data"' EXIT
endpoints=127.0.0.1:9200,127.0.0.1:9201,127.0.0.1:9202

# start PROGRAM ID
start() {
    "$1" serve --id "$2" --cluster 0=127.0.0.1:9210,1=127.0.0.1:9211,2=127.0.0.1:9212 \
        --listen "127.0.0.1:920$2" --data "$data/r$2" 2>>"$data/r$2.log" &
    replicas[$2]=$!
}

stop() {
    kill "${replicas[$1]}"
    wait "${replicas[$1]}"
}

all_serve() {
    local limit=$((SECONDS + 30))
    for id in 0 1 2; do
        until "$new" health --endpoint "127.0.0.1:920$id" >/dev/null 2>&1; do
            [ $SECONDS -lt $limit ]
            sleep 0.1
        done
    done
}

# Each mix of versions carries the load for a while.
carry() {
    all_serve
    sleep 2
}

for id in 0 1 2; do start "$old" $id; done
all_serve
"$old" bench --endpoints $endpoints --duration 25s --drain --history "$data/history" &
load=$!
carry

stop 0; start "$new" 0; carry
stop 0; rm -r "$data/r0"; start "$old" 0; carry
stop 0; start "$new" 0; carry
stop 1; start "$new" 1; carry
refusal=$("$new" send mail early --endpoints 127.0.0.1:9200 --timeout 2s --json 2>&1 || true)
grep -o -m1 UPGRADE_UNDER_WAY <<<"$refusal"
stop 2; start "$new" 2; carry
kill -0 $load

wait $load
load=
"$new" check-history "$data/history"
"$new" send mail upgraded --endpoints $endpoints >/dev/null
"$new" peek mail --endpoints $endpoints
