"""The workers of a named app are split by queue, and run different releases."""

import pytest
from bench import QUEUE, only
from test_moves import deploy, subscribers
from test_subscriptions import other_release

pytestmark = only("python", "go", "typescript")
# What a newer release has stored. It has added a topic and a queue.
NEWER = {"mail": ["paid", "returned"], "added": ["sent"], QUEUE: ["lost"]}


def topics(bench):
    return sorted(it.pattern for it in bench.client.list_subscriptions())


@pytest.mark.parametrize("is_first", [True, False], ids=["mail-first", "jobs-first"])
def test_only_a_worker_of_the_queue_makes_a_rollback_of_an_absent_release(
    bench, is_first
):
    def start_mail():
        bench.start(app="shop", topic="paid", topic_queue="mail", only_queue="mail")

    # The two kinds of worker count as two releases, and either can be the newer one.
    if is_first:
        start_mail()
        bench.until("it has subscribed", lambda: topics(bench))
    deploy(bench, topic_queue="mail", only_queue=QUEUE)
    bench.worker.terminate()
    bench.worker.wait()
    other_release(bench, NEWER)
    deploy(bench, topic_queue="mail", only_queue=QUEUE)
    assert topics(bench) == ["paid", "returned", "sent"]

    jobs = bench.worker
    try:
        start_mail()
        bench.until("it is rolled back", lambda: topics(bench) == ["paid"])
    finally:
        jobs.kill()
        jobs.wait()


def test_a_worker_of_all_queues_rolls_all_back(bench):
    deploy(bench, topic_queue="mail")
    other_release(bench, NEWER)
    deploy(bench, topic_queue="mail")
    assert topics(bench) == ["paid"]


def test_a_subscriber_that_has_moved_returns_to_a_queue_without_workers(bench):
    deploy(bench, topic_queue="mail", only_queue=QUEUE)
    other_release(bench, {"mail": [], QUEUE: ["paid"]})
    bench.client.unsubscribe("mail", "paid")
    deploy(bench, topic_queue="mail", only_queue=QUEUE)
    assert (topics(bench), subscribers(bench)) == (["paid"], ["mail"])


def test_a_rollback_restores_a_renamed_topic_in_a_queue_without_workers(bench):
    deploy(bench, topic_queue="mail", only_queue=QUEUE)
    bench.worker.terminate()
    bench.worker.wait()
    other_release(bench, {"mail": ["settled"], QUEUE: []})
    bench.client.unsubscribe("mail", "paid")
    deploy(bench, topic_queue="mail", only_queue=QUEUE)
    assert topics(bench) == ["paid", "settled"]


def test_a_rollback_returns_a_schedule_to_a_queue_without_workers(bench):
    for queue in ("mail", QUEUE, "mail"):
        deploy(bench, topic_queue="mail", cron_queue=queue, only_queue=QUEUE)
        schedules = [it for it in ("mail", QUEUE) if list(bench.client.list_schedules(it))]
        assert schedules == [queue]
