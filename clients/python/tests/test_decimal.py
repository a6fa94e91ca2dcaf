"""Each job has its own decimal context."""

import decimal

import pytest

import ftqueue
from ftqueue.testing import Cluster

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.mark.parametrize("kind", ["plain", "async", "wrapped"])
def test_a_job_inherits_the_decimal_context_and_changes_only_its_copy(fake_or_shared, kind):
    app, seen = ftqueue.App(), []

    def plain(job):
        seen.append(decimal.getcontext().prec)
        decimal.getcontext().prec = 3

    async def awaited(job):
        plain(job)

    task = app.task({"plain": plain, "async": awaited, "wrapped": lambda job: awaited(job)}[kind], name="round")
    task.send()
    task.send()
    with decimal.localcontext(prec=12) as of_app:
        if isinstance(fake_or_shared, Cluster):
            app.run(until_empty=True)
        else:
            fake_or_shared.run(app)
    assert (seen, of_app.prec) == ([12, 12], 12)
