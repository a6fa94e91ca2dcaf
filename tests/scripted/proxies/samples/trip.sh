#!/bin/sh
# The sample of the commands: see clients.py.
set -eu
export FTQUEUE_TIMEOUT="${SECONDS_FOR_A_CALL}s"

if [ "$LENGTH" = 0 ]; then exec "$FTQUEUE_BINARY" work "$QUEUE" -- true; fi
head -c "$LENGTH" /dev/zero | "$FTQUEUE_BINARY" send "$QUEUE"
"$FTQUEUE_BINARY" work "$QUEUE" --then "$QUEUE-out" -- sh -c 'echo ran >&2; touch ran; wc -c' &
worker=$!
result=
while [ -z "$result" ] && kill -0 "$worker"; do
    result=$("$FTQUEUE_BINARY" receive "$QUEUE-out" --wait 5s | sed -n 2p)
done
echo "result $result"
kill "$worker"
wait "$worker"
