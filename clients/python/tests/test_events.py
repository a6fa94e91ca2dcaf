"""Tasks that handle topics."""

import asyncio
import contextlib
import dataclasses
from datetime import date
from uuid import UUID, uuid4

import pytest
from support import counts
from test_deploys import Worker

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


@dataclasses.dataclass
class Line:
    day: date


def test_each_handler_gets_the_arguments_that_it_takes(cluster):
    app, seen, id, line = ftqueue.App(name="shop"), [], uuid4(), Line(date(2027, 1, 2))

    @app.task(topics=["order.paid", "order.free"])
    def ship(job, order: UUID, lines: list[Line], gifts: set[UUID]):
        seen.append((order, lines, gifts))

    @app.task(topics="user.*")
    def greet(job):
        seen.append("greeted")

    @app.task(topics="*", queue="audit", lossy=True)
    async def audit(job, **fields):
        seen.append((job.item.topic, fields.get("order")))

    app.declare()
    event = {"order": id, "lines": [line], "gifts": {id}, "added_later": 1}
    assert app.publish("order.paid", event, key="k" * 200).stored == 2
    # A publisher cannot choose the task.
    assert asyncio.run(app.publish_async("user.new", headers={"task": "ship"})).stored == 2
    cluster.run(app, concurrency=1, queues=["default", "audit"])
    assert seen == [(id, [line], {id}), "greeted", ("order.paid", str(id)), ("user.new", None)]
    assert [each.lossy for each in app.client.list_subscriptions("audit")] == [True]
    with pytest.raises(TypeError, match="cannot publish to 't': argument 'a': a object"):
        app.publish("t", {"a": object()})


def test_an_event_can_have_a_field_with_the_name_of_the_jobs_parameter(cluster):
    app, seen = ftqueue.App(name="shop"), []
    app.task(lambda job, **fields: seen.append(fields), name="clashes", queue="a", topics="t")
    app.task(lambda job, /, **fields: seen.append(fields), name="takes_it", queue="b", topics="t")
    app.declare()
    app.publish("t", {"job": 7, "state": "done"})
    cluster.run(app, concurrency=1, queues=["a", "b"])
    assert seen == [{"state": "done"}, {"job": 7, "state": "done"}]


def test_a_job_publishes_only_with_its_ack_and_hooks_see_it(cluster, client):
    app, ends = ftqueue.App(name="shop"), []

    class Marking(ftqueue.Hook):
        @contextlib.contextmanager
        def around_send(self, send):
            send.headers["mark"] = f"{send.topic} {send.follow_up}"
            try:
                yield
            except ftqueue.Error as error:
                ends.append(type(error))
                raise

    @app.task
    def pay(job):
        job.publish("order.paid", {"attempt": job.attempts})
        if job.attempts == 1:
            raise ftqueue.Retry

    app.add_hook(Marking())
    client.subscribe("log", "order.*")
    pay.send()
    cluster.run(app)
    app.publish("order.new")
    assert [(item.body, item.headers["mark"]) for item in client.list_items("log")] == [
        (b'{"attempt":2}', "order.paid True"),
        (b"{}", "order.new False"),
    ]
    client.set_queue("log", max_items=2)
    with pytest.raises(ftqueue.Full):
        app.publish("order.new")
    assert ends == [ftqueue.Full]


@pytest.mark.parametrize("topics", [["a*"], list("abcdefghi"), ["wide"] * 100], ids=["star", "nine", "copies"])
def test_an_event_that_would_always_be_refused_makes_its_job_dead_at_once(cluster, client, topics):
    app = ftqueue.App(name="shop")
    for number in range(101 if "wide" in topics else 0):
        client.subscribe(f"q{number}", "wide")
    app.task(lambda job: [job.publish(topic) for topic in topics], name="tell").send()
    cluster.run(app, raise_errors=False)
    assert [(item.state, item.attempts) for item in client.list_items("default")] == [("dead", 1)]


def test_a_worker_empties_the_full_queue_for_which_its_jobs_wait(cluster, client):
    app, seen = ftqueue.App(name="shop"), []
    app.queue("narrow", max_items=1)
    tell = app.task(lambda job, n: job.publish("t", {"n": n}), name="tell")
    app.task(lambda job, n: seen.append(n), name="hear", queue="narrow", topics="t")
    tell.send_many({"n": n} for n in range(3))
    asyncio.run(asyncio.wait_for(cluster.work(app, concurrency=1, queues=["default", "narrow"]), 60))
    assert seen == [0, 1, 2]


@pytest.mark.parametrize("topics", ["order.paid", "order.*", "order.p*", "*", "a*b", ""])
def test_wrong_and_overlapping_patterns_fail_at_the_decorator(topics):
    app = ftqueue.App(name="shop")
    app.task(lambda job: None, name="first", topics="order.*")
    app.task(lambda job: None, name="beside", topics=["order", "orders.*"])
    with pytest.raises(ValueError, match="another queue|no wildcard but|1 to 100 bytes"):
        app.task(lambda job: None, name="second", topics=topics)


def test_subscriptions_follow_a_deploy_and_a_rollback(cluster, client):
    def release(*topics):
        app = ftqueue.App(name="shop")
        app.task(lambda job: None, name="handle", topics=topics)
        return app

    def patterns():
        return [each.pattern for each in client.list_subscriptions()]

    client.subscribe("default", "operator")
    old = Worker(release("a", "b"))
    new = Worker(release("b", "c"))
    Worker(release("a", "b"))
    # The old name of a renamed topic stays while old workers run.
    assert patterns() == ["a", "b", "c", "operator"]

    # The only task of an old worker must not get an event that it does not handle.
    client.publish("c", "{}")
    cluster.run(release("a", "b"), declare=False, raise_errors=False)
    [item] = client.list_items("default")
    assert (item.attempts, item.last_error) == (0, "LookupError: this worker has no task for the topic 'c'")

    new.leave()
    old.round()
    assert (patterns(), sum(counts(client, "default"))) == (["a", "b", "operator"], 1)
