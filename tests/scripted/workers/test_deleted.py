"""A queue is deleted under the workers that have declared it."""

from bench import only

pytestmark = only("supervisor", "python", "go", "typescript")


def test_a_worker_declares_a_deleted_queue_again(bench):
    bench.start(app="shop", topic="paid", topic_queue="mail", cron_queue="reports")
    [id] = bench.send("sleep")
    bench.until("it works", lambda: id in bench.done())
    bench.client.delete_queue("mail")
    bench.client.delete_queue("reports")
    # One is there again before the worker looks.
    bench.client.set_queue("mail")
    bench.until("it has said so", lambda: bench.log().count("was deleted") == 2)
    assert [(it.queue, it.pattern) for it in bench.client.list_subscriptions()] == [("mail", "paid")]
    assert [it.name for it in bench.client.list_schedules("reports")] == ["report"]
