"""Keys of different tasks and topics in one queue, and patterns of other brokers."""

import pytest

import ftqueue
from ftqueue import NewItem, Scoped

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture(params=["ftqueue_fake", "ftqueue_cluster"])
def any_cluster(request):
    return request.getfixturevalue(request.param)


def test_scoped_keys_keep_tasks_and_topics_apart(any_cluster, caplog):
    app, keys = ftqueue.App(), []
    mail = app.task(lambda job, user: "mailed", name="mail", key=Scoped("{user}"), keep_result=60)
    bill = app.task(lambda job, user: "billed", name="bill", key=Scoped("{user}"), keep_result=60)
    app.task(lambda job: keys.append(job.item.key), name="audit", topics="order.*")
    app.declare()
    assert [mail.send(7), bill.send(7), mail.send(7), bill.using(key=Scoped("7")).send(8)] == [1, 2, None, None]
    assert [app.publish(f"order.{it}", key=Scoped("7")).stored for it in "aba"] == [1, 1, 0]
    app.client.publish("order.c", "{}", key=Scoped("7"))
    app.client.commit((), {}, publishes={"order.d": [NewItem("{}", key=Scoped("7"))]})
    any_cluster.run(app)
    assert sorted(keys) == [f"order.{it}:7" for it in "abcd"]
    assert [task.result(key=Scoped("7")) for task in (mail, bill)] == ["mailed", "billed"]
    assert "skip" not in caplog.text


def test_a_task_with_scoped_keys_finds_its_own_job_by_a_plain_text(ftqueue_fake):
    app = ftqueue.App()
    order = app.task(lambda job, n: job.wait_for("go"), name="order", key=Scoped("{n}"), keep_result=60)
    other = app.task(lambda job, n: None, name="other", key="{n}", delay=60)
    id, bystander = order.send(7), other.send(7)
    assert order.cancel(key="7") == 1
    assert (order.status(id).state, other.status(bystander).state) == ("dead", "delayed")
    assert order.retry(key="7") == 1
    assert order.status(key="7").state == order.status(key="order:7").state == "ready"
    order.signal("7", "go", "went")
    ftqueue_fake.run(app)
    assert order.result(key="7") == "went"


def test_plain_keys_keep_their_meaning_and_warn(ftqueue_fake, caplog):
    app = ftqueue.App()
    mail = app.task(lambda job, user: None, name="mail", key="{user}")
    app.task(lambda job, user: None, name="named", key="named-{user}")
    app.task(lambda job, user: None, name="preview", key="{user}", queue="other", replace=True)
    assert not caplog.messages
    bill = app.task(lambda job, order: None, name="bill", key="{order}")
    assert [mail.send(7), bill.send(7)] == [1, None]
    for topic in ["plain.a", "plain.b"] * 2:
        app.publish(topic, key="in two topics")
    expected = ["tasks mail and bill", "'plain.a' and 'plain.b'"]
    assert all('give the app defaults="0.6"' in message for message in caplog.messages)
    assert all(part in message for part, message in zip(expected, caplog.messages, strict=True))


def test_a_failed_job_gives_way_to_its_replacement_but_not_to_an_event(any_cluster):
    app, ran = ftqueue.App(), []

    @app.task(key="page", replace=True, keep_result=60, topics="edited")
    def render(job, draft):
        ran.append(draft)
        if ran == [1]:
            render.send(2)
            raise ftqueue.Retry("busy", delay=0)
        return draft

    app.declare()
    first = render.send(1)
    any_cluster.run(app)
    assert (ran, render.result(first, key="page")) == ([1, 2], 2)
    render.send(3)
    app.publish("edited", {"draft": 4}, key="page", replace=True)
    any_cluster.run(app)
    assert sorted(ran) == [1, 2, 3, 4]


def test_the_wildcards_of_other_brokers_warn(client, caplog):
    for pattern in ("order.#", "order.>", "#", "home/+/door", "order.*", "lang.c#", "chat.#general"):
        assert client.subscribe("audit", pattern)
    assert [message.split()[-1] for message in caplog.messages] == ["'order.*'?", "'order.*'?", "'*'?", "'home/*'?"]
    assert client.publish("#", "literal").stored == 1
