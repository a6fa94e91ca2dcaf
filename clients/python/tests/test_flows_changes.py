"""Flows meet ordinary code, other releases and retries."""

import json
import operator
import time
import uuid
from dataclasses import dataclass, field, make_dataclass, replace
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

import pydantic
import pytest
from support import TIMEOUT, running, until
from test_flows import app, echo, either, numbers  # noqa: F401 - fixtures

import ftqueue
from ftqueue._flows.fields import Fields

pytestmark = pytest.mark.ftqueue(replicas=1)
# ruff: noqa: F811 - the fixtures


def edit_checkpoint(fake, change):
    """Changes the next checkpoint that is delivered, before its job runs. `change` edits its JSON, or is the new bytes."""
    take = fake._take

    async def edited(**which):
        item = await take(**which)
        if not (item and item.saved and item.saved.checkpoint):
            return item
        del fake._take
        if callable(checkpoint := change):
            change(whole := json.loads(item.saved.checkpoint))
            checkpoint = json.dumps(whole).encode()
        saved = replace(item.saved, version=item.saved.version + 1, checkpoint=checkpoint)
        fake._client.save(item, saved.version, checkpoint=checkpoint)
        return replace(item, saved=saved)

    fake._take = edited


class Order(pydantic.BaseModel):
    tags: set[int]
    prices: dict[str, int]


class NewOrder(Order):
    gift: bool = False


@pytest.mark.parametrize("lacks_fields", [False, True])
def test_the_order_of_sets_and_keys_and_a_new_field_kill_no_flow(ftqueue_fake, app, lacks_fields):
    # 0 and 8 share a bucket, so the set keeps the order of their arrival.
    orders = [Order(tags={0, 8}, prices={"a": 1, "b": 2}), NewOrder(tags={8, 0}, prices={"b": 2, "a": 1})]
    assert list(orders[0].tags) != list(orders[1].tags)

    @app.task
    def child(job, n, order: Order):
        return n

    @app.task(keep_result=60)
    def parent(job):
        order = orders[job.item.saved.children.total // 2 % 2 if job.item.saved else 0]
        return job.join(job.spawn("parts", [child.child(n, order) for n in range(6)], window=2))

    id = parent.send()
    ftqueue_fake.run_one(app)
    if lacks_fields:
        edit_checkpoint(ftqueue_fake, lambda whole: whole["log"][0].pop("fields"))
    ftqueue_fake.run(app)
    assert parent.result(id) == list(range(6))


class Line(pydantic.BaseModel):
    sku: str
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4, alias="lineId")


@dataclass
class Parcel:
    lines: dict[str, list[Line]] = field(default_factory=dict)
    token: uuid.UUID = field(default_factory=uuid.uuid4)


@pytest.mark.parametrize(("later", "state"), [("desk", "gone"), ("pen", "delayed")])
def test_a_default_that_differs_in_each_run_kills_no_flow(ftqueue_fake, app, later, state):
    @app.task
    def child(job, parcel: Parcel):
        pass

    @app.task
    def parent(job):
        # As when a job from before a deploy lacks the field, and each run reads its arguments again.
        line = Line(sku=later if job.item.saved else "desk")
        job.spawn("parts", [child.child(Parcel({"home": [line]}))])

    id = parent.send()
    ftqueue_fake.run(app, raise_errors=False)
    assert parent.status(id).state == state


def test_a_default_that_is_later_given_to_one_child_kills_no_flow(ftqueue_fake, app):
    @app.task
    def child(job, order: NewOrder):
        pass

    @app.task
    def parent(job):
        gifts = [{"gift": False} if job.item.saved else {}, {"gift": True}]
        job.spawn("parts", [child.child(NewOrder(tags=set(), prices={}, **gift)) for gift in gifts])

    id = parent.send()
    ftqueue_fake.run(app)
    assert parent.status(id).state == "gone"


def test_a_real_difference_is_named_and_the_hashes_are_bounded():
    def fields(*bodies):
        made = Fields()
        for body in bodies:
            made.add("task", json.dumps(body))
        return made

    one, two = ({"order": {"lines": [{"price": price}], "tags": []}} for price in (1, 2))
    earlier = Fields(str(fields(one, two)))
    assert fields(one, two).difference(earlier) is None
    assert fields(two, one).difference(earlier) == "the field order.lines[].price"
    assert fields(one, {"order": two["order"] | {"tags": ["a"]}}).difference(earlier) == "the field order.tags"
    assert len(str(fields(dict.fromkeys(range(1000))))) < 200


def release(*steps):
    app = ftqueue.App()

    @app.task(keep_result=60, max_attempts=2)
    def order(job):
        done = [job.step(name, str, name) for name in steps if name != "late"]
        try:
            done.append(job.wait_for("approval", timeout=3600))
        except ftqueue.WaitTimeout:
            done.append("timeout")
        return done + [job.step(name, str, name) for name in steps if name == "late"]

    return app, order


def test_a_job_waits_for_code_that_fits_and_keeps_its_timeout(ftqueue_fake):
    old, order = release("a")
    id = order.send()
    ftqueue_fake.run(old)
    ftqueue_fake.advance(3600)
    for _ in range(3):
        job = ftqueue_fake.run_one(release("a", "b")[0], order)
    assert (job.state, job.attempts) == ("delayed", 0)
    assert job.last_error.startswith("waits for a worker with other code: ") and "step 'b'" in job.last_error
    ftqueue_fake.run_one(release("a", "late")[0], order)
    assert order.result(id) == ["a", "timeout", "late"]


def test_a_wait_keeps_its_deadline_when_the_job_meets_other_code(ftqueue_fake):
    def release_that_waits(timeout, *steps):
        app = ftqueue.App()

        @app.task(keep_result=60)
        def order(job):
            for name in steps:
                job.step(name, str)
            return job.wait_for("approval", timeout, expect=bool)

        return app, order

    old, order = release_that_waits(3600)
    id = order.send()
    ftqueue_fake.run(old)
    deadline = order.status(id).wait_for.end_time
    order.signal(id, "approval", "does not fit")
    assert "other code" in ftqueue_fake.run_one(*release_that_waits(3600, "b")).last_error
    # The longer timeout would show if the wait began again.
    ftqueue_fake.run_one(*release_that_waits(7200))
    # The signal has ended this wait too, so only the saved state has its deadline.
    assert abs(old.client.get_item("default", id=id).saved.wait_for.end_time - deadline).total_seconds() < 60


def release_that_scores(how, steps, **more_fields):
    app, score = ftqueue.App(), make_dataclass("Score", ["risk", *more_fields])

    @app.task(queue="children")
    def child(job) -> score:
        return score(risk=1, **more_fields)

    @app.task(keep_result=60)
    def parent(job) -> int:
        if how == "fold":
            return job.fold("scores", [child.child()], 0, lambda total, it: total + it.risk)
        spawned = job.spawn("scores", [child.child()])
        if job.item.saved:
            job.step("in the run that meets the result", steps.append, "step")
        return job.join(spawned)[0].risk if how == "join" else 1

    return app, parent


@pytest.mark.parametrize("how", ["join", "fold", "unread"])
def test_a_parent_waits_for_the_code_that_has_removed_a_field_from_a_result(ftqueue_fake, how):
    steps = []
    (old, parent), (new, _) = release_that_scores(how, steps, model="m2"), release_that_scores(how, steps)
    id = parent.send()
    ftqueue_fake.run_one(old, parent)
    ftqueue_fake.run(new, queues=["children"])
    if how == "unread":
        assert ftqueue_fake.run_one(old, parent).state == "done"
        return
    for _ in range(2):
        job = ftqueue_fake.run_one(old, parent)
        assert (job.state, job.attempts) == ("delayed", 0)
        assert job.last_error.startswith("waits for a worker with other code: the value of child 0")
        assert "'model'" in job.last_error
    ftqueue_fake.run_one(new, parent)
    assert (parent.result(id), steps) == (1, ["step"] if how == "join" else [])


@pytest.mark.parametrize("how", ["join", "fold", "batch"])
@pytest.mark.parametrize("is_added", [True, False], ids=["added", "missing"])
def test_a_parent_waits_only_for_a_field_that_a_result_lacks(ftqueue_fake, how, is_added):
    releases = [release_that_scores(how, [], **more) for more in ({}, {"model": "m2"})]
    (app, parent), (other, _) = releases if is_added else releases[::-1]
    if how == "batch":
        parent = app.task(lambda job, results: results[0].risk, name="last", keep_result=60)
        id = parent.after([app.tasks["child"].child()]).send()
    else:
        id = parent.send()
    ftqueue_fake.run_one(app, parent)
    ftqueue_fake.run(other, queues=["children"])
    job = ftqueue_fake.run_one(app, parent)
    if is_added:
        assert (job.state, parent.result(id)) == ("done", 1)
    else:
        assert (job.state, job.attempts) == ("delayed", 0)
        assert job.last_error.startswith("waits for a worker with other code: the value of child 0")


@pytest.mark.parametrize("obstacle", ["other code", "full queue"])
def test_a_flow_that_wakes_after_days_still_waits_at_no_cost(ftqueue_fake, obstacle):
    app, other = ftqueue.App(), ftqueue.App()
    other.task(lambda job: None, name="other")
    app.client.set_queue("seals", max_items=1)
    seal = app.task(lambda job: None, name="seal", queue="seals")
    seal.send()

    @app.task(max_attempts=1)
    def envelope(job):
        job.wait_for("signed")
        job.spawn("seal", [seal.child()])

    id = envelope.send()
    ftqueue_fake.run_one(app, envelope)
    ftqueue_fake.advance(2 * 86_400)
    envelope.signal(id, "signed")
    for _ in range(2):
        ftqueue_fake.run(other if obstacle == "other code" else app, queues=["default"], raise_errors=False)
        job = next(iter(app.client.list_items("default")))
        assert (job.state, job.attempts) == ("delayed", 0)
        assert ("has no task" if obstacle == "other code" else "no child fits") in job.last_error
        app.client.change_items("default", "retry_now", [id])


def test_a_child_has_the_arguments_of_its_call(ftqueue_fake):
    app, query, children = ftqueue.App(), {}, []
    fetch = app.task(lambda job, query: query["page"], name="fetch")
    report = app.task(lambda job, results: list(results), name="report", keep_result=60)
    for query["page"] in range(3):
        children.append(fetch.child(query))
    id = report.after(children).send()
    ftqueue_fake.run(app)
    assert report.result(id) == [0, 1, 2]
    for query["page"] in (object(), 3):
        children.append(fetch.child(query))
    with pytest.raises(TypeError, match="cannot send fetch"):
        report.after(children)


def test_a_checkpoint_of_another_format_waits_for_as_long_as_it_takes(ftqueue_fake):
    app, order = release("a")
    order.send()
    ftqueue_fake.run(app)
    edit_checkpoint(ftqueue_fake, b"offset=17")
    assert ftqueue_fake.run_one(app, order).state == "delayed"
    ftqueue_fake.advance(86_400)
    assert ftqueue_fake.run_one(app, order, raise_errors=False).state == "delayed"


def test_each_step_can_fail_once_and_common_values_keep_their_classes(either, app):
    functions = [uuid.uuid4, datetime.now, Path.cwd, lambda: {1: (Decimal("0.10"), {datetime.now(UTC).date()})}]
    made, seen = {}, []

    def flaky(at):
        if at not in made:
            made[at] = functions[at]()
            raise ftqueue.Retry(delay=0)
        return made[at]

    app.queue("default", max_attempts=3)

    @app.task(max_attempts=3)
    def task(job):
        seen.append([job.step(str(at), flaky, at) for at in range(4)])
        assert type(job.step("id", uuid.uuid4)) is uuid.UUID and type(job.step("now", datetime.now)) is datetime

    task.send()
    either.run(app)
    assert seen == [list(made.values())]


STEPS = """
import os, sys, time, ftqueue

app = ftqueue.App()

def first():
    print("first", flush=True)
    while not os.path.exists("open"):
        time.sleep(0.05)

@app.task(max_attempts=int(os.environ["ATTEMPTS"]))
def long(job):
    job.step("first", first)
    try:
        for n in range(600):
            job.step(str(n), time.sleep, 0.1)
            if job._max_attempts == 1 and n == 5:
                return
    except BaseException:
        job.step("cleanup", int)

if __name__ == "__main__":
    app.run()
"""


@pytest.mark.parametrize(("command", "attempts"), [("tasks.py", 5), ("-m ftqueue tasks", 5), ("tasks.py", 1)])
def test_at_sigterm_a_job_leaves_before_its_next_step(client, tmp_path, monkeypatch, command, attempts):
    (tmp_path / "tasks.py").write_text(STEPS)
    monkeypatch.setenv("ATTEMPTS", str(attempts))
    client.send("default", "{}", headers={"task": "long"})
    with running(*command.split(), cwd=tmp_path) as worker:
        assert worker.stdout.readline() == "first\n"
        worker.terminate()
        (tmp_path / "open").touch()
        assert worker.wait(TIMEOUT) == 0
    left = [(job.state, job.attempts, job.last_error) for job in client.list_items("default")]
    assert left == [("ready", 0, "")] * (attempts > 1)


def test_a_supervisor_knows_that_a_crash_follows_a_new_step(client, tmp_path):
    (tmp_path / "tasks.py").write_text("""
import os, ftqueue
app = ftqueue.App()

@app.task(max_attempts=2)
def long(job):
    job.step("a", int)
    if not os.path.exists("failed"):
        open("failed", "x").close()
        raise ftqueue.Retry(delay=0)
    job.step("b", int)
    if not os.path.exists("crashed"):
        open("crashed", "x").close()
        os._exit(1)
""")
    client.send("default", "{}", headers={"task": "long"})
    with running("-m", "ftqueue", "tasks", cwd=tmp_path):
        until(lambda: all(job.state == "dead" for job in client.list_items("default")))
    assert client.list_items("default") == []


@pytest.mark.parametrize("folds", [False, True])
def test_a_retry_judges_a_join_again_and_repeats_no_step(either, folds):
    app, broken, calls = ftqueue.App(), {1}, []

    @app.task
    def child(job, n):
        if n in broken:
            raise ftqueue.Reject("broken")
        return n

    @app.task(keep_result=60, key="k")
    def parent(job):
        children = [child.child(n) for n in (1, 2)]
        if folds:
            total = job.fold("parts", children, 0, operator.add, allow_failures=True)
        else:
            total = sum(filter(None, job.join(job.spawn("parts", children), allow_failures=True)))
        if total < 3:
            job.step("alert", calls.append, "alert")
        job.step("log", calls.append, "log")
        if total < 3:
            raise ftqueue.Reject("incomplete")
        return total

    id = parent.send()
    either.run(app, raise_errors=False)
    assert parent.status(key="k").fraction == 1
    broken.clear()
    assert parent.retry(key="k") == 2
    either.run(app)
    assert (parent.result(id), calls) == (3, ["alert", "log"])


def test_a_cancelled_flow_shows_what_was_done_and_starts_anew(either, app, echo):
    starts = []

    @app.task(keep_result=60, key="k", queue="parents")
    def parent(job):
        job.step("start", starts.append, time.time())
        keyed = [echo.using(key="same").child(n) for n in range(2)]
        return job.join(job.spawn("parts", [*keyed, echo.child(2)]), allow_failures=True)

    id, key = parent.send(), "k"
    either.run(app, queues=["parents"])
    assert parent.cancel(key=key, with_children=True) == 4
    status = parent.status(key=key)
    assert (status.state, status.done, status.total) == ("dead", 0, 3)
    parent.retry(id, from_start=True)
    either.run(app)
    assert (parent.result(id), len(starts), parent.cancel(key=key)) == ([0, 1, 2], 2, 0)
