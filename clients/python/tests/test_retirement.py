"""How the supervisor replaces children without harm to their jobs. The suite of all workers has the common cases."""

import contextvars
import os
import re
import signal
import sqlite3
import time
from pathlib import Path

import pytest
from support import TIMEOUT, counts, until
from test_supervisor import Site, lives

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)
KILLED = "stopped at its time limit of 0.5 s, by killing its process"
SPARED = "its process was killed to stop another job"


@pytest.fixture
def site(client, tmp_path):
    # A job counts as stuck after 0.5 s.
    (tmp_path / "hasty").touch()
    return Site(client, tmp_path)


def test_a_retired_child_ends_after_its_neighbours_and_its_stop_hooks(site):
    site.send("single")
    stuck = site.send("wait")
    with site.worker("--concurrency", "2"):
        until(lambda: "retiring process" in site.log())
        # The stuck job takes no slot from other jobs, and keeps its lease.
        site.send("pid")
        assert until(lambda: site.noted("pid")) == site.noted("import")[1:]
        assert (site.client.get_item("default", id=stuck).state, len(site.noted("bad"))) == ("leased", 1)
        site.touch("go")
        [retired, _] = until(lambda: len(site.noted("bad")) == 2 and site.noted("bad"))
        assert not lives(retired) and site.noted("stopped") == [retired]
    assert (site.noted("neighbour"), site.left()) == ([1], [("leased", 2, KILLED)])
    assert re.search(r"does not stop in process \d+: thread 'ftqueue-job-\d' at \S+bad_app.py:\d+ in wait", site.log())


def test_a_child_takes_jobs_until_its_replacement_has_loaded(site):
    site.send("wait")
    with site.worker():
        until(lambda: site.noted("bad"))
        site.touch("hang")
        until(lambda: site.noted("hanging"))
        site.send("pid", 20)
        until(lambda: site.noted("pid") == site.noted("bad") * 20)


def test_a_child_without_a_replacement_takes_jobs_while_its_earlier_ones_run(site):
    site.touch("port")
    site.send("neighbour")
    stuck = site.send("wait")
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
        until(lambda: site.client.get_item("default", id=stuck).attempts == 2)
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
        assert site.settle() == [("dead", 1, KILLED)] * 2
    assert (site.noted("neighbour"), site.noted("done")) == ([1, 1], [1, 1])


def test_past_that_limit_a_child_takes_no_job_that_the_kill_would_soon_hit(site):
    site.send("neighbour")
    site.send("wait", group="ordered")
    with site.worker("--max-retired", "0", "--kill-after", "30"):
        until(lambda: "retiring process" in site.log() or "killing" in site.log())
        assert re.findall("keeps its stuck jobs|retiring|killing", site.log()) == ["keeps its stuck jobs", "retiring"]


def test_a_stopped_job_waits_for_its_own_daemon_and_for_no_helper(site):
    site.client.set_queue("default", max_attempts=1)
    site.send("with_helpers")
    with site.worker():
        until(lambda: "does not stop" in site.log())
    assert re.search(
        r"does not stop in process \d+: thread 'own' at [^;]+$", site.log().partition("WARNING|")[2].split("\n")[0]
    )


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


@pytest.mark.parametrize("task", ["burn", "regex", "listen"])
def test_what_burns_or_blocks_is_killed_at_once_and_makes_no_neighbour_a_suspect(site, task):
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
        until(lambda: "retiring process" in site.log())
        worker.terminate()
        until(lambda: "waiting for 2 jobs" in site.log())
        # Signals within 1 s count as one.
        time.sleep(1)
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    assert [(attempts, error) for _, attempts, error in site.left()] == [
        (0, "stopped, because its worker had to end"),
        (1, KILLED),
    ]


@pytest.mark.parametrize("has_hook", [True, False])
def test_later_jobs_have_their_helper_after_a_time_limit(site, has_hook):
    site.client.set_queue("default", max_attempts=1)
    (site.folder / "hasty").unlink()
    if has_hook:
        site.touch("shared")
    site.send("browse", file="never")
    with site.worker() as worker:
        dead = site.settle()
        site.send("browse")
        assert site.settle() == dead
        until(lambda: list(map(lives, site.noted("browser"))) == ([True] if has_hook else [False, True]))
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


def test_jobs_use_a_connection_of_a_start_hook_or_learn_the_cure(cluster):
    app, opened, rows, tenant = ftqueue.App(), [], [], contextvars.ContextVar("tenant")
    app.on_start(lambda: (opened.append(sqlite3.connect(":memory:")), tenant.set(7)))
    app.on_stop(lambda: rows.append(opened.pop().close()))
    query = app.task(lambda job: rows.extend(opened[0].execute("select ?", [tenant.get()])), name="query")
    query.send()
    query.send()
    cluster.run(app, concurrency=1)
    assert rows == [(7,), (7,), None]
    query.send()
    with pytest.raises(sqlite3.ProgrammingError, match="--concurrency 1"):
        cluster.run(app)
    assert "--concurrency 1" in next(iter(app.client.list_items("default"))).last_error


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
    site.send("pid", file="first")
    site.send("pid", 4)
    with site.worker("--recycle-jobs=1", "--concurrency=1"):
        # One runs the first job, one takes the next, and one is a spare.
        until(lambda: len(site.noted("import")) == 3)
        site.touch("hang")
        site.touch("first")
        until(lambda: len(site.noted("pid")) == 3 and len(site.noted("hanging")) == 2)
        assert [item.lease for item in site.client.receive("default", max_items=2)] == [4, 5]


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
        until(lambda: not lives(own))
        assert lives(helper)
        # A later job gets another child, and so another helper.
        site.send("single_browse", file=".")
        until(lambda: len(site.noted("browser")) == 2)
        site.touch("go")
        until(lambda: len(site.noted("done")) == 2 and not lives(helper))
        assert site.settle() == [("dead", 1, "cancelled")]
    assert len(site.noted("browser")) == 2
