"""The adapters of the outbox, on PostgreSQL. clients/python/tests/test_outbox.py has the rules of its core."""

import asyncio
import json

import django
import ftqueue
import pytest
from django.apps import apps
from django.conf import settings
from django.core.management import CommandError, call_command
from django.db import transaction
from django.test import override_settings
from ftqueue._outbox.table import Table
from ftqueue.django import outbox
from ftqueue.django.outbox.models import Row
from shop import alchemy, tasks
from shop.models import Order, Step
from sqlalchemy.ext.asyncio import AsyncSession
from support import TIMEOUT, waiting, work

note = ftqueue.App().task(lambda job, number: None, name="note")


def numbers(client, queue="default"):
    return [json.loads(item.body)["number"] for item in waiting(client, queue)]


def test_only_the_app_of_the_outbox_has_a_table_and_its_migration_is_current(postgres):
    assert not list(apps.get_app_config("ftqueue").get_models())
    call_command("makemigrations", "ftqueue_outbox", check=True, dry_run=True)
    assert [field.name for field in Row._meta.fields] == alchemy.outbox.table.columns.keys()


def test_a_row_that_commits_after_later_ones_is_sent_too(postgres, client):
    with transaction.atomic("other"):
        outbox.Outbox("other").send(note, 1)
        with pytest.raises(transaction.TransactionManagementError, match="rollback of 'other'"):
            outbox.send(note, 0)
        with transaction.atomic():
            outbox.send(note, 2)
        outbox.relay(until_empty=True)
    call_command("ftqueue_relay", "--until-empty", "--database=other")
    assert numbers(client) == [2, 1]


def test_the_command_fails_if_rows_are_left(postgres, client):
    client.subscribe("default", "order.*")
    client.set_queue("default", max_items=2)
    for number, topic in enumerate(["order.placed", "order.paid", "order.placed"]):
        outbox.publish(topic, {"number": number}, group="7")
    with pytest.raises(CommandError, match="QUEUE_AT_LIMIT"):
        call_command("ftqueue_relay", "--until-empty")
    assert numbers(client) == [0, 1] and "QUEUE_AT_LIMIT" in Row.objects.get().error


@pytest.mark.skipif(django.VERSION < (6,), reason="it has no django.tasks")
@override_settings(TASKS=settings.TASKS | {"outbox": settings.TASKS["default"] | {"OPTIONS": {"outbox": True}}})
def test_a_task_of_django_goes_through_the_outbox(postgres, client):
    for commits in (False, True):
        with transaction.atomic():
            result = tasks.confirm.using(backend="outbox", priority=2).enqueue(str(Order.objects.create().id))
            assert Row.objects.count() == 1 and not result.enqueued_at
            transaction.set_rollback(not commits)
    assert result.enqueued_at and not waiting(client, "mail")
    outbox.relay(until_empty=True)
    assert [item.priority for item in waiting(client, "mail")] == [2]
    work()
    assert Step.objects.get().order == Order.objects.get()


def test_a_relay_takes_no_rows_if_another_has_just_taken_some_of_them(alchemy_table, client, monkeypatch):
    def lose_the_race(table, ids):
        monkeypatch.setattr(Table, "_new_batch", new_batch)
        # The other relay read the table when only the second row was committed.
        new_batch(table, ids[1:2])
        return new_batch(table, ids)

    new_batch = Table._new_batch
    with alchemy.engine.begin() as connection:
        alchemy.outbox.send_many(connection, note, [{"number": number} for number in range(3)])
    monkeypatch.setattr(Table, "_new_batch", lose_the_race)
    alchemy.outbox.relay(alchemy.autocommit_engine, until_empty=True)
    assert numbers(client) == [1, 0, 2]


def test_async_sessions_and_a_relay_in_their_event_loop(alchemy_table, ftqueue_cluster, client):
    async def main():
        async with AsyncSession(alchemy.async_engine) as session:
            with pytest.raises(TypeError, match="send_async"):
                alchemy.outbox.send(session, note, 0)
            await alchemy.outbox.send_async(session, note, 0)
            await session.rollback()
            await alchemy.outbox.send_async(session, note, 1)
            await alchemy.outbox.send_many_async(session, note, [{"number": 2}])
            await alchemy.outbox.relay_async(await session.connection(), until_empty=True)
            assert numbers(client) == [1, 2]
            relay = asyncio.create_task(alchemy.outbox.relay_async(alchemy.async_engine))
            await alchemy.outbox.publish_async(session, "noted", {"number": 3})
            await session.commit()
        assert await ftqueue_cluster.async_client().receive("events", wait=TIMEOUT)
        relay.cancel()
        with pytest.raises(asyncio.CancelledError):
            await relay
        await alchemy.async_engine.dispose()

    client.subscribe("events", "noted")
    asyncio.run(main())
    assert (numbers(client), numbers(client, "events")) == ([1, 2], [3])
