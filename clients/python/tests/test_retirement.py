"""How the supervisor replaces children without harm to their jobs. The suite of all workers has the common cases."""

import contextvars
import os
import re
import signal
import socket
import sqlite3
import time
from pathlib import Path

import pytest
from support import TIMEOUT, counts, until
from test_supervisor import Site, lives

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)
LEFT = r"stopped at its time limit of 0.5 s, but this still ran: thread 'ftqueue-job-\d' at \S+bad_app.py:\d+ in wait"
SPARED = "its process was killed to stop another job"


@pytest.fixture
def site(client, tmp_path):
    # A job counts as stuck after 0.5 s.
    (tmp_path / "hasty").touch()
    return Site(client, tmp_path)


def test_a_retired_child_ends_after_its_neighbours_and_its_stop_hooks(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("single")
    stuck = site.send("wait")
    with site.worker("--concurrency", "2"):
        until(lambda: "retiring process" in site.log())
        # The stuck job takes no slot from other jobs.
        site.send("pid")
        assert until(lambda: site.noted("pid")) == site.noted("import")[1:]
        until(lambda: site.client.get_item("default", id=stuck).state == "dead")
        [retired] = site.noted("bad")
        assert lives(retired)
        site.touch("go")
        until(lambda: not lives(retired))
        assert site.noted("stopped") == [retired]
        [(_, _, error)] = site.settle()
    assert site.noted("neighbour") == [1] and re.fullmatch(LEFT, error)
    assert re.search(r"does not stop in process \d+: thread 'ftqueue-job-\d' at \S+bad_app.py:\d+ in wait", site.log())


def test_a_retired_child_takes_jobs_again_if_its_stuck_job_ends(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("single")
    with socket.create_server(("127.0.0.1", 0)) as peer, site.worker():
        site.send("get", port=peer.getsockname()[1])
        with peer.accept()[0]:
            until(lambda: "retiring process" in site.log())
        until(lambda: "has ended after all" in site.log())
        site.send("pid")
        assert until(lambda: site.noted("pid")) == site.noted("import")[:1]


def test_a_child_takes_jobs_until_its_replacement_has_loaded(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("wait")
    with site.worker():
        until(lambda: site.noted("bad"))
        site.touch("hang")
        until(lambda: site.noted("hanging"))
        site.send("pid", 20)
        until(lambda: site.noted("pid") == site.noted("bad") * 20)


def test_a_child_without_a_replacement_takes_jobs_while_its_earlier_ones_run(site):
    site.client.set_queue("default", max_attempts=1)
    site.touch("port")
    site.send("neighbour")
    site.send("wait")
    with site.worker():
        until(lambda: "cannot load the application" in site.log())
        site.send("pid", 20)
        until(lambda: site.noted("pid") == site.noted("bad") * 20)
        # Later jobs do not put off its end, which frees the port.
        site.send("neighbour", file="later")
        until(lambda: len(site.noted("neighbour")) == 2)
        site.touch("go")
        until(lambda: "retiring process" in site.log())
        site.touch("later")
        until(lambda: len(site.noted("import")) == 2)
    assert (site.noted("neighbour"), site.noted("done")) == ([1, 1], [1, 1])


def test_an_outage_past_the_limit_of_retired_children_restarts_no_healthy_job(site):
    site.client.set_queue("default", max_attempts=1)
    with site.worker("--max-retired", "1"):
        for number, line in enumerate(["retiring process", "keeps its stuck jobs"], 1):
            site.send("neighbour", file=f"go{number}")
            site.send("wait")
            until(lambda line=line: line in site.log() or "killing" in site.log())
        site.send("pid")
        assert until(lambda: site.noted("pid")) == site.noted("import")[1:]
        # Without a healthy job, it is replaced although the limit is still reached.
        site.touch("go2")
        until(lambda: list(map(lives, site.noted("import"))) == [True, False, True])
        site.touch("go1")
        assert [bool(re.fullmatch(LEFT, error)) for _, _, error in site.settle()] == [True] * 2
    assert (site.noted("neighbour"), site.noted("done")) == ([1, 1], [1, 1])


def last_lease(site):
    """Leases count from the clock."""
    site.client.push("probe", [b""])
    return site.client.receive("probe")[0].lease


def test_past_that_limit_the_attempts_of_one_job_take_one_slot(site):
    before = last_lease(site)
    site.client.set_queue("default", max_attempts=20, max_retry_delay=1)
    site.send("neighbour")
    stuck = site.send("wait")
    with site.worker("--max-retired", "0"):
        until(lambda: site.client.get_item("default", id=stuck).lease > before + 4)
        assert len(site.noted("bad")) == 1


def test_a_cached_helper_ends_with_its_child_and_forgotten_work_does_not(site):
    site.send("browse")
    site.send("forget")
    with site.worker() as worker:
        assert site.settle() == []
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    helpers, [forgotten] = site.noted("browser"), site.noted("pid")
    try:
        until(lambda: not any(map(lives, helpers)))
        assert len(helpers) == 3 and lives(forgotten)
    finally:
        for left in filter(lives, [*helpers, forgotten]):
            os.kill(left, signal.SIGKILL)


@pytest.mark.parametrize("task", ["regex", "listen"])
def test_what_blocks_is_killed_at_once_and_makes_no_neighbour_a_suspect(site, task):
    site.client.set_queue("default", max_attempts=5)
    site.send("neighbour")
    site.send("async_neighbour")
    with site.worker():
        until(lambda: len(site.noted("neighbour")) == 2)
        site.send(task)
        until(lambda: site.noted("neighbour") == [1] * 4 and len(site.noted("bad")) == 2)
        *neighbours, (_, attempts, error) = site.left()
    assert neighbours == [("leased", 1, SPARED)] * 2
    assert attempts == 2 and error.endswith("by killing its process; it runs alone next time")


def test_a_second_signal_does_not_wait_for_a_retired_child(site):
    site.send("neighbour")
    site.send("wait")
    with site.worker() as worker:
        until(lambda: counts(site.client, "default")[3])
        worker.terminate()
        until(lambda: "waiting for 1 jobs" in site.log())
        # Signals within 1 s count as one.
        time.sleep(1)
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    assert site.left()[0] == ("ready", 0, "stopped, because its worker had to end")
    assert not any(map(lives, site.noted("import")))


@pytest.mark.parametrize("has_hook", [True, False])
def test_later_jobs_have_their_helper_after_a_time_limit(site, has_hook):
    site.client.set_queue("default", max_attempts=1)
    (site.folder / "hasty").unlink()
    if has_hook:
        site.touch("shared")
    site.send("browse", file="never")
    with site.worker() as worker:
        dead = site.settle()
        until(lambda: has_hook or not lives(site.noted("browser")[0]))
        site.send("browse")
        assert site.settle() == dead
        assert list(map(lives, site.noted("browser"))) == ([True] if has_hook else [False, True])
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    until(lambda: not any(map(lives, site.noted("browser"))))
    assert site.noted("stopped") == site.noted("import")


def test_later_jobs_have_their_helper_although_the_app_has_seen_its_end(site):
    site.client.set_queue("default", max_attempts=1)
    (site.folder / "hasty").unlink()
    site.send("read_browser")
    with site.worker():
        dead = site.settle()
        site.send("browse")
        assert site.settle() == dead


@pytest.mark.parametrize("kind", ["ftqueue_cluster", "ftqueue_fake"])
def test_hooks_enclose_the_jobs_of_a_worker_without_a_supervisor(request, kind, caplog):
    cluster, app, calls = request.getfixturevalue(kind), ftqueue.App(), []
    app.on_start(lambda: calls.append("start"))
    app.on_stop(lambda: calls.append("last"))
    app.on_stop(lambda: 1 / 0)

    @app.on_stop
    async def first():
        calls.append("first")

    app.task(lambda job: calls.append("job"), name="job").send()
    cluster.run(app)
    assert calls == ["start", "job", "first", "last"] and "ZeroDivisionError" in caplog.text
    app.on_start(lambda: {}["setting"])
    with pytest.raises(KeyError):
        cluster.run(app)


def test_jobs_use_a_connection_of_a_start_hook_only_with_one_slot(cluster):
    app, opened, rows, tenant = ftqueue.App(), [], [], contextvars.ContextVar("tenant")
    app.on_start(lambda: (opened.append(sqlite3.connect(":memory:")), tenant.set(7)))
    app.on_stop(lambda: rows.append(opened.pop().close()))
    query = app.task(lambda job: rows.extend(opened[0].execute("select ?", [tenant.get()])), name="query")
    query.send()
    query.send()
    cluster.run(app, concurrency=1)
    assert rows == [(7,), (7,), None]
    query.send()
    with pytest.raises(sqlite3.ProgrammingError, match="in that same thread"):
        cluster.run(app)


@pytest.mark.parametrize(
    ("flags", "leak", "jobs"),
    [
        (["--recycle-jobs=2"], 0, 30),
        (["--recycle-jobs=2", "--concurrency=1"], 0, 4),
        (["--recycle-memory=150MiB"], 150, 2),
    ],
    ids=["jobs", "strict", "memory"],
)
def test_jobs_run_while_a_replacement_loads(site, flags, leak, jobs):
    with site.worker(*flags):
        until(lambda: len(site.noted("import")) == 2)
        site.touch("hang")
        for sent in range(jobs):
            site.send("pid", leak=leak)
            until(lambda sent=sent: len(site.noted("pid")) > sent and counts(site.client, "default")[1] == 0)
    assert sorted(set(site.noted("pid"))) == sorted(site.noted("import"))


def test_a_worker_without_a_child_takes_no_job(site):
    before = last_lease(site)
    site.send("pid", file="first")
    site.send("pid", 4)
    with site.worker("--recycle-jobs=1", "--concurrency=1"):
        # One runs the first job, one takes the next, and one is a spare.
        until(lambda: len(site.noted("import")) == 3)
        site.touch("hang")
        site.touch("first")
        until(lambda: len(site.noted("pid")) == 3 and len(site.noted("hanging")) == 2)
        assert [item.lease - before for item in site.client.receive("default", max_items=2)] == [4, 5]


def test_the_worker_follows_the_code_on_disk(site):
    with site.worker("--processes", "2"):
        until(lambda: "runs up to" in site.log())
        site.touch("changed")
        old = site.noted("import")
        os.kill(old[0], signal.SIGTERM)
        until(lambda: not any(map(lives, old)))
        # It also ends the Receive that the worker began with the old code.
        site.send("nap")
        site.client.push("other", [ftqueue.NewItem("{}", headers={"task": "added"})])
        until(lambda: site.noted("pid"))
        until(lambda: "this worker has no task 'nap'" in site.left()[0][2])
        assert [schedule.name for schedule in site.client.list_schedules("other")] == ["added"]
        until(lambda: sum(map(lives, site.noted("import"))) == 2)


def test_a_supervisor_that_inherits_orphans_collects_them(site, monkeypatch):
    # A subreaper inherits them as process 1 does, and needs no privilege.
    start = "import ctypes, os\nif '_FTQUEUE_CHANNEL' not in os.environ: ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)"
    (site.folder / "sitecustomize.py").write_text(start)
    monkeypatch.setenv("PYTHONPATH", str(site.folder), prepend=os.pathsep)
    site.send("background", 5)
    with site.worker():
        assert site.settle() == []
        until(lambda: not any(Path(f"/proc/{pid}").exists() for pid in site.noted("pid")))


def test_a_cancel_spares_a_cached_helper_while_other_jobs_run(site):
    stuck = site.send("browse_and_wait")
    with site.worker():
        [own] = until(lambda: site.noted("bad"))
        site.send("single_browse", file="go")
        until(lambda: site.noted("neighbour"))
        site.client.change_items("default", "cancel", [stuck])
        until(lambda: "retiring process" in site.log())
        [helper] = site.noted("browser")
        assert lives(helper)
        # A later job gets another child, and so another helper.
        site.send("single_browse", file=".")
        until(lambda: len(site.noted("browser")) == 2)
        site.touch("go")
        until(lambda: len(site.noted("done")) == 2 and not lives(helper) and not lives(own))
        assert site.settle() == [("dead", 1, "cancelled")]
    assert len(site.noted("browser")) == 2
