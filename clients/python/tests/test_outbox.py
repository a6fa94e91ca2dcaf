"""The rules of the outbox, on SQLite. tests/scripted/django has Django, PostgreSQL and relays that get killed."""

import contextlib
import contextvars
import json
import re
import subprocess
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from unittest import mock

import pytest
import sqlalchemy as sa
from support import until

import ftqueue
from ftqueue._outbox.table import Table
from ftqueue._plain import failure, pb
from ftqueue.sqlalchemy import Outbox
from ftqueue.testing import redirect_apps

pytestmark = pytest.mark.ftqueue(replicas=1)
app = ftqueue.App()
note = app.task(lambda job, number, text="": None, name="note")
outbox = Outbox(app, sa.MetaData())


@pytest.fixture
def db():
    engine = sa.create_engine("sqlite://")
    with engine.connect() as connection:
        outbox.table.create(connection)
        yield connection
    engine.dispose()


def send(db, numbers, **options):
    outbox.send_many(db, note.using(**options), [{"number": number} for number in numbers])


def relay(db):
    db.commit()
    outbox.relay(db, until_empty=True)


def die_before_the_delete(db):
    with mock.patch.object(Table, "delete", side_effect=SystemExit), pytest.raises(SystemExit):
        relay(db)


def left(db):
    return db.execute(outbox.table.select().order_by("id")).all()


def numbers(client, queue="default"):
    return [json.loads(item.body)["number"] for item in client.list_items(queue, limit=None)]


def test_options_arrive_and_times_count_from_the_send(db, client):
    before = datetime.now(UTC) - timedelta(milliseconds=1)
    send(db, [1, 2], key="k", replace=True, group="g", priority=3, headers={"a": "b"}, delay=60, ttl=10)
    send(db, [3], ttl=600)
    after = datetime.now(UTC) + timedelta(milliseconds=1)
    until(lambda: datetime.now(UTC) > after)
    relay(db)
    late, brief = client.list_items("default")
    assert numbers(client) == [2, 3]
    assert (late.key, late.group, late.priority, late.headers["a"]) == ("k", "g", 3, "b")
    for time, seconds in ((late.due_time, 60), (late.expire_time, 70), (brief.expire_time, 600)):
        assert before <= time - timedelta(seconds=seconds) <= after


def test_a_ttl_or_a_delay_of_zero_keeps_the_order_of_a_group(db, client):
    send(db, [1], group="g", ttl=600, delay=0)
    send(db, [2], group="g")
    relay(db)
    assert client.receive("default")[0].id == 1


def test_hooks_run_once_in_the_context_of_the_sender(db, client, monkeypatch):
    tenant = contextvars.ContextVar("tenant")

    class Tenants(ftqueue.Hook):
        @contextlib.contextmanager
        def around_send(self, send):
            send.headers["tenant"] = tenant.get()
            yield

    monkeypatch.setattr(app, "_hooks", [Tenants()])
    client.subscribe("default", "noted")
    token = tenant.set("acme")
    outbox.send(db, note, 1)
    outbox.publish(db, "noted")
    tenant.reset(token)
    relay(db)
    assert [item.headers["tenant"] for item in client.list_items("default")] == ["acme", "acme"]


def test_what_the_cluster_would_refuse_raises_at_the_send(db):
    for wrong in ({"priority": 10}, {"queue": "q" * 101}, {"delay": 4e7}, {"replace": True}, {"request_id": ""}):
        with pytest.raises(ValueError, match="cannot send note"):
            send(db, [1], **wrong)
    with pytest.raises(ValueError, match="1 MiB"):
        outbox.send_many(db, note, [{"number": 1}, {"number": 2, "text": "x" * 2**20}])
    with pytest.raises(ValueError, match="cannot publish"):
        outbox.publish(db, "order.*")
    with pytest.raises(ValueError, match="other endpoints"):
        outbox.send(db, ftqueue.App("127.0.0.1:1").task(lambda job: None))
    send(db, [])
    assert not left(db)


def test_long_jobs_are_split_into_requests(db, client):
    for number, length in enumerate([600_000, 600_000, 2**20 - 30, 1]):
        outbox.send(db, note, number, "x" * length)
    with mock.patch.object(Table, "dissolve", side_effect=AssertionError):
        relay(db)
    assert numbers(client) == [0, 1, 2, 3]


def test_a_full_queue_takes_what_fits_and_holds_up_no_other(db, client):
    client.set_queue("default", max_items=5)
    send(db, range(150))
    send(db, range(150), queue="other")
    with pytest.raises(ftqueue.Full):
        relay(db)
    assert (numbers(client), len(numbers(client, "other"))) == ([0, 1, 2, 3, 4], 150)
    client.set_queue("default", max_items=0)
    relay(db)
    assert numbers(client) == list(range(150))


def test_a_request_id_counts_once_even_after_a_refusal(db, client):
    client.set_queue("default", max_items=1)
    send(db, [0])
    for _ in range(2):
        send(db, [1, 2], request_id="once", delay=60)
    with pytest.raises(ftqueue.Full):
        relay(db)
    client.set_queue("default", max_items=0)
    send(db, [3], request_id="once")
    relay(db)
    assert numbers(client) == [0, 1, 2]
    [reused] = left(db)
    assert reused.dead and "REQUEST_REUSED" in reused.error


def test_a_request_id_counts_once_even_if_its_refusals_are_forgotten(db, client):
    send(db, [1], request_id="forgotten")
    # The cluster knows nothing of these refusals.
    db.execute(outbox.table.update().values(refusals=3))
    send(db, [1], request_id="forgotten")
    send(db, [2], request_id="another")
    die_before_the_delete(db)
    assert [row.refusals for row in left(db)] == [3, 3, 0]
    relay(db)
    assert (numbers(client), left(db)) == ([1, 2], [])


@pytest.mark.ftqueue(replicas=1, secure=True)
def test_a_stored_batch_keeps_its_name_while_it_is_forbidden_or_the_cluster_is_down(db, cluster, client):
    token = subprocess.run([cluster.program, "token", "relay"], check=True, capture_output=True, text=True)
    with (cluster.folder / "certs/callers.toml").open("a") as callers:
        callers.write(f'{token.stderr}push = ["other"]\n')
    send(db, [1, 2])
    die_before_the_delete(db)
    cluster.kill(0)
    with redirect_apps(cluster.client(timeout=0.2)), pytest.raises(ftqueue.Unavailable):
        relay(db)
    cluster.start(0)
    send(db, [3])
    send(db, [4], queue="other")
    with redirect_apps(cluster.client(token=token.stdout, token_file=None, timeout=30)), pytest.raises(ftqueue.Denied):
        relay(db)
    assert numbers(client, "other") == [4]
    relay(db)
    assert numbers(client) == [1, 2, 3] and not left(db)


@pytest.mark.parametrize("sent", [[1], [1, 2]])
def test_a_stored_batch_keeps_its_name_while_a_proxy_refuses_its_size(db, client, sent):
    send(db, sent)
    die_before_the_delete(db)
    refusal = failure._of_proxy("proxy:443", 413, "HTTP 413")
    with mock.patch.object(type(client._session), "call_once", side_effect=refusal), pytest.raises(type(refusal)):
        relay(db)
    relay(db)
    assert numbers(client) == sent and not left(db)


def test_a_relay_outlasts_any_error_of_a_driver(ftqueue_fake, caplog):
    stop, tries = threading.Event(), []

    def connect():
        if tries:
            stop.set()
        tries.append(LookupError("the database system is starting up"))
        raise tries[-1]

    outbox.relay(sa.create_engine("sqlite://", creator=connect), stop=stop, poll=0.001)
    assert len(tries) == 2 and caplog.text.count("starting up") == 1


def test_the_probe_names_why_the_relay_is_not_ready(cluster, client, tmp_path, caplog):
    def says(status, cause):
        try:
            response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{address}/readyz")
        except urllib.error.HTTPError as error:
            response = error
        with response:
            text = response.read().decode()
        # Further lines of a driver's error have the query and its parameters.
        assert text.count("\n") == 1
        return response.status == status and cause in text

    caplog.set_level("INFO", "ftqueue")
    engine, stop = sa.create_engine(f"sqlite:///{tmp_path}/shop.db"), threading.Event()
    with redirect_apps(cluster.client(timeout=1)), ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        stack.callback(engine.dispose)
        stack.callback(stop.set)
        pool.submit(contextvars.copy_context().run, outbox.relay, engine, stop=stop, health="127.0.0.1:0")
        until(lambda: "health probe at" in caplog.text)
        address = re.search(r"health probe at (\S+)", caplog.text)[1]
        until(lambda: says(503, "no such table: ftqueue_outbox"))
        outbox.table.create(engine)
        until(lambda: says(200, "ok"))
        cluster.kill(0)
        with engine.begin() as db:
            send(db, [1])
        until(lambda: says(503, "NOT_CONNECTED"))
        cluster.start(0)
        until(lambda: says(200, "ok"))
    assert numbers(client) == [1]


def test_a_bad_row_stays_and_holds_up_nothing(db, client):
    def change(id, **values):
        db.execute(outbox.table.update().filter_by(id=id).values(**values))

    send(db, range(1, 7))
    good = left(db)[1].item
    change(2, item=b"\xff")
    change(4, item=pb.NewItem(priority=50).SerializeToString())
    change(5, target="nonsense")
    relay(db)
    assert [row.id for row in left(db) if row.dead and row.error] == [2, 4, 5]
    change(2, item=good, dead=False)
    relay(db)
    assert numbers(client) == [1, 3, 6, 2]


def test_the_events_of_a_group_keep_their_order_across_topics(db, client):
    client.subscribe("default", "*")
    client.subscribe("small", "placed")
    client.set_queue("small", max_items=1)
    for number, (topic, group) in enumerate([("placed", "a"), ("placed", "b"), ("paid", "b"), ("paid", "a")]):
        outbox.publish(db, topic, {"number": number}, group=group)
    with pytest.raises(ftqueue.Full):
        relay(db)
    assert numbers(client) == [0, 3]
    client.set_queue("small", max_items=0)
    relay(db)
    assert numbers(client) == [0, 3, 1, 2]
