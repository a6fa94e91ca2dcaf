"""The fake cluster inside a `TestCase`, and the examples for Django of its page and of the outbox's."""

import contextlib
import re
import unittest
from uuid import UUID

import ftqueue
import pytest
from django.db import transaction
from django.tasks import task
from django.test import TestCase
from ftqueue.django import outbox, send_on_commit
from ftqueue.testing import FakeCluster
from shop import tasks
from shop.models import Order, Step
from support import HERE


@task(backend="kept")
def steps():
    return Step.objects.count()


def run_example(page):
    names = {}
    code = re.search(r"(?ms)^## Django$.*?^```python\n(.*?)^```$", (HERE.parents[2] / page).read_text())[1]
    exec(code, names)  # noqa: S102 - the example of a page
    return names


def run_case(case):
    """Calls it as Django's runner does. pytest alone would skip its transaction."""
    result = unittest.TestResult()
    unittest.defaultTestLoader.loadTestsFromTestCase(case).run(result)
    assert result.testsRun and result.wasSuccessful(), "\n".join(text for _, text in result.errors + result.failures)
    assert not Order.objects.exists()


def test_the_example_of_a_test_passes(postgres):
    run_case(run_example("docs/guide/testing.md")["BuyTest"])


def test_the_example_of_the_outbox_sends(postgres, ftqueue_fake):
    order = run_example("docs/guide/outbox.md")["order"]
    assert [(job.arguments, job.priority) for job in ftqueue_fake.sent(tasks.charge)] == [({"order": order.id}, 1)]
    assert [event.topic for event in ftqueue_fake.published()] == ["order.placed"]


@pytest.mark.parametrize("send", [ftqueue.Task.send, send_on_commit, outbox.send])
def test_a_send_counts_once_its_own_blocks_have_ended(postgres, send):
    class Case(TestCase):
        def test(self):
            fake, order = self.enterContext(FakeCluster()), Order.objects.create().id
            with contextlib.suppress(KeyError), transaction.atomic():
                send(tasks.ship, order)
                raise KeyError
            with self.captureOnCommitCallbacks(execute=True), transaction.atomic():
                send(tasks.charge, order)
                assert not fake.sent()
            assert [job.task for job in fake.sent()] == ["charge"]

    run_case(Case)


def test_an_async_test_shares_its_transaction_with_jobs_and_gets_results(postgres):
    class Case(TestCase):
        async def test(self):
            fake, order = self.enterContext(FakeCluster()), (await Order.objects.acreate()).id
            await tasks.ship.send_async(order)
            result = await steps.aenqueue()
            await fake.work()
            await result.arefresh()
            assert result.return_value == 1

    run_case(Case)


def test_a_step_can_have_a_transaction_but_cannot_be_inside_one(postgres):
    app = ftqueue.App()

    @app.task
    def child(job, order: UUID):
        return Order.objects.filter(id=order).count()

    @transaction.atomic
    def create() -> UUID:
        return Order.objects.create().id

    def flow(job):
        order = job.step("order", create)
        job.spawn("parts", child, [{"order": order}])
        assert job.join() == [1]

    class Case(TestCase):
        def test(self):
            fake = self.enterContext(FakeCluster())
            app.task(flow).send()
            fake.run(app)
            app.task(transaction.atomic(flow), name="wrong").send()
            with pytest.raises(ftqueue.FlowError, match="inside a transaction"):
                fake.run(app)
            assert Order.objects.count() == 1

    run_case(Case)
