"""A sender by the SQL functions. Each sender makes one transaction for each line of JSON, and says how it went.

A line has `order`, `options`, and perhaps `topic`, `padding` and `rollback`. Times are in milliseconds.
With `call`, it is a cancel by `key`, or a signal with `name` and `value`.
"""

import json
import sys
from datetime import UTC, datetime, timedelta

import psycopg

NAMES = {"group": "group_name", "once": "idempotency_key"}
TYPES = {
    "delay": lambda ms: timedelta(milliseconds=ms),
    "ttl": lambda ms: timedelta(milliseconds=ms),
    "max_delay": lambda ms: timedelta(milliseconds=ms),
    "due_time": lambda ms: datetime.fromtimestamp(ms / 1000, UTC),
    "headers": json.dumps,
}

connection = None
for line in sys.stdin:
    case = json.loads(line)
    options = {NAMES.get(name, name): TYPES.get(name, lambda it: it)(it) for name, it in case["options"].items()}
    function = case.get("call", "publish" if "topic" in case else "send")
    if function == "signal":
        options |= {"name": case["name"], "value": json.dumps(case["value"])}
    call = f"SELECT ftqueue_{function}(%s, %s{''.join(f', {name} => %s' for name in options)})"
    second = case.get("key") or json.dumps({"order": case["order"], "padding": case.get("padding", "")})
    try:
        connection = connection or psycopg.connect(sys.argv[1])
        with connection.transaction(force_rollback=case.get("rollback", False)):
            connection.execute("INSERT INTO orders VALUES (%s)", [case["order"]])
            connection.execute(call, [case.get("topic", "charge"), second, *options.values()])
        print("ok", flush=True)
    except psycopg.errors.InvalidParameterValue:
        print("invalid", flush=True)
    except psycopg.Error as error:
        connection = None
        print("failed", repr(error), flush=True)
