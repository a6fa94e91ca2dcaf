"""Sending on commit, and the outbox of docs/django.md."""

import contextlib
import json
import re
import uuid
from unittest import mock

import pytest
from django.db import transaction
from django.test import TestCase
from ftqueue.django import send_on_commit
from ftqueue.testing import redirect_apps
from shop.models import Order, Outbox, Step
from shop.outbox import empty_outbox, send_through_outbox
from shop.queue import app
from shop.tasks import charge, ship
from support import HERE, TIMEOUT, manage, waiting, work

ID = uuid.UUID(int=1)


@contextlib.contextmanager
def rolled_back(using="default"):
    with transaction.atomic(using):
        yield
        transaction.set_rollback(True, using)


def test_only_what_commits_is_sent_and_only_afterwards(postgres, client):
    with transaction.atomic():
        send_on_commit(ship, ID)
        with rolled_back():
            send_on_commit(ship, uuid.uuid4())
        assert not waiting(client)
    with rolled_back():
        send_on_commit(ship, uuid.uuid4())
    assert [json.loads(item.body) for item in waiting(client)] == [{"order": str(ID)}]


def test_a_send_waits_for_all_databases(postgres, client):
    with transaction.atomic(), rolled_back("other"):
        send_on_commit(ship, ID)
    with transaction.atomic("other"):
        with transaction.atomic():
            send_on_commit(ship, ID)
        assert not waiting(client)
    assert len(waiting(client)) == 1


def test_a_send_outside_a_transaction_needs_no_database(client):
    with mock.patch("psycopg.connect", side_effect=AssertionError):
        send_on_commit(ship, ID)
    assert len(waiting(client)) == 1


def test_wrong_arguments_roll_the_transaction_back(postgres, client):
    with pytest.raises(TypeError), transaction.atomic():
        send_on_commit(ship, Order.objects.create())
    assert not Order.objects.exists()


def test_a_test_of_the_project_can_run_the_callbacks(postgres, client):
    with rolled_back(), TestCase.captureOnCommitCallbacks(execute=True):
        send_on_commit(ship, ID)
    assert len(waiting(client)) == 1


def test_the_page_shows_the_outbox_of_the_shop():
    recipe = (HERE.parents[2] / "docs/django.md").read_text().partition("## An outbox")[2].partition("\n## ")[0]
    blocks = re.findall(r"^```python\n# (\S+)\n(.*?)^```$", recipe, re.MULTILINE | re.DOTALL)
    assert len(blocks) == 2
    for file, block in blocks:
        assert block in (HERE / file).read_text()


def test_the_outbox_loses_and_doubles_nothing(postgres, ftqueue_cluster, client):
    def buy():
        with transaction.atomic():
            send_through_outbox(charge, order=Order.objects.create().id)

    app.declare()
    buy()
    assert not Outbox.objects.exists()
    with rolled_back():
        buy()

    # The process dies between the commit and the push, and another one between the push and the delete.
    for where in ("ftqueue.Client.push", "shop.models.Outbox.delete"):
        program = f"""if True:
            import os, unittest.mock, django.db.transaction, shop.models, shop.outbox, shop.tasks
            with unittest.mock.patch({where!r}, lambda *_: os._exit(9)), django.db.transaction.atomic():
                shop.outbox.send_through_outbox(shop.tasks.charge, order=shop.models.Order.objects.create().id)
        """
        with manage("shell", "--command", program) as process:
            assert process.wait(TIMEOUT) == 9
    ftqueue_cluster.kill(0)
    with redirect_apps(ftqueue_cluster.client(timeout=0.2)):
        buy()
    ftqueue_cluster.start(0)
    ftqueue_cluster.wait()

    work("--queues", "billing")
    assert (Order.objects.count(), Outbox.objects.count(), Step.objects.count()) == (4, 3, 2)
    assert [schedule.name for schedule in client.list_schedules("outbox")] == ["empty_outbox"]
    empty_outbox.send()
    work()
    assert not Outbox.objects.exists()
    assert sorted(Step.objects.values_list("order", flat=True)) == sorted(Order.objects.values_list("id", flat=True))
