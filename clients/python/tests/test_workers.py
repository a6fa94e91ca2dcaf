"""Workers as processes: their leases and their signals."""

import functools
import os
import signal
import subprocess
import time
from pathlib import Path

import pytest
import slow_app
from support import ROOT, TIMEOUT, counts, running, until

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture(params=["1", "0"], ids=["supervised", "in one process"])
def worker(request):
    return functools.partial(start, "--processes", request.param)


def start(*flags, **options):
    return running("-m", "ftqueue", "slow_app", *flags, cwd=Path(__file__).parent, **options)


def renewer_of(process):
    listed = subprocess.run(["ps", "-o", "pid=", "--ppid", str(process.pid)], capture_output=True, check=True)
    return int(listed.stdout)


@pytest.mark.parametrize("task", [slow_app.hold_the_gil, slow_app.block_the_loop], ids=lambda task: task.name)
def test_a_job_that_stops_its_process_keeps_its_lease(worker, client, task):
    task.send(5)
    with worker("--lease", "2", "--concurrency", "1", "--until-empty") as process:
        assert process.stdout.readline() == "started\n"
        assert client.receive("default", wait=4.5) == []
        assert (process.wait(TIMEOUT), process.stdout.read()) == (0, "")
    assert counts(client, "default") == (0, 0, 0, 0)


def test_a_renewer_that_dies_is_replaced(client, tmp_path):
    slow_app.wait_for.send(str(tmp_path / "never"))
    # The lease leaves a busy machine time to start the new process.
    with start("--processes", "0", "--lease", "30", "--concurrency", "1") as process:
        process.stdout.readline()
        os.kill(renewer_of(process), signal.SIGKILL)
        end = client.list_items("default")[0].time_left + time.monotonic()
        until(lambda: time.monotonic() + client.list_items("default")[0].time_left > end + 5)
        assert [(item.state, item.attempts) for item in client.list_items("default")] == [("leased", 1)]


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=lambda number: number.name)
def test_the_item_of_a_dead_or_stopped_worker_goes_to_another(worker, client, tmp_path, number):
    slow_app.wait_for.send(str(tmp_path / "never"))
    with worker("--lease", "1", "--concurrency", "1") as process:
        process.stdout.readline()
        process.send_signal(number)
        assert [item.last_error for item in client.receive("default", wait=TIMEOUT)] == ["lease ended"]


def test_a_signal_to_the_whole_group_lets_jobs_finish(worker, client, tmp_path):
    slow_app.wait_for.send(str(tmp_path / "go"))
    with worker("--lease", "2", stderr=subprocess.PIPE, start_new_session=True) as process:
        process.stdout.readline()
        os.killpg(process.pid, signal.SIGTERM)
        assert any("waiting for 1 jobs" in line for line in process.stderr)
        assert client.receive("default", wait=4) == []
        slow_app.wait_for.send(str(tmp_path / "go"))
        (tmp_path / "go").touch()
        assert process.wait(TIMEOUT) == 0
    assert [(item.id, item.attempts) for item in client.list_items("default")] == [(2, 0)]


@pytest.mark.parametrize(("task", "arguments"), [("convert", [False]), ("convert", [True]), ("resize", [])])
@pytest.mark.parametrize(("processes", "number"), [(0, signal.SIGINT), (0, signal.SIGTERM), (1, signal.SIGTERM)])
def test_a_signal_that_also_ends_the_subprocess_of_a_job_costs_no_attempt(client, task, arguments, processes, number):
    getattr(slow_app, task).send(*arguments)
    with start("--processes", str(processes), start_new_session=True) as process:
        # A supervisor's child has a group of its own.
        for group in {process.pid, int(process.stdout.readline())}:
            os.killpg(group, number)
        assert process.wait(TIMEOUT) == 0
    [job] = client.list_items("default")
    assert (job.state, job.attempts) == ("ready", 0) and "after a signal" in job.last_error


def test_a_job_without_a_subprocess_fails_as_usual_in_a_shutdown(client):
    slow_app.reject_at_shutdown.send()
    with start("--processes", "0") as process:
        assert process.wait(TIMEOUT) == 0
    assert counts(client, "default") == (0, 0, 0, 1)


def test_a_second_signal_stops_the_jobs(worker, client, tmp_path):
    slow_app.wait_for.send(str(tmp_path / "never"))
    with worker(stderr=subprocess.PIPE) as process:
        process.stdout.readline()
        process.send_signal(signal.SIGINT)
        assert any("waiting for 1 jobs" in line for line in process.stderr)
        # Signals within 1 s count as one.
        time.sleep(1)
        process.send_signal(signal.SIGINT)
        assert process.wait(TIMEOUT) == 0
    assert client.list_items("default")[0].last_error == "stopped, because its worker had to end"


def test_a_job_that_ends_during_an_outage_is_acked_after_it(worker, cluster, client, tmp_path):
    slow_app.wait_for.send(str(tmp_path / "go"))
    with worker() as process:
        process.stdout.readline()
        cluster.kill(0)
        (tmp_path / "go").touch()
        process.terminate()
        cluster.start(0)
        assert (process.wait(TIMEOUT), process.stdout.read()) == (0, "")
    assert counts(client, "default") == (0, 0, 0, 0)


def test_the_example_worker_renews(cluster, client):
    client.set_queue("mail", lease=2)
    # The worker prints the body, and blocks until the test reads the pipe.
    client.send("mail", "x" * 500_000)
    with running(ROOT / "examples/python/worker.py", "mail", *cluster.endpoints) as process:
        until(lambda: counts(client, "mail")[1])
        assert client.receive("mail", wait=4) == []
        assert len(process.stdout.readline()) == 500_001
        until(lambda: counts(client, "mail") == (0, 0, 0, 0))
