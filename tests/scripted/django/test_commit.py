"""Sending on commit."""

import contextlib
import json
import uuid
from unittest import mock

import ftqueue
import pytest
from django.db import transaction
from django.test import TestCase
from ftqueue.django import send_on_commit
from shop.models import Order
from shop.tasks import ship
from support import waiting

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


def test_without_autocommit_a_send_in_atomic_waits_for_the_manual_commit(postgres, client):
    others = []
    transaction.set_autocommit(False)
    with transaction.atomic():
        send_on_commit(ship, uuid.uuid4())
    transaction.rollback()
    with transaction.atomic():
        send_on_commit(ship, ID)
        transaction.on_commit(lambda: others.append("ran"))
        with rolled_back():
            send_on_commit(ship, uuid.uuid4())
    assert not waiting(client)
    transaction.commit()
    assert (len(waiting(client)), others) == (1, [])
    transaction.set_autocommit(True)
    assert ([json.loads(item.body) for item in waiting(client)], others) == ([{"order": str(ID)}], ["ran"])


def test_without_autocommit_a_send_outside_atomic_warns_that_it_does_not_wait(postgres, client, caplog):
    Order.objects.create()
    send_on_commit(ship, ID)
    assert "autocommit" not in caplog.text
    transaction.set_autocommit(False)
    send_on_commit(ship, ID)
    assert len(waiting(client)) == 2 and "'default' has autocommit off" in caplog.text


def test_a_send_outside_a_transaction_needs_no_database(client):
    with mock.patch("psycopg.connect", side_effect=AssertionError):
        send_on_commit(ship, ID)
    assert len(waiting(client)) == 1


def test_wrong_arguments_roll_the_transaction_back(postgres, client):
    with pytest.raises(TypeError), transaction.atomic():
        send_on_commit(ship, Order.objects.create())
    assert not Order.objects.exists()


@pytest.mark.parametrize(
    "options", [{"delay": 63e6}, {"priority": 10}, {"queue": "q" * 101}, {"headers": {"long": "x" * 1_200_000}}]
)
def test_a_job_that_the_cluster_would_refuse_rolls_the_transaction_back(postgres, client, options):
    with pytest.raises(ftqueue.InvalidRequest), transaction.atomic():
        send_on_commit(ship.using(**options), Order.objects.create().id)
    assert not Order.objects.exists()


def test_a_full_queue_does_not_lose_the_later_jobs_of_a_commit(postgres, client):
    client.set_queue("full", max_items=1)
    with pytest.raises(ftqueue.Full), transaction.atomic():
        for queue in ("full", "full", "default", "full", "default"):
            send_on_commit(ship.using(queue=queue), ID)
        with rolled_back():
            send_on_commit(ship, ID)
    assert (len(waiting(client, "full")), len(waiting(client))) == (1, 2)


def test_a_commit_waits_only_once_for_a_cluster_that_is_down(postgres, client):
    down = mock.patch.object(ftqueue.Client, "push", side_effect=ftqueue.Unavailable("down"))
    with down as push, pytest.raises(ftqueue.Unavailable), transaction.atomic():
        send_on_commit(ship, ID)
        send_on_commit(ship, ID)
    assert push.call_count == 1


def test_a_test_of_the_project_can_run_the_callbacks(postgres, client):
    with rolled_back(), TestCase.captureOnCommitCallbacks(execute=True):
        send_on_commit(ship, ID)
    assert len(waiting(client)) == 1
