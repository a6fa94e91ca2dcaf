"""Celery's own SQS transport."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from door import Queue, new_name
from processes import Program, wait_for

PROGRAMS = Path(__file__).parent / "programs"


@pytest.mark.parametrize("suffix", ["", ".fifo"])
def test_chains_and_retries(cluster, sqs, suffix):
    name = new_name("celery") + suffix
    environment = cluster.aws_environment() | {"QUEUE": name, "PYTHONPATH": str(PROGRAMS)}
    subprocess.run([sys.executable, PROGRAMS / "celery_app.py"], env=os.environ | environment, check=True, timeout=120)
    queue = Queue(sqs, sqs.get_queue_url(QueueName=name)["QueueUrl"])
    assert queue.attributes()["VisibilityTimeout"] == "15"
    assert queue.counts() == (13, 0, 0)

    expected = {str(number * number) for number in range(12)} | {"after 2 retries"}
    command = [sys.executable, "-m", "celery", "--app", "celery_app", "worker", "--concurrency", "1"]
    with Program(command, **environment) as worker:
        wait_for("all tasks", lambda: set(worker.said("done")) == expected)
        queue.wait_for_counts(0, 0, 0)
