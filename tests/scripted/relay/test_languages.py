"""Senders in SQL, Python, Go and TypeScript, with the relays of this program and of Python."""

import contextlib
import itertools
import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import ftqueue
from database import Postgres
from ftqueue._plain import pb
from ftqueue._tasks.limits import shortened
from processes import wait_for
from support import BINARY, HERE, ROOT, Relay, drain, released_relay, stored

Senders = dict[str, list[str]]
HOUR = 3_600_000
DUE = int(time.time()) * 1000 + HOUR + 250
VALID: list[dict[str, Any]] = [
    {"options": {}},
    {"options": {"queue": "it's \\ ü", "priority": -9, "headers": {"ü": "'\\", "empty": "", "task": "other"}}},
    {"options": {"priority": 9, "key": "k", "replace": True, "due_time": DUE}, "padding": "é" * 20_000},
    {"options": {"key": "é" * 51, "group": "g" * 101}},
    {"options": {"delay": HOUR, "ttl": 1_500}},
    {"options": {"ttl": HOUR}},
    {"options": {"ttl": HOUR, "group": "g"}},
    {"options": {"delay": HOUR + 1, "once": "ü"}},
    {"options": {"group": "é" * 51}, "topic": "placed"},
    {"options": {}, "topic": "placed"},
    {"options": {"key": "d", "replace": True, "delay": HOUR, "max_delay": 2 * HOUR + 1}},
    {"call": "signal", "key": "é" * 51, "name": "it's ü", "value": {"by": ["é\\", 1.5, None]}},
    {"call": "signal", "key": "k", "name": "n" * 100, "value": "x" * 16_382},
    {"call": "cancel", "key": "k", "options": {"queue": "other"}},
    {"call": "cancel", "key": "d"},
]
INVALID: list[dict[str, Any]] = [
    {"options": {"queue": "q" * 101}},
    {"options": {"priority": 10}},
    {"options": {"delay": 367 * 24 * HOUR}},
    {"options": {"due_time": DUE + 367 * 24 * HOUR}},
    {"options": {"ttl": 0}},
    {"options": {"replace": True}},
    {"options": {"headers": {str(number): "" for number in range(16)}}},
    {"options": {"headers": {"long": "x" * 5_000}}, "padding": "x" * 1_048_000},
    {"options": {}, "padding": "x" * (1 << 20)},
    {"options": {}, "topic": "a*"},
    {"options": {"key": "d", "max_delay": HOUR}},
    {"options": {"key": "d", "replace": True, "max_delay": 367 * 24 * HOUR}},
    {"call": "signal", "key": "k", "name": "é" * 51, "value": 1},
    {"call": "signal", "key": "k", "name": "n", "value": "x" * 16_383},
    {"call": "cancel", "key": "k", "options": {"queue": "q" * 101}},
]


@contextlib.contextmanager
def sending(command: list[str], url: str) -> Iterator[Callable[..., str]]:
    with subprocess.Popen([*command, url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as sender:

        def send(**case: Any) -> str:
            assert sender.stdin and sender.stdout
            print(json.dumps({"options": {}} | case), file=sender.stdin, flush=True)
            said = sender.stdout.readline().strip()
            assert said, f"{command} has ended"
            return said

        try:
            yield send
        finally:
            sender.kill()


@contextlib.contextmanager
def shopping(senders: Senders, url: str) -> Iterator[Callable[[], None]]:
    """Each sender places orders, and rolls every fifth back. Gives a function that waits for more of each."""
    done, placed = threading.Event(), dict.fromkeys(senders, 0)

    def shop(name: str) -> None:
        with sending(senders[name], url) as send:
            for number in itertools.count():
                placed[name] += send(order=f"{name} {number:06}", rollback=number % 5 == 4) == "ok"
                if done.wait(0.02):
                    return

    def wait_for_more() -> None:
        before = dict(placed)
        wait_for(f"more orders than {before}", lambda: all(placed[name] > before[name] + 5 for name in placed))

    with ThreadPoolExecutor(len(senders)) as pool:
        shops = [pool.submit(shop, name) for name in senders]
        try:
            yield wait_for_more
        finally:
            done.set()
            for each in shops:
                each.result()


def assert_each_order_has_one_job(postgres: Postgres, client: ftqueue.Client) -> None:
    wait_for("an empty outbox", lambda: not postgres.sql("SELECT id FROM ftqueue_outbox"))
    # The sort is stable, so this also checks each sender's order.
    jobs = sorted(stored(client), key=lambda order: order.split()[0])
    assert jobs == sorted(order for (order,) in postgres.sql("SELECT id FROM orders"))
    assert not [order for order in jobs if order[-1] in "49"]


def test_each_committed_job_is_stored_once_through_crashes_and_kills(
    postgres: Postgres, client: ftqueue.Client, senders: Senders
) -> None:
    with postgres.pooled() as pooled, contextlib.ExitStack() as stack:
        urls = [postgres.url, pooled]
        relays = [stack.enter_context(Relay(url, "--poll", "10ms")) for url in urls]
        with shopping(senders, postgres.url) as wait_for_more:
            for turn in range(12):
                wait_for_more()
                wait_for("a relay that sends", lambda: any(relay.metric("sent_total") for relay in relays))
                if turn % 3 == 2:
                    postgres.crash()
                    postgres.start()
                else:
                    relays[turn % 3].kill()
                    relays[turn % 3] = stack.enter_context(Relay(urls[turn % 3], "--poll", "10ms"))
            wait_for_more()
        assert_each_order_has_one_job(postgres, client)


def test_it_serves_the_table_of_python_beside_its_released_relay(
    postgres: Postgres, client: ftqueue.Client, senders: Senders, tmp_path: Path
) -> None:
    postgres.sql("DROP TABLE ftqueue_outbox")
    create = [sys.executable, "-c", "from alchemy import *; metadata.create_all(engine)"]
    subprocess.run(create, env=os.environ | {"URL": postgres.url}, cwd=HERE / "senders", check=True)
    postgres.create_outbox(BINARY)
    # Until that is dropped, each relay dies between its request and its delete, so the other repeats the request.
    postgres.sql("""CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
        CREATE TRIGGER refuse BEFORE DELETE ON ftqueue_outbox EXECUTE FUNCTION refuse();
        INSERT INTO orders VALUES ('a 1'), ('b 1');
        SELECT ftqueue_send('t', '{"order": "a 1"}', headers => '{"x": "1", "y": ""}'),
            ftqueue_send('t', '{"order": "b 1"}', queue => 'once', idempotency_key => 'k')""")
    assert drain(postgres.url)[0] == 3
    assert (stored(client), stored(client, "once")) == (["a 1"], ["b 1"])
    postgres.sql("DROP FUNCTION refuse CASCADE; DELETE FROM orders WHERE id = 'b 1'")
    with released_relay(tmp_path, postgres.url, "--poll", "0.01"):
        assert_each_order_has_one_job(postgres, client)
        assert stored(client, "once") == ["b 1"]
        with Relay(postgres.url) as relay, shopping(senders, postgres.url) as wait_for_more:
            wait_for_more()
            wait_for("this relay's share", lambda: relay.metric("sent_total") > 100)
        assert_each_order_has_one_job(postgres, client)


def meaning(row: tuple[Any, ...]) -> tuple[Any, ...]:
    """A row, without what can differ between senders: the blanks in its JSON, and the moment of its send."""
    encoded, created, *columns = row
    if encoded[0] == 0:
        fields = {name: value for name, value in json.loads(encoded[1:]).items() if value}
        return fields | {"text": json.loads(fields.get("text", "null"))}, *columns
    item = pb.NewItem.FromString(encoded)
    arguments, due = json.loads(item.body), item.due_time.ToMilliseconds()
    if due not in (0, DUE):
        due = f"in {round((due - created.timestamp() * 1000) / HOUR)} hours"
    # A sender can leave the scope of a key to the cluster, which takes the task.
    if item.key_scope == item.headers.get("task"):
        item.ClearField("key_scope")
    item.ClearField("body")
    item.ClearField("due_time")
    return item, arguments, due, *columns


def test_all_senders_write_the_same_rows_and_refuse_the_same_mistakes(
    postgres: Postgres, client: ftqueue.Client, senders: Senders
) -> None:
    rows = {}
    for name, command in senders.items():
        postgres.sql("TRUNCATE orders, ftqueue_outbox")
        with sending(command, postgres.url) as send:
            said = [send(order=str(at), **case) for at, case in enumerate(VALID + INVALID)]
        assert said == ["ok"] * len(VALID) + ["invalid"] * len(INVALID), name
        found = postgres.sql("SELECT item, created_at, target, event_group, request_id FROM ftqueue_outbox ORDER BY id")
        rows[name] = list(map(meaning, found))
    for name in senders:
        assert rows[name] == rows["python"], name
    client.subscribe("events", "*")
    assert drain(postgres.url)[0] == 0
    assert postgres.sql("SELECT error FROM ftqueue_outbox") == []
    assert (stored(client, "it's \\ ü"), stored(client, "events")) == (["1"], ["8", "9"])
    [signal] = client.get_item("default", key=shortened("é" * 51)).saved.signals
    assert (signal.name, json.loads(signal.body)) == ("it's ü", {"by": ["é\\", 1.5, None]})
    assert client.get_item("default", key="d").last_error == "cancelled"


def test_the_sql_of_the_guide(postgres: Postgres, client: ftqueue.Client) -> None:
    for block in (ROOT / "docs/guide/outbox.md").read_text().split("```sql\n")[1:]:
        postgres.sql(block.partition("```")[0])
    assert drain(postgres.url)[0] == 0
    assert (stored(client), stored(client, "mail")) == ([7, 8, 9], [7])
    assert client.get_item("default", key="order-8").saved.signals[0].name == "paid"
    assert client.get_item("default", key="order-9").last_error == "cancelled"
