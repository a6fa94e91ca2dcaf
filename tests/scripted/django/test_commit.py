"""Sending on commit."""

import asyncio
import contextlib
import contextvars
import json
import os
import subprocess
import sys
import uuid
from unittest import mock

import ftqueue
import pytest
from asgiref.sync import async_to_sync
from django.db import transaction
from django.test import TestCase
from ftqueue.django import send_on_commit
from shop.models import Order
from shop.queue import app
from shop.tasks import ship
from support import TIMEOUT, waiting

ID = uuid.UUID(int=1)


@contextlib.contextmanager
def rolled_back(using="default"):
    with transaction.atomic(using):
        yield
        transaction.set_rollback(True, using)


def test_only_what_commits_is_sent_and_only_afterwards(postgres, client):
    with transaction.atomic():
        ship.send(ID)
        with rolled_back():
            ship.send(uuid.uuid4())
        assert not waiting(client)
    with rolled_back():
        ship.send(uuid.uuid4())
    assert [json.loads(item.body) for item in waiting(client)] == [{"order": str(ID)}]


WAYS = {
    "send": (lambda: ship.send(ID), None),
    "send_many": (lambda: ship.send_many([{"order": ID}]), [None]),
    "send_on_commit": (lambda: send_on_commit(ship, ID), None),
    "publish": (lambda: app.publish("sold").stored, 0),
    "send_async": (lambda: async_to_sync(ship.send_async)(ID), None),
    "send_many_async": (lambda: async_to_sync(ship.send_many_async)([{"order": ID}]), [None]),
    "publish_async": (lambda: async_to_sync(app.publish_async)("sold").stored, 0),
    "asyncio.run": (lambda: asyncio.run(ship.send_async(ID)), None),
}


@pytest.mark.parametrize("way", WAYS)
def test_each_way_to_send_waits_for_the_commit(postgres, client, way):
    send, returned = WAYS[way]
    client.subscribe("default", "sold")
    with rolled_back():
        send()
    with transaction.atomic():
        assert (send(), waiting(client)) == (returned, [])
    assert len(waiting(client)) == 1
    send()
    assert len(waiting(client)) == 2


@pytest.mark.parametrize("signal", [ship.signal, async_to_sync(ship.signal_async)], ids=["plain", "async"])
def test_a_signal_follows_the_send_of_its_transaction(postgres, client, signal):
    value = ["as it was sent"]
    with transaction.atomic():
        ship.using(key="7").send(ID)
        with rolled_back():
            signal("7", "paid", "undone")
        assert signal("7", "paid", value) is False
        value.clear()
    assert [json.loads(it.body) for it in client.get_item("default", key="7").saved.signals] == [["as it was sent"]]
    with pytest.raises(ftqueue.InvalidRequest), transaction.atomic():
        signal("7", "paid", [Order.objects.create().id.hex] * 1_000)
    assert not Order.objects.exists()


def test_a_hook_sees_the_context_of_the_send(postgres, client, monkeypatch):
    tenant = contextvars.ContextVar("tenant", default="none")

    class Tenant(ftqueue.Hook):
        def around_send(self, send):
            send.headers["tenant"] = tenant.get()
            return contextlib.nullcontext()

    monkeypatch.setattr(app, "_hooks", [Tenant()])
    with transaction.atomic():
        token = tenant.set("ada")
        ship.send(ID)
        tenant.reset(token)
    assert [item.headers["tenant"] for item in waiting(client)] == ["ada"]


def test_a_project_that_does_not_list_the_package_waits_too(client):
    program = """
import ftqueue
from django.conf import settings
from django.db import transaction
task = ftqueue.App().task(lambda job: None, name="task")
assert task.send() == 1
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
with transaction.atomic():
    task.send()
    transaction.set_rollback(True)
transaction.set_autocommit(False)
transaction.get_connection().cursor().execute("CREATE TABLE orders (id int)").execute("INSERT INTO orders VALUES (1)")
task.send()
transaction.rollback()
assert task.send() == 2
"""
    subprocess.run(
        [sys.executable, "-c", program], check=True, timeout=TIMEOUT, env=os.environ | {"DJANGO_SETTINGS_MODULE": ""}
    )


def test_a_send_waits_for_all_databases(postgres, client):
    with transaction.atomic(), rolled_back("other"):
        ship.send(ID)
    with transaction.atomic("other"):
        with transaction.atomic():
            ship.send(ID)
        assert not waiting(client)
    assert len(waiting(client)) == 1


def test_without_autocommit_a_send_in_atomic_waits_for_the_manual_commit(postgres, client):
    others = []
    transaction.set_autocommit(False)
    with transaction.atomic():
        ship.send(uuid.uuid4())
    transaction.rollback()
    with transaction.atomic():
        ship.send(ID)
        transaction.on_commit(lambda: others.append("ran"))
        with rolled_back():
            ship.send(uuid.uuid4())
    assert not waiting(client)
    transaction.commit()
    assert (len(waiting(client)), others) == (1, [])
    transaction.set_autocommit(True)
    assert ([json.loads(item.body) for item in waiting(client)], others) == ([{"order": str(ID)}], ["ran"])


def test_without_autocommit_a_send_outside_atomic_waits_once_there_is_a_write(postgres, client):
    transaction.set_autocommit(False)
    Order.objects.count()
    assert ship.send(ID) == 1
    for end in (transaction.rollback, transaction.commit):
        Order.objects.create()
        assert (ship.send(ID), len(waiting(client))) == (None, 1)
        end()
    assert ship.send(ID) == 3


def test_a_send_outside_a_transaction_needs_no_database(client):
    with mock.patch("psycopg.connect", side_effect=AssertionError):
        ship.send(ID)
    assert len(waiting(client)) == 1


def test_wrong_arguments_roll_the_transaction_back(postgres, client):
    with pytest.raises(TypeError), transaction.atomic():
        ship.send(Order.objects.create())
    assert not Order.objects.exists()


@pytest.mark.parametrize(
    "options", [{"delay": 63e6}, {"priority": 10}, {"queue": "q" * 101}, {"headers": {"long": "x" * 1_200_000}}]
)
def test_a_job_that_the_cluster_would_refuse_rolls_the_transaction_back(postgres, client, options):
    with pytest.raises(ftqueue.InvalidRequest), transaction.atomic():
        ship.using(**options).send(Order.objects.create().id)
    assert not Order.objects.exists()


def test_a_full_queue_does_not_lose_the_later_jobs_of_a_commit(postgres, client):
    client.set_queue("full", max_items=1)
    with pytest.raises(ftqueue.Full), transaction.atomic():
        for queue in ("full", "full", "default", "full", "default"):
            ship.using(queue=queue).send(ID)
        with rolled_back():
            ship.send(ID)
    assert (len(waiting(client, "full")), len(waiting(client))) == (1, 2)


def test_a_commit_waits_only_once_for_a_cluster_that_is_down(postgres, client):
    down = mock.patch.object(ftqueue.Client, "push", side_effect=ftqueue.Unavailable("down"))
    with down as push, pytest.raises(ftqueue.Unavailable), transaction.atomic():
        ship.send(ID)
        ship.send(ID)
    assert push.call_count == 1


def test_a_test_of_the_project_can_run_the_callbacks(postgres, client):
    with rolled_back(), TestCase.captureOnCommitCallbacks(execute=True):
        ship.send(ID)
    assert len(waiting(client)) == 1
