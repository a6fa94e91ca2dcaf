"""A retry or a cancel finds a dead job also after it has moved to a dead-letter queue."""

import pytest

import ftqueue
from ftqueue import Filter

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture
def letters(client):
    """The job 1 of `q` is dead there. `failed` has its jobs 2 and 3, a job of `other`, and a stranger."""
    client.send("failed", "stranger")
    for queue, body, error in [("q", "dead", "503"), ("q", "a", "503"), ("q", "b", "404"), ("other", "o", "503")]:
        client.set_queue(queue, dead_queue="" if body == "dead" else "failed")
        client.send(queue, body)
        client.release(client.receive(queue), dead=True, error=error)


@pytest.mark.usefixtures("letters")
@pytest.mark.parametrize(
    ("change", "which", "ready"),
    [
        ("retry", Filter(state="dead"), ["dead", "a", "b"]),
        ("retry_now", Filter(error="503"), ["dead", "a"]),
        ("retry", [3], ["b"]),
        ("retry", [1, 2], ["dead", "a"]),
        ("retry", Filter(), ["dead", "a", "b"]),
        ("retry_now", Filter(state="delayed"), []),
        ("retry", Filter(source="other"), []),
    ],
)
def test_change_items_retries_the_dead_letters_of_its_queue(client, change, which, ready):
    assert client.change_items("q", change, which) == len(ready)
    assert [item.body.decode() for item in client.list_items("q") if item.state == "ready"] == ready
    assert client.get_queue("other").ready == 0


@pytest.mark.usefixtures("letters")
def test_a_removal_leaves_them(client):
    assert (client.change_items("q", "remove", Filter(state="dead")), client.get_queue("failed").ready) == (1, 4)


@pytest.mark.usefixtures("letters")
def test_retry_items_leaves_them(client):
    assert (client.retry_items("q"), client.retry_items("failed"), client.get_queue("failed").ready) == (1, 0, 4)


def test_a_task_retries_its_dead_letter(client):
    app = ftqueue.App()
    app.queue("default", dead_queue="failed")

    def reject(job):
        raise ftqueue.Reject("no")

    mail, sms = app.task(reject, name="mail", key="7"), app.task(reject, name="sms", key="7")
    _, second = mail.send(), sms.send()
    app.run(until_empty=True)
    assert mail.retry(key="7") == 1
    assert [item.task for item in client.list_items("default")] == ["mail"]
    assert sms.retry(second) == 1
    assert [item.task for item in client.list_items("default")] == ["mail", "sms"]
    assert sms.retry(second) == 0


@pytest.mark.parametrize("dead_queue", ["", "failed"])
def test_a_dead_job_is_outdated_once_a_later_one_with_its_key_has_succeeded(fake_or_shared, dead_queue):
    app = ftqueue.App()
    app.queue("default", dead_queue=dead_queue)

    @app.task(key="7")
    def mail(job, fails):
        if fails:
            raise ftqueue.Reject("no")

    def after(fails):
        mail.send(fails)
        fake_or_shared.run(app, raise_errors=False)
        return mail.status(key="7").state

    assert [after(True), after(True), after(False)] == ["dead", "dead", "gone"]
    with pytest.raises(ftqueue.Error, match="is outdated.*KEY_USED"):
        mail.retry(key="7")
    assert after(True) == "dead"


def charges(dead_queue="failed"):
    app = ftqueue.App(name="shop")
    app.queue("default", dead_queue=dead_queue)

    def charge(job, fails=True):
        if fails:
            raise ftqueue.Reject("no")

    return app, app.task(charge, topics=["order.*"]).using(key="7"), app.task(charge, name="refund", key="7")


@pytest.mark.parametrize("dead_queue", ["", "failed"])
def test_a_task_cancels_its_failed_jobs_and_dead_letters(fake_or_shared, dead_queue):
    app, charge, refund = charges(dead_queue)

    def after(sent):
        fake_or_shared.run(app, raise_errors=False)
        return sent

    first = after(charge.send())
    after(charge.send())
    after(app.publish("order.paid", key="7"))
    after(refund.send())
    after(refund.send(False))
    charge.send()
    assert [charge.cancel(first), charge.cancel(first)] == [1, 0]
    assert [charge.cancel(key="7"), charge.cancel(key="7")] == [3, 0]
    left = app.client.find_items(dead_queue or "default", Filter(cause="failed"))
    assert [item.task for item in left] == ["refund"]
