"""The worker of examples/ruby, with Python as its sender and its parent."""

import os
import subprocess
from pathlib import Path

import ftqueue
import pytest
from ftqueue.testing import Cluster, redirect_apps
from processes import Program, wait_for

EXAMPLE = Path(__file__).parents[3] / "examples/ruby"
app = ftqueue.App(queue="python")


@app.task(queue="billing", keep_result=3600)
def invoice(job, order: int, seconds: float = 0) -> dict[str, str | None]: ...


@app.task(queue="billing", keep_result=3600)
def net(job, gross: int | str) -> int: ...


@app.task(queue="billing")
def unknown(job) -> None: ...


@app.task(keep_result=3600)
def total(job) -> list[int]:
    job.spawn("parts", net, [{"gross": 120 * count} for count in range(20)])
    return list(job.join())


@pytest.fixture(scope="module")
def cluster():
    with Cluster(3) as cluster, redirect_apps(cluster.client(timeout=30)):
        yield cluster


def start(cluster):
    return Program(["ruby", EXAMPLE / "billing.rb"], LEASE_SECONDS="9", **cluster.environment)


def test_it_is_short_and_passes_its_linter():
    assert sum(len((EXAMPLE / name).read_text().splitlines()) for name in ("worker.rb", "cluster.rb")) <= 150
    subprocess.run(["rubocop", "--cache", "false"], cwd=EXAMPLE, check=True)


def test_its_jobs_are_children_of_a_python_flow(cluster):
    with start(cluster):
        id = total.send()

        def has_ended():
            app.run(until_empty=True, queues=["python"])
            return total.status(id).state in ("done", "dead")

        wait_for("the parent", has_ended)
    assert total.result(id) == [100 * count for count in range(20)]


def test_a_ruby_sender_gets_the_result_or_why_there_is_none(cluster):
    def ask(arguments):
        command = ["ruby", EXAMPLE / "ask.rb", "net", arguments]
        ran = subprocess.run(command, env=os.environ | cluster.environment, capture_output=True, text=True, check=False)
        return ran.returncode, ran.stdout + ran.stderr

    with start(cluster):
        assert ask('{"gross": 120}') == (0, "100\n")
        code, output = ask("hello")
    assert code == 1
    assert output.endswith("is STATE_DEAD: Reject: the body is not a JSON object\n")


def test_a_failure_counts_and_an_unknown_task_does_not(cluster):
    with start(cluster) as worker:
        failing, stray = net.send(gross="x"), unknown.send()
        assert "NoMethodError" in wait_for("the failure", lambda: net.status(failing).error)
        assert wait_for("the release", lambda: unknown.status(stray).error) == "this worker has no task 'unknown'"
        worker.process.terminate()
        assert worker.ended() == 0
    assert app.client.get_item("billing", id=failing).attempts >= 1
    assert app.client.get_item("billing", id=stray).attempts == 0
    app.client.remove_items("billing", ids=[failing, stray])


def test_a_step_outlasts_its_lease_and_a_replica_and_runs_once_across_a_wait_and_a_kill(cluster):
    with start(cluster) as first, start(cluster) as second:
        id = invoice.send(order=7, seconds=12)
        wait_for("the step", lambda: first.said("numbering") + second.said("numbering"))
        cluster.kill(0)
        wait_for("the wait", lambda: invoice.status(id).state == "waiting")
    with start(cluster) as third:
        app.client.send_signal("billing", id, "approval", "Zoë")
        assert invoice.result(id) == {"number": "INV-7", "approved_by": "Zoë"}
    assert [order for it in (first, second, third) for order in it.said("numbering")] == ["7"]
