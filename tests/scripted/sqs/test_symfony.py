"""Symfony Messenger, whose AsyncAws client speaks the Query protocol."""

import subprocess
from pathlib import Path

from door import Queue, new_name
from processes import Program, wait_for

PROGRAM = Path(__file__).parent / "programs/messenger.php"


def deliver(cluster, sqs, name, texts):
    """What the worker has done, in order. It can do a message twice."""
    keys = cluster.keys["owner"]
    # The timeout is short, because a receive whose answer is lost holds its messages for that long.
    options = "sslmode=disable&region=us-east-1&visibility_timeout=15&wait_time=1"
    command = ["php", PROGRAM, f"sqs://{keys.access}:{keys.secret}@{cluster.doors[0]}/{name}?{options}"]
    subprocess.run([*command, "send", *texts], check=True, timeout=120)
    queue = Queue(sqs, sqs.get_queue_url(QueueName=name)["QueueUrl"])
    with Program([*command, "work"]) as worker:

        def has_done_all():
            assert worker.process.poll() is None, worker.lines
            return len(set(worker.said("done"))) >= len(set(texts))

        wait_for("all messages", has_done_all)
        queue.wait_for_counts(0, 0, 0)
        return list(dict.fromkeys(worker.said("done")))


def test_a_retry_carries_its_error_in_a_long_attribute(cluster, sqs):
    done = deliver(cluster, sqs, new_name("symfony"), ["flaky", "<ü> & more"])
    assert set(done) == {"flaky, 2 retries, error of 10000", "<ü> & more, 0 retries, error of 0"}


def test_a_fifo_queue_keeps_the_order(cluster, sqs):
    texts = [str(number) for number in range(25)]
    done = deliver(cluster, sqs, new_name("symfony") + ".fifo", texts)
    assert done == [f"{text}, 0 retries, error of 0" for text in texts]
