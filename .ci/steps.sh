# shellcheck shell=bash
# Runs steps, and adds up what they counted. .ci/run says which steps there are, and .ci/test-steps tests this file.
#
# The caller defines `chosen NAME`, which says whether a step runs.

logs=target/ci
passed=0
failed=0
skipped=0
summary=()
failed_logs=()
# The queued steps that are not collected yet, in their order: "LANE PID NAME MINUTES COUNTS COMMAND".
queued=()
# The process of each lane's last step.
declare -A last_in_lane

begin_steps() {
    mkdir -p "$logs"
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
    trap stop_steps EXIT
}

# step NAME MINUTES COUNTS COMMAND: runs a step, bounded in time, with no standard input, and adds up what it counted.
# COUNTS is `yes` for one that says how many of its tests passed: it fails when it ran none. Others count as one.
step() {
    local name=$1 minutes=$2 counts=$3 command=$4 log=$logs/$1.log started=$SECONDS pid follower code
    chosen "$name" || return 0
    printf '\n=== %s: %s\n' "$name" "$command"

    : >"$log"
    timeout --kill-after=10 "${minutes}m" bash -euo pipefail -c "$command" </dev/null >"$log" 2>&1 &
    pid=$!
    # Shows the log as it grows, to its end. Bash would not handle a signal while this ran in the foreground.
    tail --lines=+1 --follow --sleep-interval=0.2 --pid="$pid" "$log" &
    follower=$!
    wait "$pid"
    code=$?
    wait "$follower"
    record "$name" "$minutes" "$counts" "$code" "$((SECONDS - started))"
}

# background NAME MINUTES COUNTS COMMAND: queues a step that only computes. Such steps run one after the other, at the lowest
# priority, on the cores that other steps leave idle. They can starve meanwhile, so MINUTES count from when `collect` waits.
background() { queue background 19 "$@"; }

# lints NAME MINUTES COUNTS COMMAND: the same in a second lane. Linters mostly use one core, so they would leave the other idle at the end.
lints() { queue lints 19 "$@"; }

# beside NAME MINUTES COUNTS COMMAND: queues a step that mostly waits, and so needs the usual priority. These have a lane of
# their own.
beside() { queue beside 0 "$@"; }

# queue LANE NICENESS NAME MINUTES COUNTS COMMAND
queue() {
    local lane=$1 niceness=$2 name=$3 command=$6 previous=${last_in_lane[$1]:-}
    chosen "$name" || return 0
    printf '\n=== %s, queued in the lane %s: %s\n' "$name" "$lane" "$command"

    is_running "$previous" || previous=
    rm -f "$logs/$name.result"
    # setpriv ends the step even if this script is killed. timeout sets no limit here: it passes a signal on to all that the
    # step started. A new session would not do for that, because Linux can share the cores among sessions whatever their priority.
    setpriv --pdeathsig TERM timeout --kill-after=10 0 nice -n "$niceness" \
        bash -c 'run_in_turn "$@"' "$name" "$previous" "$logs/$name.result" "$command" </dev/null >"$logs/$name.log" 2>&1 &
    last_in_lane[$lane]=$!
    queued+=("$lane $! ${*:3}")
}

# run_in_turn PREVIOUS_PID FILE COMMAND: writes the command's exit code and seconds to the file.
run_in_turn() {
    if [ -n "$1" ]; then tail --follow --sleep-interval=0.2 --pid="$1" /dev/null; fi
    # With a trap, bash outlives the command, so that timeout can kill one that ignores the signal.
    trap : TERM
    local started=$SECONDS
    bash -euo pipefail -c "$3"
    echo "$? $((SECONDS - started))" >"$2"
}
export -f run_in_turn

# collect [NAME]: waits for all queued steps, or for those of one lane up to this one. Shows their logs, and adds them up.
collect() {
    local last=${1:-} only='' entry all=("${queued[@]}") lane pid name minutes counts command limit started code seconds is_late
    for entry in "${all[@]}"; do
        read -r lane pid name minutes <<<"$entry"
        if [ "$name" = "$last" ]; then only=$lane; fi
    done
    if [ -n "$last" ] && [ -z "$only" ]; then return 0; fi
    queued=()
    for entry in "${all[@]}"; do
        read -r lane pid name minutes counts command <<<"$entry"
        if [ -n "$last" ] && [ "$lane" != "$only" ]; then
            queued+=("$entry")
            continue
        fi
        printf '\n=== %s, from the lane %s: %s\n' "$name" "$lane" "$command"

        started=$SECONDS is_late=
        limit=$(awk -v minutes="$minutes" 'BEGIN { print int(minutes * 60) }')
        while is_running "$pid"; do
            if [ -z "$is_late" ] && ((SECONDS - started > limit)); then
                is_late=1
                kill "$pid"
            fi
            sleep 0.2
        done
        cat "$logs/$name.log"

        # A step that was killed leaves no result.
        code=1 seconds=$((SECONDS - started))
        if [ -s "$logs/$name.result" ]; then read -r code seconds <"$logs/$name.result"; fi
        if [ -n "$is_late" ]; then code=124; fi
        record "$name" "$minutes" "$counts" "$code" "$seconds" "  $lane, waited for $((SECONDS - started)) s"
        if [ "$name" = "$last" ]; then only=; fi
    done
}

# Asks bash, not the system: the id of a step that ended long ago can belong to another process by now.
is_running() {
    [ -n "$1" ] && [[ $'\n'$(jobs -pr)$'\n' == *$'\n'$1$'\n'* ]]
}

# record NAME MINUTES COUNTS CODE SECONDS [REMARK]: judges a step that has ended.
record() {
    local name=$1 minutes=$2 counts=$3 code=$4 seconds=$5 remark=${6:-} log=$logs/$1.log ok bad not_run word
    read -r ok bad < <(count "$log")
    if [ "$code" = 0 ] && grep -q '^SKIPPED: ' "$log"; then
        word=SKIPPED
        skipped=$((skipped + 1))
    else
        [ "$counts" = yes ] || ok=$((code == 0))
        if [ "$code" = 124 ]; then echo "$name took longer than $minutes minutes"; fi
        if [ "$code" != 0 ] && [ "$bad" = 0 ]; then bad=1; fi
        if [ "$ok" = 0 ] && [ "$bad" = 0 ]; then
            echo "$name ran no test"
            bad=1
        fi
        word=ok
        if [ "$bad" != 0 ]; then
            word=FAILED
            failed_logs+=("$log")
        fi
        # Cargo counts these as passed: see tests/support/skip.rs.
        not_run=$(grep -c 'NOT RUN: ' "$log")
        if [ "$not_run" != 0 ]; then
            ok=$((ok - not_run)) skipped=$((skipped + not_run)) remark=" $not_run skipped$remark"
        fi
        passed=$((passed + ok))
        failed=$((failed + bad))
    fi
    summary+=("$(printf '%-8s %-8s %5d s %6d passed %4d failed%s' "$word" "$name" "$seconds" "$ok" "$bad" "$remark")")
}

# How many tests a log says passed and failed: the lines of cargo's runner, and our own.
count() {
    sed -nE -e 's/^test result: .* ([0-9]+) passed; ([0-9]+) failed;.*/\1 \2/p' \
        -e 's/^([0-9]+) passed, ([0-9]+) failed$/\1 \2/p' "$1" |
        awk '{ ok += $1; bad += $2 } END { print ok + 0, bad + 0 }'
}

# Collects what is left, and prints the summary. Succeeds only if something passed and nothing failed.
end_steps() {
    local log
    collect ''
    for log in "${failed_logs[@]}"; do repeat_failures "$log"; done
    printf '\n'
    printf '%s\n' "${summary[@]}"
    echo "$SECONDS s in all"
    if [ "$skipped" != 0 ]; then echo "$skipped skipped: see above"; fi
    echo "$passed passed, $failed failed"
    [ "$failed" = 0 ] && [ "$passed" != 0 ]
}

# What failed checks said, or else the end of the log. Later steps print thousands of lines, and often only the last are kept.
# Only the first panic of each test is shown: one with many tasks would push out the other tests.
repeat_failures() {
    printf '\n--- from %s\n' "$1"
    awk '/panicked at/ { left = seen[$2]++ ? 0 : 3 } /^E  |^error|^ +FAIL/ { left = 3 } left && left-- { print; found = 1 }
        END { exit !found }' "$1" >"$1.failures" || tail -n 15 "$1" >"$1.failures"
    cut -c 1-400 "$1.failures" | head -n 20
}

stop_steps() {
    local pid
    for pid in $(jobs -pr); do kill "$pid" 2>/dev/null; done
    wait
}
