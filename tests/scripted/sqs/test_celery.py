"""Celery's own SQS transport."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from door import Queue, SqsReplicas, new_name
from ftqueue.testing import Cluster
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
    assert [job["task"] for job in cluster.records("peek", name)] == ["celery_app.square"] * 12 + ["celery_app.flaky"]

    expected = {str(number * number) for number in range(12)} | {"after 2 retries"}
    command = [sys.executable, "-m", "celery", "--app", "celery_app", "worker", "--concurrency", "1"]
    with Program(command, **environment) as worker:
        wait_for("all tasks", lambda: set(worker.said("done")) == expected)
        queue.wait_for_counts(0, 0, 0)


class WithTls(SqsReplicas):
    wait = Cluster.wait

    def _prepare_secrets(self):
        super()._prepare_secrets()
        self._flags += ["--tls-cert", self._certs / "replica.pem", "--tls-key", self._certs / "replica.key"]
        self.options |= {"tls_ca": str(self._certs / "ca.pem"), "token_file": self._certs / "admin.token"}

    def aws_environment(self):
        secured = {"AWS_ENDPOINT_URL": f"https://{self.doors[0]}", "AWS_CA_BUNDLE": self.options["tls_ca"]}
        return super().aws_environment() | secured


def test_a_worker_receives_with_tls_as_the_page_says(tmp_path):
    page = (PROGRAMS.parents[3] / "docs/reference/sqs.md").read_text()
    advice = "".join(code for code in re.findall(r"(?s)```python\n(.*?)```", page) if "AWS_CA_BUNDLE" in code)
    worker = "app.worker_main(['worker', '--concurrency', '1'])"
    program = f"from celery_app import app, report\n{advice}\nreport.delay('secured')\n{worker}"
    with WithTls(os.environ["FTQUEUE_BINARY"], tmp_path, replicas=1) as cluster:
        environment = cluster.aws_environment() | {"QUEUE": "secured", "PYTHONPATH": str(PROGRAMS)}
        with Program([sys.executable, "-c", program], **environment) as running:
            wait_for("the task", lambda: running.said("done") or running.process.poll() is not None)
            assert "secured" in running.said("done")
