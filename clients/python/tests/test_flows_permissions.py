"""A parent whose worker may start its children, but not read their results."""

import hashlib
import operator

import pytest
from support import until

import ftqueue
from ftqueue.testing import redirect_apps

pytestmark = pytest.mark.ftqueue(replicas=1, secure=True)
TOKEN = "ftq_" + "a" * 43


def allow(cluster, *, read):
    """Gives the parents' worker its permissions."""
    file = cluster.folder / "certs/callers.toml"
    others = file.read_text().partition("[callers.parents]")[0]
    permissions = f'work = ["default"]\npush = ["children"]\nread = {read!r}\n'
    file.write_text(
        f'{others}[callers.parents]\ntokens = ["sha256:{hashlib.sha256(TOKEN.encode()).hexdigest()}"]\n{permissions}'
    )
    cluster.kill(0)
    cluster.start(0)
    cluster.wait()


def run_parents(cluster, app):
    with redirect_apps(cluster.client(token=TOKEN, token_file=None, timeout=30)):
        app.run(until_empty=True, queues=["default"], declare=False)


def flow(cluster, join):
    """Its children have ended, and the parent has run once since."""
    app, sums = ftqueue.App(), []
    child = app.task(lambda job, n: n, name="child", queue="children")
    parent = app.task(
        lambda job: sums.append(join(job, [child.child(n) for n in (1, 2)])), name="parent", max_attempts=1
    )
    id = parent.send()
    allow(cluster, read=[])
    run_parents(cluster, app)
    cluster.run(app, queues=["children"])
    run_parents(cluster, app)
    return app, id, sums


@pytest.mark.parametrize(
    "join",
    [
        lambda job, children: sum(job.join(job.spawn("all", children))),
        lambda job, children: job.fold("all", children, 0, operator.add),
    ],
    ids=["join", "fold"],
)
def test_it_waits_without_using_attempts_until_it_has_the_permission(cluster, client, join):
    app, id, sums = flow(cluster, join)
    job = client.get_item("default", id=id)
    assert (job.state in ("delayed", "ready"), job.attempts, sums) == (True, 0, [])
    assert job.last_error.startswith("waits for a worker with other code: ") and "children" in job.last_error
    allow(cluster, read=["children"])
    until(lambda: run_parents(cluster, app) or sums)
    assert sums == [3]


def test_it_needs_no_permission_for_results_that_it_does_not_get(cluster, client):
    flow(cluster, lambda job, children: job.spawn("all", children))
    assert not client.list_items("default")
