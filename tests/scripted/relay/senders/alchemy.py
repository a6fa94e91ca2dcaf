"""A sender in Python: see plain.py. The tests also run its relay, by `python -m ftqueue.sqlalchemy`."""

import json
import os
import sys
from datetime import UTC, datetime
from typing import Any

import ftqueue
import sqlalchemy as sa
from ftqueue.sqlalchemy import Outbox

app = ftqueue.App()
metadata = sa.MetaData()
outbox = Outbox(app, metadata)
engine = sa.create_engine((os.environ.get("URL") or sys.argv[1]).replace("postgres:", "postgresql+psycopg:"))
TYPES = {
    "delay": lambda ms: ms / 1000,
    "ttl": lambda ms: ms / 1000,
    "max_delay": lambda ms: ms / 1000,
    "due_time": lambda ms: datetime.fromtimestamp(ms / 1000, UTC),
}


@app.task(name="charge")
def charge(job: ftqueue.Job, order: str, padding: str) -> None: ...


def send(case: dict[str, Any]) -> None:
    options = {name: TYPES.get(name, lambda it: it)(it) for name, it in case["options"].items()}
    if "once" in options:
        options["request_id"] = options.pop("once")
    arguments = {"order": case["order"], "padding": case.get("padding", "")}
    with engine.connect() as connection:
        connection.execute(sa.text("INSERT INTO orders VALUES (:order)"), case)
        if case.get("call") == "signal":
            outbox.signal(connection, charge.using(**options), case["key"], case["name"], case["value"])
        elif "call" in case:
            outbox.cancel(connection, charge.using(**options), case["key"])
        elif "topic" in case:
            outbox.publish(connection, case["topic"], arguments, **options)
        else:
            outbox.send(connection, charge.using(**options), **arguments)
        if not case.get("rollback"):
            connection.commit()


if __name__ == "__main__":
    for line in sys.stdin:
        try:
            send(json.loads(line))
            print("ok", flush=True)
        except ValueError:
            print("invalid", flush=True)
        except sa.exc.DBAPIError as error:
            print("failed", repr(error), flush=True)
