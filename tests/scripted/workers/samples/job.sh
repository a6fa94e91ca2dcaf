#!/bin/sh
# The sample of `ftqueue work`. WORKER is the id of the worker's process.

note() { echo "$1 $FTQUEUE_ITEM_ID $FTQUEUE_ITEM_ATTEMPT" >>notes; }

seconds=$FTQUEUE_HEADER_SECONDS
note begin
case $FTQUEUE_HEADER_TASK in
sleep) sleep "$seconds" ;;
hold) until [ -e open ]; do note tick && sleep 0.1; done ;;
command) (until [ -e open ]; do note tick && sleep 0.1; done) ;;
progress)
    printf 'ftqueue-progress %d 3\n' 1 2 >&2
    until [ -e open ]; do note tick && sleep 0.1; done
    ;;
fail)
    printf 'cannot deliver %02000d\n%s: HTTP 503\n' 0 "$0" >&2
    exit 1
    ;;
crash)
    sleep "$seconds"
    kill -9 "$WORKER" $$
    ;;
snooze)
    if [ ! -e open ]; then
        echo "ftqueue-snooze $seconds rate limited" >&2
        exit 75
    fi
    ;;
retry)
    "$FTQUEUE_BINARY" release "$FTQUEUE_ITEM_LEASE" --error busy --delay "${seconds}s"
    exit 1
    ;;
# Only this sample has these two.
missing) no-such-program || exit ;;
denied) /dev/null || exit ;;
esac
note end
