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


@pytest.mark.parametrize(
    ("task", "flags"),
    [(task, ()) for task in ("fetch", "fetch_in_pool", "fetch_on_loop", "fetch_twice")]
    + [("fetch", ALONE), ("fetch_on_loop", ALONE)],
)
def test_a_stop_ends_the_connection_for_which_a_job_waits(site, peer, task, flags):
    site.client.set_queue("default", max_attempts=1)
    if flags == ALONE:
        # Such a worker gives the job back at the end of its grace period, so that must have its real length.
        (site.folder / "hasty").unlink()
    site.send("single")
    with site.worker(*flags):
        until(lambda: site.noted("neighbour"))
        site.send(task, port=(port := peer.getsockname()[1]))
        for _ in range(2 if task == "fetch_twice" else 1):
            with peer.accept()[0] as accepted:
                accepted.settimeout(TIMEOUT)
                accepted.sendall(b"HTTP/1.0 200 OK\r\n\r\na part")
                while accepted.recv(1000):
                    pass
        until(lambda: counts(site.client, "default")[3])
        site.touch("go")
        [(_, _, error)] = site.settle()
    assert re.match(
        rf"stopped at its time limit of 0.5 s, while it waited for 127.0.0.1 port {port} at .*bad_app", error
    )
    assert (site.noted("neighbour"), site.noted("done"), site.noted("body")) == ([1], [1], [])


def test_later_jobs_do_not_get_a_cached_connection_that_a_stop_has_ended(site, peer):
    site.client.set_queue("default", max_attempts=1)
    # With the usual 5 s, the job ends before it counts as stuck.
    (site.folder / "hasty").unlink()
    site.send("neighbour")
    site.send("read_shared_briefly", port=peer.getsockname()[1])
    with site.worker(), peer.accept()[0]:
        until(lambda: re.search("replacing process .*: a stop has ended a connection", site.log()))
        site.send("read_shared", port=peer.getsockname()[1])
        with peer.accept()[0] as second:
            second.sendall(b"x")
            assert until(lambda: site.noted("read")) == [1]


@pytest.mark.parametrize(("in_c", "flags"), [(True, ()), (True, ALONE), (False, ALONE)])
def test_a_stop_leaves_open_the_connection_of_a_driver_in_c_or_of_an_earlier_job(site, peer, in_c, flags):
    site.client.set_queue("default", max_attempts=1)
    arguments = {"port": peer.getsockname()[1], "in_c": in_c}
    site.send("neighbour")
    earlier = [] if in_c else [site.send("query", group="in turn", **arguments)]
    cancelled = site.send("query", group="in turn", **arguments)
    with site.worker(*flags), peer.accept()[0] as accepted:
        accepted.sendall(b"x" * len(earlier))
        until(lambda: len(site.noted("reading")) > len(earlier))
        site.client.change_items("default", "cancel", [cancelled])
        until(lambda: "does not stop" in site.log() or "connection ends" in site.log())
        let_time_pass(site)
        assert "connection ends" not in site.log()
        accepted.sendall(b"xx")
        if flags == ALONE:
            site.send("query", **arguments)
            until(lambda: site.noted("read") == [1] * (len(earlier) + 1))


@pytest.mark.parametrize(
    ("task", "flags"),
    [("book", ()), ("book", ALONE), ("book", ("--concurrency", "1")), ("book_in_pool", ALONE), ("book_on_loop", ALONE)],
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


def test_a_helper_that_is_spared_holds_up_neither_the_stopped_job_nor_its_group(site):
    site.client.set_queue("default", max_attempts=1)
    (site.folder / "hasty").unlink()
    site.send("single_browse", file="go")
    site.send("browse", group="ordered", file="never")
    site.send("pid", group="ordered")
    with site.worker():
        until(lambda: site.noted("pid") or "does not stop" in site.log())
        assert "does not stop" not in site.log()
        [helper] = site.noted("browser")
        site.touch("go")
        assert site.settle() == [("dead", 1, "stopped at its time limit of 1 s")]
        until(lambda: not lives(helper))


@pytest.mark.parametrize("how", ["socket", "lock", "import"])
def test_a_stop_leaves_a_shared_connection_open(site, peer, how):
    site.client.set_queue("default", max_attempts=1)
    arguments = {"port": peer.getsockname()[1], "has_lock": how == "lock"}
    if how == "import":
        (site.folder / "connect").write_text(str(arguments["port"]))
    site.send("neighbour")
    cancelled = site.send("read_shared", **arguments)
    with site.worker(), peer.accept()[0] as accepted:
        until(lambda: site.noted("reading"))
        if how != "import":
            site.send("read_shared", **arguments)
            until(lambda: len(site.noted("reading")) == 2)
        site.client.change_items("default", "cancel", [cancelled])
        until(lambda: "does not stop" in site.log() or "connection ends" in site.log())
        let_time_pass(site)
        assert "connection ends" not in site.log()
        accepted.sendall(b"xx")
        site.touch("go")
        assert site.settle() == [("dead", 1, "cancelled")]
    assert site.noted("read") == ([] if how == "import" else [1])


@pytest.mark.parametrize(("task", "group"), [("neighbour", ""), ("single", "ordered")])
def test_a_kill_that_can_wait_spares_long_neighbours_and_the_probes_name_the_stuck_job(site, task, group):
    site.send(task)
    site.send("wait", group=group)
    with site.worker("--kill-after", "1", *HEALTH):
        until(lambda: "retiring process" in site.log() or "killing" in site.log())
        until(lambda: not group or "not killed yet" in site.log() or "killing" in site.log())
        let_time_pass(site)
        assert "killing" not in site.log()
        assert site.log().count("not killed yet, although a group waits for it: task 'single'") == bool(group)
        [pid] = site.noted("bad")
        line = f"task 'wait', job 2 of queue 'default', attempt 1 does not stop in process {pid}"
        assert ask(site, "/livez") == (200, f"ok\n{line}")
        # No child counts as able to take a job while it is late by a second.
        until(lambda: ask(site, "/readyz") == (200, f"ok\n{line}"))
        site.touch("go")
        until(lambda: not lives(pid))
    assert (site.noted("neighbour"), site.noted("done")) == ([1], [1] * 9)


def test_a_kill_frees_neighbours_that_wait_for_the_lock_of_a_stuck_job(site):
    site.client.set_queue("default", max_attempts=2)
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
        assert list(map(lives, site.noted("import"))) == [True] * 3
        site.touch("go")
        assert [error for _, _, error in site.settle() if "time limit" not in error] == []


def test_the_oldest_retired_child_is_killed_once_the_worker_needs_the_slots(site):
    with site.worker("--max-retired", "1", "--kill-after", "1", "--concurrency", "4"):
        site.send("neighbour")
        site.send("wait")
        until(lambda: "retiring process" in site.log())
        site.send("single")
        site.send("wait", 2)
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
def test_a_worker_without_a_supervisor_ends_once_jobs_that_do_not_stop_have_all_slots(site, task, capfd):
    site.send(task)
    with site.worker(*ALONE, "--concurrency", "1") as worker:
        assert worker.wait(TIMEOUT) == 1
    assert re.search(rf"error: jobs that do not stop have all slots.*'{task}'.*bad_app.py:\d+", capfd.readouterr().err)
    assert [attempts for _, attempts, _ in site.left()] == [1]


def test_a_worker_without_a_supervisor_ends_if_a_job_blocks_it_long_past_its_time_limit(site):
    site.send("nap")
    site.send("block", seconds=600)
    began = time.monotonic()
    with site.worker(*ALONE) as worker:
        assert worker.wait(TIMEOUT) == 1
    assert time.monotonic() > began + 15
    assert re.search(r"the worker ends: task 'block', .* after its time limit at \S+bad_app.py:\d+", site.log())


@pytest.mark.parametrize("flags", [(), ALONE])
def test_the_log_names_jobs_without_a_time_limit_that_wait_in_all_slots(site, peer, flags):
    site.send("read_shared", 2, port=peer.getsockname()[1])
    with site.worker(*flags, "--concurrency", "2"):
        line = until(lambda: re.search("jobs without a time_limit have waited in all 2 slots.*", site.log()))[0]
    assert len(re.findall(r"task 'read_shared', job \d .*? at \S+bad_app.py:\d+", line)) == 2
