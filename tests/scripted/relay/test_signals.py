"""Signals and cancels, through the relay of this program and that of Python. test_languages.py has their senders."""

import contextlib
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import ftqueue
import pytest
from database import Postgres
from ftqueue.testing import Cluster
from ports import reserve_port
from processes import Program, wait_for
from support import BINARY, HERE, RELEASED, ROOT, Relay, get, released_relay

KINDS = ["program", "python"]
each_relay = pytest.mark.parametrize("kind", KINDS)
SEND = "SELECT ftqueue_send('t', key => 'k');"
CANCEL = "SELECT ftqueue_cancel('t', 'k');"


def signal(value: int) -> str:
    return f"SELECT ftqueue_signal('t', 'k', 'paid', '{value}');"


def relay(kind: str, postgres: Postgres, *flags: str, **variables: str) -> Program:
    if kind == "program":
        return Relay(postgres.url, *flags, **variables)
    command = [sys.executable, "-m", "ftqueue.sqlalchemy", "alchemy:outbox", "alchemy:engine", *flags]
    return Program(command, URL=postgres.url, PYTHONPATH=f"{HERE}/senders", **variables)


def drain(kind: str, postgres: Postgres, **variables: str) -> int:
    with relay(kind, postgres, "--until-empty", **variables) as running:
        return running.ended()


def jobs(client: ftqueue.Client, queue: str = "default") -> list[tuple[bool, list[Any]]]:
    """For each job, whether it is cancelled, and the values of its signals."""
    items = [client.get_item(queue, id=item.id) for item in client.list_items(queue, limit=None)]
    return [
        (
            item.last_error.startswith("cancelled"),
            [json.loads(it.body) for it in item.saved.signals] if item.saved else [],
        )
        for item in items
    ]


def left(postgres: Postgres) -> list[tuple[Any, ...]]:
    return postgres.sql("SELECT dead, error FROM ftqueue_outbox ORDER BY id")


@contextlib.contextmanager
def deletes_fail(postgres: Postgres) -> Iterator[None]:
    """A relay with --until-empty then ends between its call and its delete."""
    postgres.sql("""CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
        CREATE TRIGGER refuse BEFORE DELETE ON ftqueue_outbox FOR EACH ROW EXECUTE FUNCTION refuse()""")
    yield
    postgres.sql("DROP FUNCTION refuse CASCADE")


@each_relay
def test_they_act_between_the_sends_around_them(postgres: Postgres, client: ftqueue.Client, kind: str) -> None:
    postgres.sql("SELECT ftqueue_send('another', key => 'k'), ftqueue_send('t', key => 'another')")
    postgres.sql(SEND + CANCEL + SEND + signal(1) + signal(2))
    postgres.sql(f"BEGIN; {signal(3)} {CANCEL} ROLLBACK")
    assert (drain(kind, postgres), left(postgres)) == (0, [])
    assert jobs(client) == [(False, []), (False, []), (True, []), (False, [1, 2])]


@each_relay
def test_a_signal_goes_to_the_oldest_job_and_a_cancel_to_all(
    postgres: Postgres, client: ftqueue.Client, kind: str
) -> None:
    postgres.sql(SEND)
    drain(kind, postgres)
    assert client.receive("default", lease=600)
    postgres.sql(SEND + signal(1))
    drain(kind, postgres)
    assert jobs(client) == [(False, [1]), (False, [])]
    postgres.sql(CANCEL)
    drain(kind, postgres)
    assert [is_cancelled for is_cancelled, _ in jobs(client)] == [True, True]


@each_relay
def test_they_find_a_dead_letter_and_an_event(postgres: Postgres, client: ftqueue.Client, kind: str) -> None:
    client.set_queue("failed")
    client.set_queue("default", dead_queue="failed", max_attempts=1)
    client.subscribe("events", "placed")
    postgres.sql(f"{SEND} SELECT ftqueue_publish('placed', key => 'k')")
    drain(kind, postgres)
    client.release([client.receive("default")[0].lease], error="declined")
    wait_for("the dead letter", lambda: client.list_items("failed"))
    postgres.sql(CANCEL + "SELECT ftqueue_signal('t', 'k', 'paid', '1', queue => 'events')")
    # Only a library knows the topics of a task.
    postgres.sql("""UPDATE ftqueue_outbox SET item = overlay(item PLACING '{"topics": ["pl*"],' FROM 2 FOR 1)""")
    assert (drain(kind, postgres), left(postgres)) == (0, [])
    assert client.get_job("default", key="k").item.last_error.startswith("cancelled")
    assert jobs(client, "events") == [(False, [1])]


@each_relay
def test_a_signal_without_a_job_is_dead_and_a_cancel_is_done(
    postgres: Postgres, client: ftqueue.Client, kind: str
) -> None:
    # At first there is no queue, then no job, and then only a cancelled one.
    other = "SELECT ftqueue_send('another', key => 'k');"
    postgres.sql(CANCEL + signal(1) + other + CANCEL + signal(2) + SEND + CANCEL + signal(3) + SEND)
    assert drain(kind, postgres) == 0
    assert jobs(client) == [(False, []), (True, []), (False, [])]
    rows = left(postgres)
    assert [dead for dead, _ in rows] == [True] * 3
    assert "no job of t has the key k" in rows[1][1] and "JOB_DEAD" in rows[2][1]
    postgres.sql("UPDATE ftqueue_outbox SET dead = FALSE")
    drain(kind, postgres)
    # No row has got an id, so each reaches the job that has the key now.
    assert (jobs(client)[2], left(postgres)) == ((False, [1, 2, 3]), [])


@each_relay
def test_a_job_without_room_holds_up_its_queue_only_briefly(
    postgres: Postgres, client: ftqueue.Client, kind: str
) -> None:
    postgres.sql(SEND + "".join(map(signal, range(33))) + "SELECT ftqueue_send('behind', key => 'k')")
    with relay(kind, postgres):
        wait_for("the row behind", lambda: len(left(postgres)) == 1)
    assert jobs(client) == [(False, list(range(32))), (False, [])]
    [(dead, refusals, error)] = postgres.sql("SELECT dead, refusals, error FROM ftqueue_outbox")
    assert dead and refusals == 5 and "SIGNALS_FULL" in error


@each_relay
def test_a_row_that_no_relay_knows_is_dead(postgres: Postgres, client: ftqueue.Client, kind: str) -> None:
    postgres.sql(SEND + CANCEL * 4)
    change = "UPDATE ftqueue_outbox SET item = %s WHERE id = %s"
    wrong = [{"call": "retry"}, {"key": ""}, {"key": 7}, {"topics": [7]}]
    for id, fields in enumerate(wrong, 2):
        postgres.sql(change, b"\0" + json.dumps({"call": "cancel", "key": "k", "key_scope": "t"} | fields).encode(), id)
    assert drain(kind, postgres) == 0
    assert (jobs(client), left(postgres)) == ([(False, [])], [(True, "the column item cannot be decoded")] * 4)


@pytest.mark.parametrize("first, second", [KINDS, KINDS[::-1]])
def test_a_repeat_neither_doubles_a_signal_nor_cancels_a_later_job(
    postgres: Postgres, client: ftqueue.Client, first: str, second: str
) -> None:
    postgres.sql(SEND)
    drain(first, postgres)
    postgres.sql(signal(1))
    with deletes_fail(postgres):
        assert drain(first, postgres) and jobs(client) == [(False, [1])]
    assert (drain(second, postgres), jobs(client)) == (0, [(False, [1])])
    postgres.sql(CANCEL)
    with deletes_fail(postgres):
        assert drain(first, postgres) and jobs(client)[0][0]
    client.push("default", [ftqueue.NewItem(b"{}", key="k", key_scope="t")])
    assert (drain(second, postgres), left(postgres), jobs(client)[1]) == (0, [], (False, []))


@pytest.mark.parametrize("first, second", [KINDS, KINDS[::-1]])
def test_signals_share_the_batches_of_sends(postgres: Postgres, client: ftqueue.Client, first: str, second: str) -> None:
    postgres.sql("""CREATE TABLE batches (name text);
        CREATE FUNCTION tally() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO batches VALUES (NEW.batch); RETURN NULL; END';
        CREATE TRIGGER tally AFTER UPDATE ON ftqueue_outbox FOR EACH ROW EXECUTE FUNCTION tally()""")
    orders = [(SEND + signal(1) + signal(2)).replace("'k'", f"'k{key}'") for key in range(40)]
    # This signal must not reach the job behind it. So the first batch ends there, also when it is repeated.
    postgres.sql("".join([*orders[:10], signal(3), SEND, *orders[10:]]))
    with deletes_fail(postgres):
        assert drain(first, postgres) and len(jobs(client)) == 10
    assert drain(second, postgres) == 0
    assert jobs(client) == [(False, [1, 2])] * 10 + [(False, [])] + [(False, [1, 2])] * 30
    assert left(postgres) == [(True, "no job of t has the key k")]
    assert postgres.sql("SELECT count(DISTINCT name) FROM batches")[0][0] <= 6


def test_a_signal_that_comes_after_its_wait_is_reported(postgres: Postgres, cluster: Cluster) -> None:
    app = ftqueue.App()

    def pay(key: str) -> None:
        postgres.sql(signal(1).replace("'k'", f"'{key}'"))
        assert (drain("program", postgres), left(postgres)) == (0, [])

    @app.task(name="t", key="{key}")
    def order(job: ftqueue.Job, key: str) -> None:
        if key == "early":
            job.step("pay", pay, key)
        try:
            job.wait_for("paid", timeout=0)
        except ftqueue.WaitTimeout:
            job.step("pay", pay, key)

    with contextlib.ExitStack() as stack:
        address = reserve_port(stack)
        cluster.kill(0)
        cluster.start(0, "--metrics", address)
        cluster.wait()
        for key, unread in [("early", 0), ("late", 1)]:
            order.send(key=key)
            wait_for("the job's end", lambda: cluster.run(app) or not jobs(app.client))
            assert f"ftqueue_signals_unread_total {unread}\n" in get(f"http://{address}/metrics")[1]


@each_relay
@pytest.mark.parametrize("call", [CANCEL, signal(1)], ids=["cancel", "signal"])
def test_a_slow_relay_does_not_reach_the_job_of_a_later_row(postgres: Postgres, kind: str, call: str) -> None:
    with Cluster(3) as cluster:
        slow, *others = cluster.environment["FTQUEUE_ENDPOINTS"].split(",")
        postgres.sql(call + SEND)
        cluster.pause(0)
        with relay(kind, postgres, "--until-empty", FTQUEUE_ENDPOINTS=slow) as late:
            wait_for("its batch", lambda: postgres.sql("SELECT id FROM ftqueue_outbox WHERE batch IS NOT NULL"))
            assert drain("program", postgres, FTQUEUE_ENDPOINTS=",".join(others)) == 0
            cluster.resume(0)
            late.ended()
        assert jobs(cluster.client(timeout=60)) == [(False, [])]


def test_the_order_holds_with_relays_that_get_killed(postgres: Postgres, client: ftqueue.Client) -> None:
    def is_below(most: int) -> bool:
        return len(left(postgres)) <= most

    keys = 60
    for key in range(keys):
        postgres.sql((SEND + CANCEL + SEND + signal(1) + signal(2)).replace("'k'", f"'k{key}'"))
    with contextlib.ExitStack() as stack:
        kinds = [*KINDS, "program"]
        relays = [stack.enter_context(relay(kind, postgres)) for kind in kinds]
        for turn, most in enumerate(range(5 * keys - 20, -1, -20)):
            wait_for(f"at most {most} rows", lambda most=most: is_below(most))
            relays[turn % 3].kill()
            relays[turn % 3] = stack.enter_context(relay(kinds[turn % 3], postgres))
    assert jobs(client) == [(True, []), (False, [1, 2])] * keys


def test_the_released_relay_keeps_them_as_dead_rows(postgres: Postgres, client: ftqueue.Client, tmp_path: Path) -> None:
    postgres.sql(SEND + signal(1) + CANCEL + "SELECT ftqueue_send('behind')")
    with released_relay(tmp_path, postgres.url, "--until-empty") as released:
        assert released.ended() == 0
    assert (jobs(client), [dead for dead, _ in left(postgres)]) == ([(False, [])] * 2, [True, True])
    postgres.sql("UPDATE ftqueue_outbox SET dead = FALSE")
    assert (drain("program", postgres), left(postgres), jobs(client)[0][0]) == (0, [], True)


@each_relay
def test_max_delay_limits_a_debounce(postgres: Postgres, client: ftqueue.Client, kind: str) -> None:
    send = "SELECT ftqueue_send('t', key => 'k', replace => TRUE, delay => '2 h', max_delay => '1 h');"
    postgres.sql(send * 2)
    assert drain(kind, postgres) == 0
    [job] = client.list_items("default")
    assert job.due_time and job.push_time and 3_500 < (job.due_time - job.push_time).total_seconds() < 3_601


def test_the_schema_replaces_the_released_functions_and_keeps_their_rows(
    postgres: Postgres, client: ftqueue.Client
) -> None:
    old = subprocess.check_output(["git", "show", f"{RELEASED}:src/cli/relay/schema.sql"], cwd=ROOT, text=True)
    old = re.sub(r"\{(\w+)\}", r"ftqueue_\1", re.sub(r"\{(table|name|channel)\}", "ftqueue_outbox", old))
    postgres.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    postgres.sql(old + SEND)
    postgres.create_outbox(BINARY)
    postgres.sql(signal(1) + "SELECT ftqueue_send('t'), ftqueue_publish('placed')")
    assert (drain("program", postgres), left(postgres)) == (0, [])
    assert jobs(client) == [(False, [1]), (False, [])]
