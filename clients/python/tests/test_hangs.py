"""Jobs that wait for a silent peer, never stop, or block: their neighbours go on, and the worker works or says why not."""

import contextlib
import re
import socket
import sqlite3
import time

import pytest
from support import TIMEOUT, counts, until
from test_supervisor import Site, lives
from test_worker_options import probe

pytestmark = pytest.mark.ftqueue(replicas=1)
ALONE = ("--processes", "0")
HEALTH = ("--health", "127.0.0.1:0")


@pytest.fixture
def site(client, tmp_path):
    (tmp_path / "hasty").touch()
    return Site(client, tmp_path)


@pytest.fixture
def peer():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(TIMEOUT)
        yield server


def ask(site, path):
    return probe(int(until(lambda: re.search(r"http://127.0.0.1:(\d+)", site.log()))[1]), path)


def let_time_pass(site):
    """Lasts for 3 s of the worker's work, which is beyond a `--kill-after` of 1."""
    before = len(site.noted("done"))
    site.send("nap", 8, group="in turn")
    until(lambda: len(site.noted("done")) >= before + 8)


@pytest.mark.parametrize("flags", [(), ALONE])
@pytest.mark.parametrize("task", ["get", "get_in_pool", "get_on_loop"])
def test_a_time_limit_holds_on_a_connection_that_jobs_share(site, peer, task, flags):
    """The peer answers the first request. The second would wait for the client's own timeout of 80 s."""
    site.client.set_queue("default", max_attempts=1)
    site.send("single")
    site.send(task, port=peer.getsockname()[1])
    with site.worker(*flags), peer.accept()[0] as accepted:
        accepted.settimeout(TIMEOUT)
        accepted.recv(1000)
        accepted.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
        until(lambda: site.noted("body"))
        stuck = site.send(task, port=peer.getsockname()[1])
        accepted.recv(1000)
        asked = time.monotonic()
        until(lambda: site.client.get_item("default", id=stuck).state == "dead")
        assert time.monotonic() < asked + 10
        site.touch("go")
        [(_, _, error)] = site.settle()
    where = "" if task == "get_on_loop" else r", but this still ran: thread .* called from \S+bad_app.py:\d+ in get"
    assert re.fullmatch(f"stopped at its time limit of 1 s{where}", error)
    assert (site.noted("neighbour"), site.noted("done"), site.noted("body")) == ([1], [1], [2])


@pytest.mark.parametrize("flags", [(), ALONE])
def test_a_time_limit_interrupts_a_command_that_blocks_the_event_loop(site, flags):
    site.send("single")
    site.send("command_on_loop")
    with site.worker(*flags):
        until(lambda: counts(site.client, "default")[3])
        site.touch("go")
        assert site.settle() == [("dead", 2, "stopped at its time limit of 2 s")]
    assert len(site.noted("import")) == 1


def test_a_stop_leaves_a_shared_connection_open_for_other_jobs(site, peer):
    site.client.set_queue("default", max_attempts=1)
    cancelled = site.send("read_shared", port=peer.getsockname()[1])
    with site.worker(), peer.accept()[0] as accepted:
        until(lambda: site.noted("reading"))
        site.send("read_shared", port=peer.getsockname()[1])
        until(lambda: len(site.noted("reading")) == 2)
        site.client.change_items("default", "cancel", [cancelled])
        until(lambda: "retiring process" in site.log())
        accepted.sendall(b"xx")
        assert site.settle() == [("dead", 1, "cancelled")]
    assert site.noted("read") == [1]


@pytest.mark.parametrize(
    ("task", "flags"),
    [("book", ()), ("book", ALONE), ("book", ("--concurrency", "1")), ("book_on_loop", ALONE)],
)
def test_no_later_job_commits_the_half_transaction_of_a_stopped_one(site, peer, task, flags):
    site.client.set_queue("default", max_attempts=1)
    (site.folder / "hasty").unlink()
    with contextlib.closing(sqlite3.connect(site.folder / "ledger")) as ledger:
        ledger.execute("create table entries (entry)")
        hangs = {"file": "never"} if task == "book" else {"port": peer.getsockname()[1]}
        site.send(f"{task}_briefly", group="in turn", entry="half", **hangs)
        site.send(task, group="in turn", entry="whole")
        with site.worker(*flags):
            assert len(site.settle()) == 1
        assert ledger.execute("select * from entries").fetchall() == [("whole",)]
    # With one slot, the job has run on the thread of a start hook.
    assert len(site.noted("import")) == (2 if "--concurrency" in flags else 1)


def test_a_helper_that_a_stopped_job_has_started_serves_its_neighbours_and_holds_up_no_group(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("single_browse", file="go")
    site.send("browse", group="ordered", file="never")
    site.send("pid", group="ordered")
    with site.worker():
        until(lambda: site.noted("pid") and "retiring process" in site.log())
        [helper] = site.noted("browser")
        site.touch("go")
        [(_, _, error)] = site.settle()
        assert error == f"stopped at its time limit of 1 s, but this still ran: process {helper} ('sleep')"
        until(lambda: not lives(helper))


@pytest.mark.parametrize("group", ["", "ordered"])
def test_a_kill_that_can_wait_spares_long_neighbours_and_the_probes_name_the_stuck_job(site, group):
    site.client.set_queue("default", max_attempts=2, max_retry_delay=1)
    site.send("neighbour")
    site.send("wait_once", group=group)
    with site.worker("--kill-after", "1", *HEALTH):
        until(lambda: "retiring process" in site.log() or "killing" in site.log())
        let_time_pass(site)
        assert "killing" not in site.log()
        [pid] = site.noted("bad")
        line = f"task 'wait_once', job 2 of queue 'default', attempt 1 does not stop in process {pid}"
        assert ask(site, "/livez") == (200, f"ok\n{line}")
        # No child counts as able to take a job while it is late by a second.
        until(lambda: ask(site, "/readyz") == (200, f"ok\n{line}"))
        site.touch("go")
        until(lambda: not lives(pid))
    assert (site.noted("neighbour"), site.noted("done")) == ([1], [1] * 9)


def test_a_kill_frees_neighbours_that_wait_for_the_lock_of_a_stuck_job(site):
    site.send("take_lock")
    site.send("lock_and_wait")
    with site.worker("--kill-after", "1"):
        until(lambda: "retiring process" in site.log())
        site.touch("go")
        until(lambda: "all other jobs there wait for a lock" in site.log() and len(site.noted("neighbour")) == 2)


@pytest.mark.parametrize("task", ["single_lock", "single_lock_in_pool"])
def test_a_kill_does_not_wait_for_a_single_attempt_that_waits_for_the_lock_of_a_stuck_job(site, task):
    site.send(task)
    site.send("lock_and_wait")
    with site.worker("--kill-after", "1"):
        until(lambda: "retiring process" in site.log())
        site.touch("go")
        until(lambda: re.search("killing process .* all other jobs there wait for a lock", site.log()))


def test_the_log_names_the_slots_of_all_processes(site):
    # No second child can load the app, so its slots are missing at the start.
    site.touch("port")
    with site.worker("--processes", "2", "--concurrency", "3"):
        assert until(lambda: re.search(r"runs up to (\d+) jobs", site.log()))[1] == "6"


def test_retired_children_stay_bounded_beside_jobs_with_a_single_attempt(site):
    site.client.set_queue("default", max_attempts=1)
    with site.worker("--max-retired", "1", "--kill-after", "1"):
        for number in (1, 2, 3):
            site.send("neighbour")
            site.send("wait", group=str(number))
            until(lambda number=number: site.log().count("does not stop") == number)
            let_time_pass(site)
        assert list(map(lives, site.noted("import"))) == [True] * 2
        site.touch("go")
        assert [error for _, _, error in site.settle() if "time limit" not in error] == []


def test_the_oldest_retired_child_is_killed_once_the_worker_needs_the_slots(site):
    with site.worker("--max-retired", "1", "--kill-after", "1", "--concurrency", "4"):
        site.send("neighbour")
        site.send("wait_once")
        until(lambda: "retiring process" in site.log())
        site.send("single")
        site.send("wait_once", 2)
        until(lambda: "the worker needs the slots" in site.log())
        first, second = site.noted("import")[:2]
        until(lambda: not lives(first))
        assert lives(second)


def test_another_child_takes_over_from_one_that_a_job_without_a_time_limit_blocks(site):
    site.send("async_neighbour")
    with site.worker("--concurrency", "2", *HEALTH):
        until(lambda: site.noted("neighbour"))
        site.send("block_until_killed")
        [blocked] = until(lambda: site.noted("bad"))
        site.send("pid", 3)
        until(lambda: len(site.noted("pid")) == 3)
        _, text = until(lambda: (seen := ask(site, "/livez"))[0] == 200 and seen)
        assert re.search(rf"process {blocked} has been blocked .*'block_until_killed'", text)
        line = r"'block_until_killed', .* has blocked the event loop for \d+ s at \S+bad_app.py"
        line += ".* Make blocking calls in a plain function"
        until(lambda: re.search(line, site.log()))
        site.touch("never")
        site.touch("go")
        assert site.settle() == []
        until(lambda: sum(map(lives, site.noted("import"))) == 1)
    assert (site.noted("neighbour"), site.noted("bad")) == ([1], [blocked])


def test_a_long_block_frees_its_neighbours_by_a_kill_and_then_holds_only_its_own_child(site):
    site.send("async_neighbour")
    with site.worker("--kill-after", "1"):
        until(lambda: site.noted("neighbour"))
        site.send("block_until_killed")
        until(lambda: site.noted("neighbour") == [1, 1] and len(site.noted("bad")) == 2)
        site.touch("go")
        until(lambda: site.noted("done"))
        # It must not keep other suspects from their turns either.
        site.send("crash")
        until(lambda: counts(site.client, "default")[3])
        assert lives(site.noted("bad")[1])


@pytest.mark.parametrize("task", ["wait", "to_thread"])
def test_a_worker_without_a_supervisor_ends_once_its_only_slot_is_stuck(site, task, capfd):
    site.send(task)
    with site.worker(*ALONE, "--concurrency", "1") as worker:
        assert worker.wait(TIMEOUT) == 1
    assert re.search(rf"error: too many jobs do not stop.*'{task}'.*bad_app.py:\d+", capfd.readouterr().err)
    assert [attempts for _, attempts, _ in site.left()] == [1]


def test_a_worker_without_a_supervisor_retires_after_its_healthy_job_and_ends_what_is_left(site):
    """With two slots, it carries four stuck jobs."""
    site.client.set_queue("default", max_attempts=1)
    site.send("single")
    site.send("wait_once", 4)
    site.send("wait_for_process")
    with site.worker(*ALONE, "--concurrency", "2", *HEALTH) as worker:
        until(lambda: counts(site.client, "default")[3] == 5)
        late = site.send("pid")
        assert (ask(site, "/readyz")[0], ask(site, "/livez")[0]) == (503, 200)
        site.touch("go")
        assert worker.wait(TIMEOUT) == 1
    [process] = site.noted("process")
    until(lambda: not lives(process))
    assert (site.noted("done"), site.client.get_item("default", id=late).attempts) == ([1], 0)


def test_the_attempts_of_one_stuck_job_end_no_worker_without_a_supervisor(site):
    site.client.set_queue("default", max_attempts=6, max_retry_delay=1)
    site.send("wait")
    with site.worker(*ALONE, "--concurrency", "2"):
        assert [attempts for _, attempts, _ in site.settle()] == [6]
        site.send("neighbour", 2)
        until(lambda: len(site.noted("neighbour")) == 2)


def test_stuck_calls_leave_the_pool_of_to_thread_to_other_jobs(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("fill_pool")
    with site.worker(*ALONE):
        site.settle()
        site.send("async_neighbour")
        until(lambda: site.noted("neighbour"))


def test_a_worker_without_a_supervisor_ends_if_a_job_blocks_it_long_past_its_time_limit(site):
    site.send("nap")
    site.send("block_stubbornly", seconds=600)
    began = time.monotonic()
    with site.worker(*ALONE) as worker:
        assert worker.wait(TIMEOUT) == 1
    assert time.monotonic() > began + 15
    assert re.search(
        r"the worker ends: task 'block_stubbornly', .* after its time limit at \S+bad_app.py:\d+", site.log()
    )


@pytest.mark.parametrize("flags", [(), ALONE])
def test_the_log_names_jobs_without_a_time_limit_that_wait_in_all_slots(site, peer, flags):
    site.send("read_shared", 2, port=peer.getsockname()[1])
    with site.worker(*flags, "--concurrency", "2"):
        line = until(lambda: re.search("jobs without a time_limit have waited in all 2 slots.*", site.log()))[0]
    assert len(re.findall(r"task 'read_shared', job \d .*? at \S+bad_app.py:\d+", line)) == 2
