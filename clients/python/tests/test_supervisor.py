"""Jobs that crash, hang or block, under `python -m ftqueue`. The suite of all workers has the common cases."""

import contextlib
import json
import os
import re
import signal
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest
from support import TIMEOUT, counts, running, until
from test_worker_options import probe

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)
KILLED = "stopped at its time limit of 2 s, by killing its process"
LEFT = "stopped at its time limit of 2 s, but this still ran: "


class Site:
    def __init__(self, client, folder):
        self.client, self.folder = client, folder
        client.set_queue("default", max_attempts=2)
        self.touch("notes")
        self.touch("log")

    def worker(self, *flags):
        path = os.pathsep.join([str(Path(__file__).parent), os.environ.get("PYTHONPATH", "")])
        return running("-m", "ftqueue", "bad_app", *flags, cwd=self.folder, env=os.environ | {"PYTHONPATH": path})

    def send(self, task, times=1, group="", **arguments):
        item = ftqueue.NewItem(json.dumps(arguments), headers={"task": task}, group=group)
        return self.client.push("default", [item] * times)[0]

    def touch(self, name):
        (self.folder / name).touch()

    def noted(self, what):
        return [int(it) for it in re.findall(rf"^{what} (\d+)$", (self.folder / "notes").read_text(), re.MULTILINE)]

    def log(self):
        return (self.folder / "log").read_text()

    def left(self):
        return [(item.state, item.attempts, item.last_error) for item in self.client.list_items("default")]

    def settle(self):
        until(lambda: counts(self.client, "default")[:3] == (0, 0, 0))
        return self.left()


@pytest.fixture
def site(client, tmp_path):
    return Site(client, tmp_path)


def lives(pid):
    with contextlib.suppress(OSError):
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    return False


def test_a_job_that_holds_the_gil_past_its_time_limit_is_killed(site):
    site.send("neighbour", 3)
    with site.worker():
        until(lambda: len(site.noted("neighbour")) == 3)
        site.send("regex")
        until(lambda: counts(site.client, "default")[3])
        site.touch("go")
        assert site.settle() == [("dead", 2, KILLED)]
    assert site.noted("done") == [1, 1, 1]


@pytest.mark.parametrize(
    ("task", "left"),
    [("thread", "thread"), ("to_thread", "thread"), ("own_process", "process"), ("async_command", "process")]
    + [("own_pool", "thread"), ("pool_map", "thread")],
)
def test_what_a_stopped_job_leaves_running_ends_with_its_child_before_the_retry(site, task, left):
    site.touch("hasty")
    site.send(task)
    with site.worker("--concurrency", "1"):
        # An attempt that overlapped the one before would have failed on the lock.
        [(state, attempts, error)] = site.settle()
        assert (state, attempts) == ("dead", 2) and error.startswith(LEFT + left)
        assert not any(map(lives, site.noted("import")[:2]))


@pytest.mark.parametrize("task", ["to_thread", "own_process", "async_command"])
def test_a_worker_begins_no_retry_beside_work_that_the_earlier_attempt_has_left(site, task):
    site.touch("hasty")
    site.send("single")
    stuck = site.send(task)
    with site.worker():
        first = until(lambda: site.client.get_item("default", id=stuck).lease)
        until(lambda: (it := site.client.get_item("default", id=stuck)).lease > first + 2 or it.state == "dead")
        assert site.log().count("attempt 2") == 0
        site.touch("go")
        [(_, attempts, error)] = site.settle()
    assert attempts == 2 and error.startswith(LEFT)
    assert site.noted("done") == [1]


@pytest.mark.parametrize("flags", [(), ("--processes", "0")])
@pytest.mark.parametrize("task", ["command", "piped_command", "stubborn_command"])
def test_a_time_limit_ends_the_command_that_a_job_runs_and_costs_no_child(site, task, flags):
    site.send("neighbour")
    site.send(task)
    with site.worker(*flags):
        until(lambda: counts(site.client, "default")[3])
        site.touch("go")
        [(_, attempts, error)] = site.settle()
    assert (attempts, error, site.noted("neighbour")) == (2, "stopped at its time limit of 2 s", [1])
    # SIGKILL comes late, so a busy machine can see the job as stuck for a moment.
    assert len(site.noted("import")) == 1 or task == "stubborn_command"
    assert re.search(r"is stopped, so this ends too: .*process \d+ \('sleep'\)", site.log())


@pytest.mark.parametrize("flags", [(), ("--processes", "0")])
def test_a_stop_ends_no_subprocess_that_a_thread_of_the_job_has_started_for_another(site, flags):
    site.touch("hasty")
    starter = site.send("start_converter")
    with site.worker(*flags):
        until(lambda: site.noted("bad"))
        site.send("convert")
        [process] = until(lambda: site.noted("converter"))
        site.client.change_items("default", "cancel", [starter])
        # The stop is over once its retry begins, or its child is retired.
        until(lambda: site.client.change_items("default", "retry", [starter]))
        until(lambda: len(site.noted("bad")) == 2 or "retiring process" in site.log() or site.noted("exit"))
        assert lives(process)
        site.touch("go")
        assert until(lambda: site.noted("exit")) == [0]


@pytest.mark.parametrize(("task", "where"), [("slow_import", "an import"), ("bare_acquire", "`acquire()`")])
def test_a_stop_that_can_harm_later_jobs_replaces_the_child(site, task, where):
    site.send(task)
    with site.worker():
        site.settle()
        assert f"was stopped in {where}" in site.log()
        until(lambda: len(site.noted("import")) == 2)


@pytest.mark.parametrize("is_weak", [False, True])
def test_a_cancel_spares_a_process_pool_that_the_job_has_cached(site, is_weak):
    maker = site.send("in_cached_pool", is_weak=is_weak)
    with site.worker():
        until(lambda: site.noted("neighbour"))
        site.send("in_cached_pool", is_weak=is_weak)
        until(lambda: len(site.noted("neighbour")) == 2)
        site.client.change_items("default", "cancel", [maker])
        until(lambda: "does not stop" in site.log() or "this ends too" in site.log())
        site.touch("go")
        assert site.settle() == [("dead", 1, "cancelled")]
    assert site.noted("neighbour") == [1, 1]


@pytest.mark.parametrize("task", ["fork", "async_fork"])
def test_a_process_that_a_job_has_forked_ends_when_it_leaves_the_function(site, task):
    for code in (None, 0, 7, "why"):
        site.send(task, group="in turn", code=code)
    with site.worker():
        assert site.settle() == []
    assert site.noted("exit") == [0, 0, 7, 1]


def test_no_attempt_overlaps_the_thread_that_a_failed_one_has_left(site):
    site.send("own_timeout")
    with site.worker():
        [(_, attempts, error)] = site.settle()
    assert attempts == 2 and error.startswith("TimeoutError")


def test_a_stuck_job_that_keeps_a_core_busy_restarts_no_neighbour_and_takes_no_second_core(site):
    site.touch("hasty")
    site.send("neighbour")
    stuck = site.send("burn")
    with site.worker():
        lease = until(lambda: site.client.get_item("default", id=stuck).lease)
        until(lambda: site.client.get_item("default", id=stuck).lease > lease + 2 or len(site.noted("bad")) > 1)
        [first] = site.noted("bad")
        site.touch("go")
        until(lambda: len(site.noted("bad")) == 2)
        assert not lives(first)
    assert (site.noted("neighbour"), site.noted("done")) == ([1], [1])


def test_a_worker_whose_new_child_hangs_is_not_ready(site):
    with site.worker("--health", "127.0.0.1:0"):
        port = int(until(lambda: re.search(r"127.0.0.1:(\d+)", site.log()))[1])
        until(lambda: probe(port, "/readyz")[0] == 200)
        site.touch("hang")
        os.kill(site.noted("import")[0], signal.SIGKILL)
        until(lambda: probe(port, "/readyz") == (503, "no process can take a job"))
        site.touch("go")
        until(lambda: probe(port, "/readyz")[0] == 200)


def test_a_job_that_obeys_its_time_limit_costs_no_process(site):
    site.send("tidy")
    with site.worker():
        assert site.settle() == [("dead", 2, "stopped at its time limit of 0.5 s")]
    assert len(site.noted("import")) == 1


@pytest.mark.parametrize(
    ("task", "seconds", "flags"),
    [("block_stubbornly", 40, []), ("block", 2.5, []), ("block", 2.5, ["--processes", "0"])],
)
def test_a_job_that_blocks_the_event_loop_fails_and_its_neighbours_do_not(site, task, seconds, flags):
    site.send("nap", 3)
    site.send(task, seconds=seconds)
    site.send("nap", 3)
    with site.worker(*flags):
        [(state, attempts, error)] = site.settle()
    assert (state, attempts, site.noted("done")) == ("dead", 2, [1] * 6)
    assert error.startswith("stopped at its time limit of 2 s")


def test_a_frozen_job_fails_the_probe_keeps_no_other_job_and_can_be_cancelled(site):
    with site.worker("--health", "127.0.0.1:0"):
        # The supervisor logs through the child, so this must come before the job freezes that.
        port = int(until(lambda: re.search(r"127.0.0.1:(\d+)", site.log()))[1])
        frozen = site.send("unlimited_regex")
        [pid] = until(lambda: site.noted("bad"))
        other = site.send("pid")
        until(lambda: probe(port, "/livez")[0] == 503)
        [item] = site.client.receive("default", wait=TIMEOUT)
        assert (item.id, item.attempts) == (other, 1)
        site.client.release([item], untried=True)
        site.client.change_items("default", "cancel", [frozen])
        assert site.settle() == [("dead", 1, "cancelled")]
        # The cancel has made the job dead at once. The worker learns of that later, and then kills the process.
        until(lambda: not lives(pid) and probe(port, "/livez")[0] == 200)
    assert len(site.noted("pid")) == 1


def deliver(worker, number):
    """The system would merge signals that are pending together."""
    worker.send_signal(number)
    until(lambda: re.search(r"ShdPnd:\s0+\n", Path(f"/proc/{worker.pid}/status").read_text()))


@pytest.mark.parametrize("processes", ["0", "1"])
def test_a_signal_that_a_wrapper_repeats_does_not_force_the_stop(site, processes):
    site.send("neighbour")
    with site.worker("--processes", processes) as worker:
        until(lambda: site.noted("neighbour"))
        deliver(worker, signal.SIGINT)
        deliver(worker, signal.SIGINT)
        until(lambda: "waiting for 1 jobs" in site.log() or worker.poll() is not None)
        site.touch("go")
        assert worker.wait(TIMEOUT) == 0
    assert (site.noted("done"), site.left()) == ([1], [])


@pytest.mark.parametrize(("signals", "code"), [(2, 0), (3, -signal.SIGTERM)])
def test_signals_stop_a_frozen_job_at_no_cost(site, signals, code):
    site.send("unlimited_regex")
    with site.worker() as worker:
        [pid] = until(lambda: site.noted("bad"))
        deliver(worker, signal.SIGTERM)
        # Signals within 1 s count as one.
        time.sleep(2)
        deliver(worker, signal.SIGTERM)
        if signals == 3:
            until(lambda: worker.terminate() or not lives(pid))
        assert worker.wait(TIMEOUT) == code
    assert not lives(pid)
    assert site.left() == [("ready", 0, "stopped, because its worker had to end")]


def test_nothing_outlives_a_killed_supervisor(site):
    site.send("family")
    with site.worker() as worker:
        until(lambda: site.noted("bad"))
        assert list(map(lives, site.noted("pid"))) == [True] * 3
        worker.kill()
        until(lambda: not any(map(lives, site.noted("pid"))))


def test_a_crash_names_its_signal_in_the_error_and_in_the_log_of_the_application(site):
    site.send("crash")
    with site.worker():
        error = "its process was killed by signal 11 (SIGSEGV)"
        assert site.settle() == [("dead", 2, error)]
        line = f"ERROR|task 'crash', job 1 of queue 'default', attempt 2 failed: {error}; no attempt follows"
        until(lambda: line in site.log())


@pytest.mark.parametrize("start", ["", "import os; del os.memfd_create"], ids=["board", "messages"])
def test_a_crash_costs_the_jobs_that_have_not_begun_nothing(site, monkeypatch, start):
    (site.folder / "sitecustomize.py").write_text(start)
    monkeypatch.setenv("PYTHONPATH", str(site.folder), prepend=os.pathsep)
    site.client.set_queue("default", max_attempts=1)
    # These leave their times on the board.
    site.send("pid", 8)
    with site.worker():
        assert site.settle() == []
        tasks = ["async_crash", "nap", "nap"]
        site.client.push("default", [ftqueue.NewItem("{}", headers={"task": task}) for task in tasks])
        assert site.settle() == [("dead", 1, "its process was killed by signal 11 (SIGSEGV)")]
    assert site.noted("done") == [1, 1]


def test_an_app_that_runs_during_its_import_is_supervised_too(site):
    site.touch("unguarded")
    site.send("crash")
    site.send("pid")
    with site.worker() as worker:
        assert site.settle() == [("dead", 2, "its process was killed by signal 11 (SIGSEGV)")]
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    assert "during the import" in site.log()


def test_the_jobs_of_a_child_that_dies_once_run_together_again(site):
    site.send("neighbour", 100)
    with site.worker("--concurrency", "100"):
        until(lambda: len(site.noted("neighbour")) == 100)
        os.kill(site.noted("import")[0], signal.SIGKILL)
        until(lambda: site.noted("neighbour") == [1] * 200)


def test_a_neighbour_with_a_single_attempt_does_not_run_again(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("neighbour")
    with site.worker():
        until(lambda: site.noted("neighbour"))
        site.send("crash")
        assert site.settle() == [("dead", 1, "interrupted: its process was killed by signal 11 (SIGSEGV)")] * 2
    assert site.noted("neighbour") == [1]


def test_other_jobs_go_on_beside_a_suspect_and_the_further_process_ends(site):
    site.send("pid", file="go")
    with site.worker():
        os.kill(until(lambda: site.noted("pid"))[0], signal.SIGKILL)
        until(lambda: len(site.noted("pid")) == 2)
        site.send("pid", 20)
        until(lambda: len(site.noted("pid")) == 22)
        _, suspect, *others = site.noted("pid")
        assert suspect not in others
        site.touch("go")
        assert site.settle() == []
        until(lambda: sum(map(lives, site.noted("import"))) == 1)


def test_a_suspect_runs_even_if_the_application_cannot_be_loaded_twice(site):
    site.touch("port")
    site.send("neighbour")
    site.send("pid")
    first, second = site.client.receive("default", max_items=2)
    site.client.release([first], untried=True)
    site.client.release([second], untried=True, error="crashed; it runs alone next time")
    with site.worker():
        until(lambda: "cannot load the application" in site.log())
        assert site.noted("pid") == []
        site.touch("go")
        assert site.settle() == []


def test_a_worker_that_cannot_replace_its_child_gives_its_jobs_back_and_fails(site):
    site.send("neighbour", 2)
    with site.worker() as worker:
        until(lambda: len(site.noted("neighbour")) == 2)
        site.touch("broken")
        os.kill(site.noted("import")[0], signal.SIGKILL)
        assert worker.wait(TIMEOUT) == 1
    assert [left[:2] for left in site.left()] == [("ready", 0)] * 2


@pytest.mark.parametrize(("flag", "leak"), [("--recycle-jobs=3", 0), ("--recycle-memory=300MiB", 100)])
def test_children_are_recycled(site, flag, leak):
    site.send("pid", 9, leak=leak)
    with site.worker(flag, "--concurrency", "1", "--until-empty") as worker:
        assert worker.wait(TIMEOUT) == 0
    pids = site.noted("pid")
    assert ([pids.count(pid) for pid in set(pids)], site.left()) == ([3, 3, 3], [])


def test_long_jobs_in_recycled_children_hold_up_no_other(site):
    site.send("neighbour", 7)
    site.send("pid", 5)
    with site.worker("--recycle-jobs=2"):
        until(lambda: len(site.noted("pid")) == 5)
        site.touch("go")
        assert (site.settle(), site.noted("neighbour")) == ([], [1] * 7)


def test_each_child_has_its_slots_hooks_and_signals_and_finishes_when_all_are_signalled(site):
    site.send("pid", 4, file="go")
    with site.worker("--processes", "2", "--concurrency", "2") as worker:
        until(lambda: len(site.noted("pid")) == 4)
        children = sorted(site.noted("import"))
        assert sorted(site.noted("pid")) == sorted(site.noted("hook")) == sorted(2 * children)
        assert sorted(site.noted("wrapped")) == children
        worker.send_signal(signal.SIGUSR1)
        until(lambda: sorted(site.noted("signal")) == children)
        for pid in [worker.pid, *children]:
            os.kill(pid, signal.SIGTERM)
        until(lambda: "waiting for 4 jobs" in site.log())
        site.touch("go")
        assert worker.wait(TIMEOUT) == 0
    assert (site.left(), len(site.noted("pid"))) == ([], 4)


def test_long_results_and_options_of_any_class_reach_a_parent_that_imports_nothing(site):
    text = "x" * 900_000
    site.send("stage", 8, text=text)
    with site.worker("--until-empty") as worker:
        assert worker.wait(TIMEOUT) == 0
    assert worker.pid not in site.noted("import")
    assert ftqueue.App().task(lambda job: None, name="stage", keep_result=60).result(8) == text
    item = site.client.get_item("later", id=8)
    assert (item.priority, item.headers["later"], item.due_time) == (1, "later", datetime(2020, 1, 1, tzinfo=UTC))


def test_sentry_gets_each_failure_once_and_also_a_crash(site):
    site.touch("sentry")
    site.client.set_queue("default", max_attempts=1)
    site.send("crash")
    site.send("pid", leak="a text")
    with site.worker("--concurrency", "1", "--until-empty") as worker:
        assert worker.wait(TIMEOUT) == 0
    events = (site.folder / "sentry").read_text().splitlines()
    assert [sum(word in event for event in events) for word in ("SIGSEGV", "TypeError")] == [1, 1]


def test_a_job_that_returns_beside_a_blocked_event_loop_is_acked(site):
    site.send("single")
    site.send("with_follow_up")
    with site.worker():
        until(lambda: len(site.noted("neighbour")) == 2)
        blocker = site.send("block_until_killed")
        until(lambda: site.noted("bad"))
        site.touch("go")
        until(lambda: [item.id for item in site.client.list_items("default")] == [blocker])
    assert (site.noted("done"), counts(site.client, "later")[0]) == ([1, 1], 1)
