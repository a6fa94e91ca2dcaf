"""Flows cross languages: see docs/reference/task-convention.md."""

import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import ftqueue
import pytest
from ftqueue.testing import Cluster, redirect_apps
from processes import Program, wait_for
from test_library import LIBRARY

CHILDREN = Path(__file__).parent / "children"
WORDS = [f"<é🙂{number}>" for number in range(120)]
arrived: list[tuple[datetime, int, set[str]]] = []
app = ftqueue.App(queue="python")
# It only has signatures, and never runs.
foreign = ftqueue.App()


@foreign.task(name="upper", queue="go")
def upper(job, text: str) -> str:
    raise NotImplementedError


@foreign.task(name="reverse", queue="node")
def reverse(job, text: str) -> str:
    raise NotImplementedError


@foreign.task(name="sentence", queue="go", keep_result=3600)
def sentence(job, results: list[str], end: str) -> str:
    raise NotImplementedError


@app.task(keep_result=3600)
def parent(job) -> list[str]:
    job.spawn("in Go", upper, [{"text": word} for word in WORDS])
    job.spawn("in TypeScript", reverse, [{"text": word} for word in WORDS])
    return list(job.join())


@pytest.fixture(scope="module", autouse=True)
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    go = tmp_path_factory.mktemp("go") / "worker"
    subprocess.run(["go", "build", "-o", go, CHILDREN / "main.go"], cwd=LIBRARY, check=True)
    with (
        Cluster(1) as cluster,
        redirect_apps(cluster.client(timeout=30)),
        Program([go], **cluster.environment),
        Program(["node", CHILDREN / "main.mjs"], **cluster.environment),
    ):
        yield cluster


def test_a_python_parent_gets_the_results_of_children_in_go_and_typescript(cluster: Cluster) -> None:
    id = parent.send()

    def has_ended() -> bool:
        cluster.run(app, queues=["python"])
        return parent.status(id).state in ("done", "dead")

    wait_for("the parent", has_ended)
    assert parent.result(id) == [word.upper() for word in WORDS] + [word[::-1] for word in WORDS]


def test_python_sends_a_batch_that_go_runs_with_children_in_typescript() -> None:
    id = sentence.after(reverse, [{"text": "olleh"}, {"text": "dlrow"}]).send(end="!")
    assert sentence.result(id, timeout=90) == "hello world!"


@foreign.task(name="later", queue="node", keep_result=3600)
def later(job, at: datetime, id: int) -> None:
    raise NotImplementedError


@app.task
def arrival(job, at: datetime, id: int, tags: set[str]) -> None:
    arrived.append((at, id, tags))


def test_dates_and_integers_cross_between_python_and_typescript(cluster: Cluster) -> None:
    at = datetime(2001, 9, 9, 1, 46, 40, tzinfo=UTC)
    for id in (7, 2**63):
        assert later.result(later.send(at, id), timeout=90) is None
    cluster.run(app, queues=["python"])
    assert sorted(arrived) == [(at + timedelta(seconds=1), id + 1, {"a"}) for id in (7, 2**63)]


@app.task(keep_result=3600)
def finish(job) -> list[str]:
    return job.wait_for("baton", timeout=3600, expect=list[str])


@foreign.task(name="runner", queue="go")
def runner(job, key: str) -> None:
    raise NotImplementedError


def test_a_signal_goes_from_each_language_to_a_job_of_another(cluster: Cluster) -> None:
    # Each library must shorten it in the same way.
    key = "é" * 80
    id = finish.using(key=key).send()
    cluster.run(app, queues=["python"])
    runner.using(queue="node", key=key).send(key)
    in_go = runner.using(key=key).send(key)
    wait_for("the wait in Go", lambda: runner.status(in_go).state == "waiting")
    assert runner.signal(key, "baton", ["python"])
    wait_for("the signal from TypeScript", lambda: finish.status(id).state != "waiting")
    cluster.run(app, queues=["python"])
    assert finish.result(id, timeout=90) == ["python", "go", "node"]


@dataclass
class Parcel:
    weight: int
    carrier: str = "post"


@foreign.task(name="weigh", queue="go", keep_result=3600)
def weigh(job, parcel: Parcel, gift: bool) -> int:
    raise NotImplementedError


@app.task(keep_result=3600)
def order(job) -> list[int]:
    job.spawn("parcels", weigh, [{"parcel": Parcel(3), "gift": False}])
    return list(job.join())


def test_go_ignores_an_unknown_field_that_is_empty_or_has_its_default(cluster: Cluster) -> None:
    id = order.send()

    def has_ended() -> bool:
        cluster.run(app, queues=["python"])
        return order.status(id).state in ("done", "dead")

    wait_for("the parent", has_ended)
    assert order.result(id) == [3]

    client = cluster.client()
    for field, id in {"gift": weigh.send(Parcel(3), True), "carrier": weigh.send(Parcel(3, "ship"), False)}.items():
        assert f'unknown field "{field}"' in wait_for("the misfit", lambda id=id: client.get_item("go", id=id).last_error)
