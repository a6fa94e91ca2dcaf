"""Tasks that keep their return values."""

import asyncio
import dataclasses
import hashlib
import json
import pickle
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from decimal import Decimal

import pytest
from support import Fake, counts, forward, refuse, until
from test_deploys import working

import ftqueue
from ftqueue import JobFailed, NewItem, NoResult

pytestmark = pytest.mark.ftqueue(replicas=1)
RESULTS = "ftqueue.results.default"


@dataclasses.dataclass
class Price:
    amount: Decimal


def times_in(client, queue):
    return [(item.remove_time - item.push_time).total_seconds() for item in client.list_items(queue)]


def echoing(keep_result=600, **options):
    app = ftqueue.App(**options)
    return app, app.task(lambda job, value=None: value, name="echo", keep_result=keep_result)


def test_all_waiters_get_the_value_after_the_attempt_that_succeeds(client):
    app, echo = echoing()

    @app.task(keep_result=600)
    async def price(job, amount: Decimal) -> "list[Price]":
        if job.attempts == 1:
            raise ftqueue.Retry(delay=0)
        job.then(echo)
        return [Price(amount)]

    id = price.send(Decimal("9.90"))
    with pytest.raises(TimeoutError, match="still ready after 0.05 s"):
        price.result(id, timeout=0.05)
    with ThreadPoolExecutor() as pool:
        waiters = [pool.submit(price.result, id), pool.submit(asyncio.run, price.result_async(id))]
        with working(app):
            assert [waiter.result() for waiter in waiters] == [[Price(Decimal("9.90"))]] * 2
            assert echo.result(id + 1) is None
            elsewhere = echo.using(queue="other")
            other = elsewhere.send([1])
    assert price.result(id, timeout=0) == [Price(Decimal("9.90"))]
    with pytest.raises(NoResult):
        echo.result(id)
    app.run(queues=["other"], until_empty=True)
    assert elsewhere.result(other) == [1]
    assert times_in(client, RESULTS) + times_in(client, "ftqueue.results.other") == [600] * 3
    assert counts(client, RESULTS) == (0, 0, 2, 0)


def test_a_waiter_learns_of_an_end_that_no_worker_reports(client):
    _, echo = echoing()
    client.set_queue("default", max_attempts=1)
    ended, cancelled, removed = echo.send_many([{}] * 3)
    expired = echo.using(ttl=0.5).send()
    client.receive("default", lease=1)
    client.change_items("default", "cancel", [cancelled])
    client.remove_items("default", ids=[removed])
    for id, why in ((ended, "lease ended"), (cancelled, "cancelled"), (expired, "expired")):
        with pytest.raises(JobFailed, match=f"item {id} of queue 'default' is dead: {why}") as raised:
            echo.result(id)
    assert pickle.loads(pickle.dumps(raised.value)).item.id == expired
    for id in (removed, 99):
        with pytest.raises(NoResult):
            echo.result(id)


def test_a_job_that_raises_or_returns_what_cannot_be_kept_has_failed(cluster, client):
    app, runs = ftqueue.App(), []
    values = {"object": object, "nan": lambda: float("nan"), "long": lambda: "x" * (1 << 20), "error": lambda: 1 / 0}

    @app.task(keep_result=600, max_attempts=2, key="{kind}")
    def make(job, kind):
        runs.append(kind)
        return values[kind]() if kind in values else "x" * 1_000_000

    make.send_many({"kind": kind} for kind in [*values, "fits"])
    cluster.run(app, raise_errors=False)
    for kind, why in zip(values, ["not JSON", "not JSON", "1,048,588 bytes", "ZeroDivisionError"], strict=True):
        with pytest.raises(JobFailed, match=why):
            make.result(key=kind)
    assert sorted(runs) == ["error", "error", "fits", "long", "nan", "object"]
    assert len(make.result(key="fits")) == 1_000_000

    values["error"] = lambda: "mended"
    client.change_items("default", "retry", ftqueue.Filter(key="error"))
    cluster.run(app)
    assert make.result(key="error") == "mended"


@pytest.mark.parametrize("keep_result", [0, 600])
@pytest.mark.parametrize("letters", [{}, {"dead_queue": "failed"}])
def test_a_dead_job_does_not_stand_for_a_later_one_whose_key_is_kept(fake_or_shared, letters, keep_result):
    app = ftqueue.App()
    app.queue("default", keep_keys=600, **letters)
    app.queue("failed", work=False)

    @app.task(key="7", **({"keep_result": keep_result} if keep_result else {}))
    def charge(job, card):
        if card == "old":
            raise ftqueue.Reject

    def after(card, **options):
        charge.using(**options).send(card)
        fake_or_shared.run(app, raise_errors=False)
        if keep_result and card == "new":
            # As if their time were over.
            app.client.remove_items("ftqueue.results.default", state="delayed")
        return charge.status(key=options.get("key", "7")).state

    app.declare()
    assert [after("old"), after("new")] == ["dead", "gone"]
    assert [after(card, key="8", replace=True) for card in ("new", "old")] == ["gone", "dead"]
    after("old", key="9")
    app.client.set_queue("default", key_window=600)
    assert [after("new", key="9"), after("old", key="10")] == ["gone", "dead"]


def test_a_key_leads_to_its_newest_job(cluster, client):
    app, echo = echoing()
    key = "k" * 200
    once = echo.using(key=key)
    client.set_queue("default", keep_keys=600)
    client.change_items("default", "cancel", [once.send("dead")])
    once.send("first")
    assert once.send("skipped while it waits") is None
    with pytest.raises(TypeError, match="ask by its key"):
        echo.result(None)
    with pytest.raises(TimeoutError):
        echo.result(key=key, timeout=0)
    cluster.run(app)
    assert echo.result(once.send("skipped after its ack"), key=key) == "first"

    client.set_queue("default", keep_keys=0)
    replaced = once.using(replace=True).send("replaced")
    once.using(replace=True).send("last")
    cluster.run(app)
    assert echo.result(replaced, key=key) == "last"
    client.change_items("default", "cancel", [once.send("dead again")])
    with pytest.raises(JobFailed):
        echo.result(key=key)


def test_a_removed_job_does_not_get_the_end_of_an_older_one_with_its_key(cluster, client):
    app, echo = echoing()
    once = echo.using(key="k")

    def ask_for_a_removed_job():
        id = once.send("new")
        client.remove_items("default", ids=[id])
        with pytest.raises(NoResult):
            echo.result(id, key="k", timeout=0)

    once.send("done")
    cluster.run(app)
    ask_for_a_removed_job()
    once.send("running, and then dead")
    running = client.receive("default")
    ask_for_a_removed_job()
    client.release(running, dead=True)
    ask_for_a_removed_job()


def test_a_waiter_ends_although_its_key_is_sent_again_and_again(client):
    app = ftqueue.App()

    @app.task(keep_result=600, key="k")
    def again(job):
        job.then(again)
        return job.id

    again.send()
    with working(app):
        assert again.result(key="k") > 0


def test_a_queue_that_is_created_again_does_not_get_the_old_results(cluster, client):
    app, echo = echoing()
    for value in ("old", "new"):
        id = echo.using(key="k").send(value)
        cluster.run(app)
        assert echo.result(id) == echo.result(key="k") == value
        client.delete_queue("default")


def test_results_never_stay_for_ever(client):
    app, echo = echoing(1)
    with working(app):
        # A waiter could miss a result that stays for only a second.
        echo.send()
        until(lambda: counts(client, "default") == (0, 0, 0, 0))
        client.delete_queue(RESULTS)
        id = echo.send()
        until(lambda: counts(client, "default") == (0, 0, 0, 0))
    assert RESULTS in [queue.name for queue in client.list_queues()]
    until(lambda: counts(client, RESULTS) == (0, 0, 0, 0))
    with pytest.raises(NoResult):
        echo.result(id)


def test_results_of_another_queue_stay_as_long_as_their_task_asks(cluster, client):
    app, brief = echoing(60)
    lasting = app.task(lambda job: None, name="lasting", keep_result=900)
    for task in (brief, lasting, brief):
        task.using(queue="other").send()
    cluster.run(app, queues=["other"], concurrency=1)
    assert times_in(client, "ftqueue.results.other") == [60, 900, 60]


def test_a_subscriber_finds_the_result_of_an_event_with_any_scope(cluster, client):
    app = ftqueue.App(name="shop")
    ship = app.task(lambda job, box: box, name="ship", topics=["paid"], keep_result=600)
    app.declare()
    for box, scope in enumerate(["paid", "orders"]):
        client.publish("paid", json.dumps({"box": box}), key="7", key_scope=scope)
        cluster.run(app)
        assert ship.result(key="7") == box


def test_a_finished_job_keeps_its_last_progress(cluster, client):
    app = ftqueue.App()

    @app.task(keep_result=600)
    def count(job):
        for done in range(1, 6):
            job.progress(done, 5)

    id = count.send()
    cluster.run(app)
    assert (count.status(id).state, count.status(id).done, count.status(id).total) == ("done", 5, 5)


def test_a_waiter_makes_one_call_and_many_leave_connections_for_other_calls(cluster, client):
    app, echo = echoing()
    ids = echo.send_many([{"value": value} for value in range(50)])
    passing = Fake(GetJob=lambda request: forward(cluster.endpoints[0], "GetJob", request))
    with passing, ftqueue.testing.redirect_apps(ftqueue.Client(passing.endpoint)), pytest.raises(TimeoutError):
        echo.result(ids[0], timeout=0.5)
    assert 1 <= len(passing.requests) <= 2

    async def wait_for_all():
        return await asyncio.gather(*map(echo.result_async, ids))

    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(asyncio.run, wait_for_all())
        with working(app):
            assert waiting.result() == list(range(50))


def test_a_worker_in_another_language_can_write_a_result(client):
    _, echo = echoing()
    for body in ('{"value": 3}', "[]"):
        echo.send()
        [job] = client.receive("default")
        client.commit([job], {RESULTS: [NewItem(body, key=f"id/{job.id}")]})
    assert echo.result(1) == 3
    found = client.get_job("default", id=1, wait=5)
    assert (found.id, found.status.state, found.item, found.result) == (1, "done", None, '{"value": 3}')
    with pytest.raises(ValueError, match="not a JSON object"):
        echo.result(2)


def test_a_waiter_outlasts_an_outage(cluster, client):
    app, echo = echoing()
    id = echo.send(7)
    cluster.run(app)
    down = refuse("UNAVAILABLE", "NO_VIEW")
    with Fake(GetJob=down) as fake, ftqueue.testing.redirect_apps(ftqueue.Client(fake.endpoint, timeout=1)):
        with pytest.raises(ftqueue.Unavailable):
            echo.result(id, timeout=0)
        until_up = len(fake.requests) * 3
        fake.calls["GetJob"] = lambda request: (down if len(fake.requests) < until_up else up)(request)

        def up(request):
            return forward(cluster.endpoints[0], "GetJob", request)

        assert echo.result(id) == 7


@pytest.mark.ftqueue(replicas=1, secure=True)
def test_the_rights_of_the_page_are_enough(cluster, client):
    rights = {
        "worker": {"work": ["default"]},
        "web": {"push": ["default"], "read": ["default"]},
        "sender": {"push": ["default"]},
    }
    with (cluster.folder / "certs" / "callers.toml").open("a") as callers:
        for name, lists in rights.items():
            digest = hashlib.sha256(f"ftq_{name}".encode()).hexdigest()
            callers.write(f'[callers.{name}]\ntokens = ["sha256:{digest}"]\n')
            callers.writelines(f"{right} = {json.dumps(queues)}\n" for right, queues in lists.items())
    cluster.kill(0)
    cluster.start(0)

    def acting(name):
        return ftqueue.testing.redirect_apps(cluster.client(token=f"ftq_{name}", token_file=None, timeout=30))

    app, echo = echoing()
    with acting("web"):
        id = echo.send(7)
    with acting("worker"):
        app.run(until_empty=True)
    with acting("sender"), pytest.raises(ftqueue.Denied, match="read"):
        echo.result(id)
    client.send("hidden", "x")
    client.set_queue("default", dead_queue="hidden")
    with acting("web"):
        assert echo.result(id) == 7
        with pytest.raises(NoResult):
            echo.result(id + 1)


@pytest.mark.parametrize("keep_result", [True, 0, -1, 367 * 86_400])
def test_a_wrong_time_fails_at_the_decorator(keep_result):
    with pytest.raises(ValueError, match="1 s to 366 days"):
        echoing(keep_result)


def test_older_code_reads_a_result_that_has_a_new_field(ftqueue_fake):
    def release(**fields):
        app = ftqueue.App()
        kind = dataclasses.make_dataclass("Quote", [(it, type(fields[it])) for it in fields])

        @app.task(keep_result=60)
        def quote(job) -> list[kind]:
            return [kind(**fields)]

        return app, quote

    new, quote = release(price=Decimal("9.90"), until=date(2027, 1, 1))
    id = quote.send()
    ftqueue_fake.run(new)
    assert [vars(it) for it in release(price=Decimal(0))[1].result(id)] == [{"price": Decimal("9.90")}]
    with pytest.raises(ValueError, match="currency"):
        release(price=Decimal(0), currency="EUR")[1].result(id)
