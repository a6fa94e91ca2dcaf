"""Flows on real replicas, while things fail. tests/scripted/workers has the cases that all languages share."""

import asyncio
import contextlib
import functools
import itertools
import os
import threading
import time

import pytest
from support import TIMEOUT, Fake, Refusal, counts, forward, running, until

import ftqueue
from ftqueue._flows import values
from ftqueue._plain import pb
from ftqueue.testing import redirect_apps

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture
def app():
    return ftqueue.App()


@pytest.fixture
def echo(app):
    @app.task
    async def echo(job, n):
        return n

    return echo


@contextlib.contextmanager
def proxy(cluster, **changed):
    """Apps call through it. Each changed call gets the request, and a function that passes it on."""
    calls = {name: functools.partial(forward, cluster.endpoints[0], name) for name in pb.METHODS}
    calls |= {name: functools.partial(call, send=calls[name]) for name, call in changed.items()}
    with Fake(**calls) as fake, redirect_apps(ftqueue.Client(fake.endpoint, timeout=30)):
        yield fake


def test_a_save_whose_response_is_lost_counts_once(cluster, app, echo):
    tries = {}

    def save(request, send):
        response = send(request)
        tries.setdefault(request.version, []).append(request)
        if len(tries[request.version]) == 1 and not request.HasField("wait") and not request.children:
            # The client does not repeat after this code, so the flow must.
            raise Refusal("RESOURCE_EXHAUSTED", "STORAGE_FULL", replicas="0")
        return response

    @app.task(keep_result=60)
    def parent(job):
        if not job.item.saved:
            job.progress(1)
            until(lambda: tries)
        job.spawn("parts", echo, [{"n": 1}, {"n": 2}])
        return job.join()

    id = parent.send()
    with proxy(cluster, Save=save):
        app.run(until_empty=True, raise_errors=True)
    assert parent.result(id) == [1, 2]
    assert len(tries[1]) == 2 and all(each == same[0] for same in tries.values() for each in same)
    assert echo.send(0) == id + 3


def test_results_share_commits_and_only_one_without_space_is_dead(cluster, client, app, echo, monkeypatch):
    monkeypatch.setattr(values, "SPACE_PATIENCE", 0.1)
    sizes = []

    def commit(request, send):
        sizes.append(len(request.results))
        if any(b"large" in result.body for result in request.results):
            raise Refusal("RESOURCE_EXHAUSTED", "ITEMS_FULL", outcome="not_executed")
        return send(request)

    end = app.task(lambda job, results: results, name="end", keep_result=60)
    id = end.after(echo, [{"n": n} for n in (0, "large", 2, 3)], allow_failures=True).send()
    with proxy(cluster, Commit=commit):
        app.run(until_empty=True)
    assert end.result(id) == [0, None, 2, 3] and max(sizes) == 4
    [dead] = client.list_items("default")
    assert (dead.state, dead.attempts) == ("dead", 1) and "ITEMS_FULL" in dead.last_error


def test_long_arguments_and_results_are_split_over_requests(cluster, app, echo):
    @app.task(keep_result=60)
    def parent(job):
        inputs = [{"n": f"{n:60000}"} for n in range(40)]
        job.spawn("parts", echo, inputs)
        return list(map(int, job.join()))

    id = parent.send()
    cluster.run(app, concurrency=50)
    assert parent.result(id) == list(range(40))


def test_a_step_that_finds_no_space_costs_no_attempt_and_waits_until_its_value_fits(cluster, app, monkeypatch):
    monkeypatch.setattr(values, "BRIEF_PATIENCE", 0.1)
    refused, calls = [], []

    def save(request, send):
        if len(refused) < 4 and len(request.checkpoint) > 1000:
            if request.checkpoint not in refused or request.checkpoint.endswith(b" "):
                refused.append(request.checkpoint)
            raise Refusal("RESOURCE_EXHAUSTED", "ITEMS_FULL", outcome="not_executed")
        return send(request)

    @app.task(max_attempts=2, keep_result=60)
    def task(job):
        return len(job.step("long", lambda: calls.append(job.item.last_error) or "x" * 1000))

    id = task.send()
    with proxy(cluster, Save=save):
        while task.status(id).state not in ("done", "dead"):
            app.client.change_items("default", "retry_now", [id])
            app.run(until_empty=True)
    assert task.result(id, timeout=0) == 1000 and len(set(map(len, refused))) == 1
    assert len(calls) == 2 and f"no space for a checkpoint of {len(refused[0])} bytes" in calls[1]


def test_a_parent_without_space_for_children_saves_nothing_and_frees_its_slot(cluster, client, app, echo):
    def save(request, send):
        raise Refusal("RESOURCE_EXHAUSTED", "ITEMS_FULL", outcome="not_executed", fits="3")

    end = app.task(lambda job, results: None, name="end", max_attempts=1)
    id = end.after(echo, [{"n": 1}] * 4).send()
    with proxy(cluster, Save=save) as replica:
        app.run(until_empty=True)
    sizes = [sum(len(it.items) for it in each.children) for each in replica.requests if type(each) is pb.SaveRequest]
    job = client.get_item("default", id=id)
    assert set(sizes) == {4, 3} and (job.attempts, job.saved) == (0, None) and "no child fits into" in job.last_error


def test_a_refused_save_that_is_executed_late_doubles_no_child(cluster, app, echo):
    def save(request, send):
        response = send(request)
        if sum(len(batch.items) for batch in request.children) > 2:
            raise Refusal("RESOURCE_EXHAUSTED", "QUEUE_AT_LIMIT", sequence="1", queue="default", fits="2")
        return response

    end = app.task(lambda job, results: results, name="end", keep_result=60)
    id = end.after(echo, [{"n": n} for n in range(8)]).send()
    with proxy(cluster, Save=save):
        app.run(until_empty=True, raise_errors=True, concurrency=1)
    assert end.result(id) == list(range(8))
    assert echo.send(0) == id + 9


def test_a_child_that_is_retried_after_the_join_delays_the_ack(cluster, client, app):
    runs = []

    @app.task(queue="children")
    def child(job):
        if not runs:
            raise ftqueue.Reject
        until(lambda: end.status(id).state == "waiting")

    @app.task
    def end(job, results):
        runs.append(results.failed)
        job.then(child.using(queue="after"))
        client.retry_items("children")

    id = end.after(child, [{}], allow_failures=True).send()
    cluster.run(app, raise_errors=False)
    assert (runs, end.status(id).state, counts(client, "after")) == ([1, 0], "gone", (1, 0, 0, 0))


def test_a_whole_flow_is_cancelled_and_retried(cluster, client, app, echo):
    @app.task(keep_result=60, queue="trees")
    def tree(job, n):
        job.spawn("below", tree if n > 2 else echo, [{"n": n - 1}] * 2)
        return sum(job.join())

    id, other = tree.send(3), tree.send(2)
    cluster.run(app, queues=["trees"])
    top = ftqueue.JobId("trees", id)
    assert [job.parent for job in client.find_items("trees", ftqueue.Filter(parent=top))] == [top, top]
    assert client.get_queue("trees").waiting_parents == 4

    assert client.cancel_flow("trees", id) == 7
    cluster.run(app)
    assert (tree.result(other), tree.status(id).error) == (2, "cancelled")
    assert client.retry_flow("trees", id) == 7
    cluster.run(app)
    assert tree.result(id) == 4
    with pytest.raises(ftqueue.NotFound):
        client.cancel_flow("trees", id)


def test_a_handler_of_dead_letters_need_not_repeat_their_steps(cluster, client, app):
    client.set_queue("letters")
    client.set_queue("default", dead_queue="letters", max_attempts=1)
    app.task(lambda job: 1 / job.step("zero", int), name="task").send()
    cluster.run(app, raise_errors=False)
    handlers, seen = ftqueue.App(queue="letters"), []
    handlers.task(lambda job: seen.append(job.item.saved.version), name="task")
    cluster.run(handlers)
    assert (seen, counts(client, "letters")) == ([1], (0, 0, 0, 0))


def test_a_cancelled_job_stops_at_its_next_save_without_an_error(cluster, client, app, caplog):
    @app.task
    def task(job):
        job.step("cancel", client.cancel_flow, "default", job.id)
        raise AssertionError("it went on")

    id = task.send()
    cluster.run(app)
    assert task.status(id).error == "cancelled"
    assert "ERROR" not in [record.levelname for record in caplog.records]


def test_a_time_limit_keeps_the_steps_before_it(cluster, app):
    calls = []

    @app.task(time_limit=2, keep_result=60)
    async def task(job):
        first = await job.step_async("first", lambda: job.attempts)
        calls.append(first)
        await job.step_async("second", asyncio.sleep, TIMEOUT if len(calls) == 1 else 0)
        return job.item.last_error

    id = task.send()
    cluster.run(app, raise_errors=False)
    assert "time limit" in task.result(id) and len(calls) > len(set(calls)) == 1


@pytest.mark.parametrize("is_async", [False, True])
def test_a_time_limit_stands_still_while_a_step_is_saved(cluster, app, is_async):
    calls, slow = [], [2.5]

    def save(request, send):
        # Longer than all extensions of the limit together.
        time.sleep(slow.pop() if slow else 0)
        return send(request)

    def plain(job):
        calls.append(job.step("pay", lambda: "paid"))
        until(lambda: False)

    async def awaiting(job):
        calls.append(await job.step_async("pay", lambda: "paid"))
        await asyncio.sleep(TIMEOUT)

    task = app.task(awaiting if is_async else plain, name="task", time_limit=0.5, max_attempts=1)
    id = task.send()
    with proxy(cluster, Save=save):
        app.run(until_empty=True)
    assert calls == ["paid"] and "time limit" in task.status(id).error


BLOCKS = """
import time, ftqueue

app = ftqueue.App()

@app.task(time_limit=1, max_attempts=1)
async def pay(job):
    print(job.step("pay", lambda: "paid"))
    time.sleep(3600)
"""


def test_a_supervisor_kills_a_blocked_child_only_after_its_save(cluster, client, tmp_path):
    # Longer than the time limit and the grace period.
    back = functools.cache(lambda: time.monotonic() + 8)

    def save(request, send):
        time.sleep(max(back() - time.monotonic(), 0))
        return send(request)

    (tmp_path / "tasks.py").write_text(BLOCKS)
    id = client.send("default", "{}", headers={"task": "pay"})
    with proxy(cluster, Save=save) as replica:
        environment = os.environ | {"FTQUEUE_ENDPOINTS": replica.endpoint}
        with running("-m", "ftqueue", "tasks", cwd=tmp_path, env=environment) as worker:
            until(lambda: counts(client, "default")[3])
            worker.terminate()
            assert worker.communicate(timeout=TIMEOUT)[0] == "paid\n"
    assert "time limit" in client.get_item("default", id=id).last_error


def test_progress_from_many_threads_takes_few_saves(cluster, client, app):
    @app.task(keep_result=60)
    def task(job):
        threads = [threading.Thread(target=lambda: [job.progress(n + 1) for n in range(1000)]) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        until(lambda: task.status(job.id).done == 1000)
        return client.get_item("default", id=job.id).saved.version

    id = task.send()
    cluster.run(app)
    assert task.result(id) < 10


PROGRAM = """
import os, signal, ftqueue

app = ftqueue.App()

def die_once(mark):
    if not os.path.exists(mark):
        open(mark, "x").close()
        os.kill(os.getpid(), signal.SIGKILL)

@app.task(queue="children")
async def echo(job, n):
    return n

def inputs():
    for n in range(600):
        if n == 150:
            die_once("spawning")
        yield {"n": n}

def add(total, n):
    if n == 300:
        die_once("folding")
    return total + n

@app.task
def parent(job):
    total = job.fold("sum", echo, inputs(), 0, add, window=200)
    job.then(echo.using(queue="sums"), [total, len(app.client.list_results(job.item).results)])
    die_once("returning")
"""


@pytest.mark.ftqueue(replicas=3)
def test_a_sum_is_right_although_processes_and_a_replica_are_killed(cluster, client, tmp_path):
    (tmp_path / "tasks.py").write_text(PROGRAM)
    client.send("default", "{}", headers={"task": "parent"})
    with running("-m", "ftqueue", "tasks", "--lease", "3", "--concurrency", "50", cwd=tmp_path) as worker:
        until((tmp_path / "folding").exists)
        cluster.kill(0)
        [last] = client.receive("sums", wait=2 * TIMEOUT, max_items=2)
        worker.terminate()
        worker.wait(TIMEOUT)
    assert last.body == b'{"n":[%d,0]}' % sum(range(600))
    assert (counts(client, "default"), client.send("children", "")) == ((0, 0, 0, 0), 601)


@pytest.mark.parametrize("code", ["UNAUTHENTICATED", "PERMISSION_DENIED"])
def test_a_save_and_a_result_wait_while_the_worker_is_locked_out(cluster, app, code):
    def refused_at_first(tries, request, send):
        if next(tries) < 3:
            raise Refusal(code, "REFUSED", right="work")
        return send(request)

    @app.task(keep_result=60, max_attempts=1)
    def parent(job):
        return job.step("one", lambda: 7)

    id = parent.send()
    with proxy(cluster, **{it: functools.partial(refused_at_first, itertools.count()) for it in ("Save", "Commit")}):
        app.run(until_empty=True)
    assert parent.result(id, timeout=0) == 7
