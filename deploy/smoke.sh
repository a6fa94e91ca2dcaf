#!/usr/bin/env bash
# Builds the image, starts deploy/docker-compose.yml as a project of its own on free ports, uses one queue
# through all three replicas, starts a second project beside it on the same network, grows the first to five replicas and
# back, starts a secured one, restores that as on a new machine, and removes everything again. Prints each check, then `N passed, N failed`.
#
#   deploy/smoke.sh
#   FTQUEUE_BINARY=FILE deploy/smoke.sh      with a static binary that is there already
#
# Exit codes: 0 all passed, or no Docker engine answers (says SKIPPED); 1 a check failed; 2 it did not start.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
export FTQUEUE_IMAGE=ftqueue-smoke:$$
unset FTQUEUE_CLUSTER_KEY
# Port 0: the engine chooses.
export FTQUEUE_PORT_0=0 FTQUEUE_PORT_1=0 FTQUEUE_PORT_2=0 FTQUEUE_PORT_3=0 FTQUEUE_PORT_4=0
export FTQUEUE_HTTP_PORT_0=0 FTQUEUE_HTTP_PORT_1=0 FTQUEUE_HTTP_PORT_2=0 FTQUEUE_HTTP_PORT_3=0 FTQUEUE_HTTP_PORT_4=0
export FTQUEUE_SQS_PORT_0=0 FTQUEUE_SQS_PORT_1=0 FTQUEUE_SQS_PORT_2=0
export FTQUEUE_BINARY=${FTQUEUE_BINARY:-}
health_seconds=60
project=ftqueue-smoke-$$
second=$project-second
secured=$project-secured
network=$project-shared
files=$(mktemp -d)
passed=0
failed=0

# Each of them has to reach the replicas.
settings=(
    FTQUEUE_DURABILITY=fsync "FTQUEUE_LOG=info,ftqueue=debug" FTQUEUE_MAX_DATAGRAM=1300 FTQUEUE_SEGMENT_LENGTH=1000000
)

main() {
    if ! timeout 20 docker info >/dev/null 2>&1; then
        echo "SKIPPED: no Docker engine answers"
        exit 0
    fi
    choose_compose
    trap clean_up EXIT
    trap 'exit 130' INT TERM

    [ -n "$FTQUEUE_BINARY" ] || FTQUEUE_BINARY=$("$here/build-binary.sh")
    "$here/build-image.sh" "$FTQUEUE_IMAGE"
    docker network create "$network" >/dev/null
    printf 'networks:\n  default: {external: true, name: %s}\n' "$network" >"$files/shared.yml"
    printf '%s\n' "${settings[@]}" >"$files/cluster.env"
    compose up -d
    wait_until_healthy
    endpoints=("$(endpoint 0)" "$(endpoint 1)" "$(endpoint 2)")
    echo "replicas at ${endpoints[*]}"

    use_one_queue
    look_at_containers
    restore_says_what_comes_next
    missing_image_says_what_to_run
    lose_each_in_turn
    start_second_cluster
    start_second_cluster_on_the_ring
    grow_and_shrink
    start_without_volumes
    project=$secured start_secured_cluster
    project=$secured restore_on_a_new_machine

    echo "$passed passed, $failed failed"
    [ "$failed" = 0 ]
}

# One queue, each call at another replica than the one before.
use_one_queue() {
    local queue
    queue=$(call 0 create 7) || true
    echo "create 7 at replica 0 gave queue '$queue'"
    check "create answers a positive id" test "${queue:-0}" -gt 0
    [ "$failed" = 0 ] || return 0

    check_answer "id at replica 1" "$queue" 1 id 7
    check_answer "create again at replica 2" "$queue" 2 create 7
    check_answer "push at replica 0" ok 0 push "$queue" 41
    check_answer "push at replica 1" ok 1 push "$queue" 42
    check_answer "push at replica 2" ok 2 push "$queue" 43
    check_answer "size at replica 0" 3 0 size "$queue"
    check_answer "top at replica 1" 41 1 top "$queue"
    check_answer "pop at replica 2" 41 2 pop "$queue"
    check_answer "pop at replica 0" 42 0 pop "$queue"
    check_answer "pop at replica 1" 43 1 pop "$queue"
    check_answer "pop of an empty queue at replica 2" "(empty)" 2 pop "$queue"
    check_answer "destroy at replica 0" ok 0 destroy "$queue"
    check_answer "id of the destroyed at replica 1" -1 1 id 7
    check "size of the destroyed at replica 2 says that it is not there" not_found 2 size "$queue"
}

# One command starts it, its health checks need no credentials, and only the caller with the token gets in.
start_secured_cluster() {
    local certs tls=(--tls-ca "$files/ca.pem") admin=(--tls-ca "$files/ca.pem" --token-file "$files/admin.token")
    compose up -d
    wait_until_healthy
    certs=$(compose ps -a -q certs)
    docker cp "$certs:/data/ca.pem" "$files"
    docker cp "$certs:/data/admin.token" "$files"
    check "secured: admin sends an item" call_of 0 send mail it "${admin[@]}"
    check "secured: a call without TLS is refused" grep -q TLS_REQUIRED <(call_of 1 peek mail 2>&1)
    check "secured: a call without a token is refused" \
        grep -q CREDENTIALS_MISSING <(call_of 2 peek mail "${tls[@]}" 2>&1)
    check "secured: status warns of nothing" grep -qF '"warnings":[]' <(call_of 1 status --json "${admin[@]}")
    check "secured: SQS is published" grep -q '^HTTP/1.1 200' <(get 0 9324 /health)
    check "secured: a pair of keys for SQS is made" \
        grep -q '^AWS_SECRET_ACCESS_KEY=' <(compose run --rm -T certs token billing --sqs --sqs-key-file /data/sqs.key 2>/dev/null)
    check "secured: the certificate is renewed" compose run --rm -T certs certs /data --renew
}

# The steps of docs/operations/docker.md. Callers keep their CA and their token.
restore_on_a_new_machine() {
    local id admin=(--tls-ca "$files/ca.pem" --token-file "$files/admin.token")
    "$FTQUEUE_BINARY" backup "$files/secured.backup" --endpoint "$(endpoint 0)" "${admin[@]}" >/dev/null
    chmod 644 "$files/secured.backup"
    docker cp "$(compose ps -a -q certs)":/data - >"$files/certs.tar"
    compose down -v --timeout 5

    compose up --no-start certs
    docker cp - "$(compose ps -a -q certs)":/ <"$files/certs.tar"
    for id in 0 1 2; do
        check "restored: replica $id" compose run --rm -T -v "$files/secured.backup:/backup:ro" "replica-$id" \
            restore /backup --id "$id" --data /data --cluster-name after-monday
    done
    FTQUEUE_CLUSTER_NAME=after-monday compose up -d
    wait_until_healthy
    check "restored: the old CA and token show a paused queue" grep -q 'mail.*paused' <(call_of 0 queues "${admin[@]}")
    check "restored: it is resumed" call_of 1 resume --restored "${admin[@]}"
    check "restored: its job is delivered" grep -qw it <(call_of 2 receive mail "${admin[@]}")
    check "restored: the certificate is renewed" compose run --rm -T certs certs /data --renew
}

look_at_containers() {
    local id ports setting
    for id in 0 1 2; do
        ports=$(docker port "$(container "$id")" | sort)
        check "replica $id publishes gRPC, the page and metrics, on loopback: $(tr '\n' ' ' <<<"$ports")" \
            test "$(cut -d: -f1 <<<"$ports" | tr '\n' ' ')" = "7000/tcp -> 127.0.0.1 7081/tcp -> 127.0.0.1 7200/tcp -> 127.0.0.1 "
        check "replica $id warns that it is open" grep -q "beyond loopback without TLS" <(call "$id" status --json)
        check "replica $id serves metrics" grep -q '^ftqueue_' <(get "$id" 7200 /metrics)
        check "replica $id serves the page" grep -qi '<html' <(get "$id" 7081 /)
        for setting in "${settings[@]}"; do
            check "replica $id has $setting" grep -qF "\"$setting\"" <(docker inspect "$(container "$id")")
        done
        check "replica $id does not run as root" \
            test "$(docker inspect -f '{{.Config.User}}' "$(container "$id")")" = 65532:65532
        check "replica $id has a key" grep -qE '"cluster_keys":\["[0-9a-f]{8}"\]' <(call "$id" status --json)
        check "replica $id was not restarted" \
            test "$(docker inspect -f '{{.RestartCount}}' "$(container "$id")")" = 0
    done
}

# A load with a history goes on at all replicas while one is killed, the next one paused and the third one cut off; each
# comes back by itself. Nothing that was answered may be lost, doubled or out of order.
lose_each_in_turn() {
    local history bench ring id
    history=$(mktemp)
    ring=${project}_ring
    "$FTQUEUE_BINARY" bench --endpoints "$(IFS=,; echo "${endpoints[*]}")" --clients 12 --duration 60s \
        --warmup 0s --timeout 5s --drain --history "$history" >/dev/null 2>&1 &
    bench=$!

    docker kill "$(container 1)" >/dev/null
    check "replica 0 and the load go on while replica 1 is killed" goes_on 0 "$history"
    docker start "$(container 1)" >/dev/null
    # The engine may have chosen another port for it.
    endpoints[1]=$(endpoint 1)
    check "replica 1 and the load go on again" goes_on 1 "$history"

    docker pause "$(container 2)" >/dev/null
    check "replica 1 and the load go on while replica 2 is paused" goes_on 1 "$history"
    docker unpause "$(container 2)" >/dev/null
    check "replica 2 and the load go on again" goes_on 2 "$history"

    docker network disconnect "$ring" "$(container 0)"
    check "replica 2 and the load go on while replica 0 is cut off" goes_on 2 "$history"
    docker network connect --alias ring-0 "$ring" "$(container 0)"
    endpoints[0]=$(endpoint 0)
    check "replica 0 and the load go on again" goes_on 0 "$history"

    kill -INT "$bench"
    check "the load ends" wait "$bench"
    check "its history is that of a correct service" "$FTQUEUE_BINARY" check-history "$history"
    rm -f "$history"
    for id in 0 1 2; do
        check_answer "id of the destroyed at replica $id" -1 "$id" id 7
    done
}

# A cluster of the same file and settings, on the same network for callers, is another cluster.
start_second_cluster() {
    local queue id
    queue=$(call 0 create 8)
    check_answer "push at the first cluster" ok 0 push "$queue" 41
    project=$second compose up -d
    project=$second wait_until_healthy
    for id in 0 1 2; do
        check "replica $id of a second cluster does not know the first one's queue" \
            test "$(project=$second call_of "$id" id 8)" = -1
    done
    project=$second compose down -v --timeout 5 >/dev/null 2>&1
    first_is_whole "$queue"
}

# Where a second cluster is put on the first one's own network, its replicas keep out of the first one.
start_second_cluster_on_the_ring() {
    local queue id answer
    queue=$(call 0 id 8)
    printf 'networks:\n  ring: {external: true, name: %s_ring}\n' "$project" >"$files/ring.yml"
    project=$second compose -f "$files/ring.yml" up -d
    # For so long they try; a place that is given away would be lost by then.
    sleep 15
    for id in 0 1 2; do
        answer=$(project=$second call_of "$id" size "$queue" --timeout 2s 2>/dev/null) || true
        check "replica $id of a second cluster on the same ring does not answer for the first (got '$answer')" \
            test -z "$answer"
    done
    echo "  why: $(project=$second compose logs --no-color | grep -o 'the replica at .* has the same id.*' | head -n 1)"
    first_is_whole "$queue"
    project=$second compose -f "$files/ring.yml" down -v --timeout 5 >/dev/null 2>&1
    first_is_whole "$queue"
}

# The steps of docs/operations/docker.md.
grow_and_shrink() {
    local queue id three=0=ring-0:7100,1=ring-1:7100,2=ring-2:7100
    queue=$(call 0 id 8)
    compose --profile five up -d replica-3 replica-4
    check "five replicas come into force" set_list "$three,3=ring-3:7100,4=ring-4:7100"
    for id in 3 4; do
        endpoints[id]=$(compose --profile five port "replica-$id" 7000)
        check_answer "size at the new replica $id" 1 "$id" size "$queue"
    done
    docker pause "$(container 0)" "$(container 1)" >/dev/null
    check_answer "size while two of five are paused" 1 3 size "$queue" --timeout 15s
    docker unpause "$(container 0)" "$(container 1)" >/dev/null

    check "three replicas come into force" set_list "$three"
    compose --profile five rm --stop --force replica-3 replica-4
    docker volume rm "${project}_data-3" "${project}_data-4" >/dev/null
    first_is_whole "$queue"
}

# Only the first `up` makes a cluster.
start_without_volumes() {
    compose down --timeout 5
    docker volume rm "${project}"_data-{0,1,2} >/dev/null
    compose up -d
    check "without volumes, a call is refused with the cause" grep -q 'check its mount' <(call_of 0 id 8 --timeout 5s 2>&1)
    compose exec -T replica-1 /ftqueue init
    wait_until_healthy
    check "after init, the cluster is new" test "$(call_of 2 id 8)" = -1
}

set_list() {
    timeout 120 "$FTQUEUE_BINARY" replicas set "$1" --timeout 30s --endpoints "$(IFS=,; echo "${endpoints[*]:0:3}")" >&2
}

# first_is_whole QUEUE: all replicas of the first cluster serve, were not restarted, and have its one item.
first_is_whole() {
    local id
    for id in 0 1 2; do
        check_answer "size at replica $id of the first cluster" 1 "$id" size "$1"
        check "replica $id of the first cluster was not restarted" \
            test "$(docker inspect -f '{{.RestartCount}}' "$(container "$id")")" = 0
    done
}

# A restored directory is started by the compose file, not by a line with `serve`.
restore_says_what_comes_next() {
    local said
    "$FTQUEUE_BINARY" backup "$files/backup" --endpoint "${endpoints[0]}" >/dev/null
    chmod 755 "$files"
    chmod 644 "$files/backup"
    said=$(project=$second compose run --rm -v "$files/backup:/backup:ro" replica-0 \
        restore /backup --id 0 --cluster-name restored 2>&1) || true
    project=$second compose down -v >/dev/null 2>&1
    check "restore says how to start the replicas" grep -q 'echo FTQUEUE_CLUSTER_NAME=restored >> cluster.env' <<<"$said"
}

missing_image_says_what_to_run() {
    local said
    said=$(FTQUEUE_IMAGE='' compose build replica-0 2>&1) || true
    check "without an image it says what to run" grep -q 'run deploy/build-image.sh' <<<"$said"
    # What the failed build leaves behind.
    sed -nE 's/^ ---> ([0-9a-f]{12})$/\1/p' <<<"$said" | xargs -r docker image rm >/dev/null 2>&1 || true
}

# Whether a replica is ready and the load gets many more answers, within half a minute. No call is made here: it would
# be missing in the history.
goes_on() {
    local id=$1 history=$2 deadline=$((SECONDS + 30)) answered
    answered=$(grep -c '"sequence":' "$history")
    until "$FTQUEUE_BINARY" health --endpoint "${endpoints[$id]}" >/dev/null 2>&1 &&
        [ "$(grep -c '"sequence":' "$history")" -ge $((answered + 200)) ]; do
        if [ "$SECONDS" -ge "$deadline" ]; then return 1; fi
        sleep 0.2
    done
}

choose_compose() {
    if docker compose version >/dev/null 2>&1; then
        compose_command=(docker compose)
    elif command -v docker-compose >/dev/null; then
        compose_command=(docker-compose)
    else
        echo "neither 'docker compose' nor 'docker-compose' is there" >&2
        exit 2
    fi
}

# As in the pages, the settings file names the compose files.
compose() {
    local more=$files/shared.yml all
    [ "$project" != "$secured" ] || more=$here/docker-compose.secure.yml:$here/docker-compose.sqs.yml
    all=$(mktemp -p "$files")
    { cat "$files/cluster.env" && echo "COMPOSE_FILE=$here/docker-compose.yml:$more"; } >"$all"
    "${compose_command[@]}" -p "$project" --env-file "$all" "$@"
}

container() {
    compose ps -q "replica-$1"
}

endpoint() {
    compose port "replica-$1" 7000
}

# Polls the engine's own verdict of the image's health check, for a bounded time.
wait_until_healthy() {
    local deadline=$((SECONDS + health_seconds)) id healthy
    while :; do
        healthy=0
        for id in 0 1 2; do
            if [ "$(docker inspect -f '{{.State.Health.Status}}' "$(container "$id")")" = healthy ]; then
                healthy=$((healthy + 1))
            fi
        done
        [ "$healthy" = 3 ] && return
        if [ "$SECONDS" -ge "$deadline" ]; then
            echo "$healthy of 3 replicas are healthy after $health_seconds s" >&2
            for id in 0 1 2; do
                docker inspect -f '{{.Name}} {{json .State}}' "$(container "$id")" >&2
            done
            compose logs --no-color --tail 40 >&2
            exit 2
        fi
        sleep 0.5
    done
}

# call ID COMMAND ARGUMENT…: one call at one replica, through its published port. The same binary that
# is in the image is the client.
call() {
    local id=$1
    shift
    timeout 20 "$FTQUEUE_BINARY" "$@" --endpoints "${endpoints[$id]}"
}

# The same at a replica of whichever project is the present one.
call_of() {
    local endpoint
    endpoint=$(endpoint "$1")
    shift
    timeout 20 "$FTQUEUE_BINARY" "$@" --endpoints "$endpoint"
}

# get ID PORT PATH: what a replica answers to an HTTP request.
get() {
    local address
    address=$(compose port "replica-$1" "$2")
    exec 3<>"/dev/tcp/${address%:*}/${address#*:}"
    printf 'GET %s HTTP/1.1\r\nHost: replica-%s\r\nConnection: close\r\n\r\n' "$3" "$1" >&3
    cat <&3
}

# The call must fail, and say that it is the queue that is not there.
not_found() {
    local said
    if said=$(call "$@" 2>&1); then
        return 1
    fi
    grep -q QUEUE_NOT_FOUND <<<"$said"
}

# check_answer WHAT EXPECTED ID COMMAND ARGUMENT…
check_answer() {
    local what=$1 expected=$2 got
    shift 2
    got=$(call "$@") || true
    check "$what answers $expected (got '$got')" test "$got" = "$expected"
}

# check WHAT COMMAND…: counts one check.
check() {
    local what=$1
    shift
    if "$@" >/dev/null; then
        passed=$((passed + 1))
        echo "  ok      $what"
    else
        failed=$((failed + 1))
        echo "  FAILED  $what"
    fi
}

clean_up() {
    local code=$?
    trap - EXIT
    [ "$failed" = 0 ] || compose logs --no-color --tail 40 >&2 || true
    project=$second compose down -v --timeout 5 --remove-orphans >/dev/null 2>&1 || true
    project=$secured compose down -v --timeout 5 --remove-orphans >/dev/null 2>&1 || true
    project=${secured%-secured} compose --profile five down -v --timeout 5 --remove-orphans >/dev/null 2>&1 || true
    docker network rm "$network" >/dev/null 2>&1 || true
    rm -rf "$files"
    docker image rm "$FTQUEUE_IMAGE" >/dev/null 2>&1 || true
    exit "$code"
}

main
