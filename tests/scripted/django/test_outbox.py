"""The adapters of the outbox, on PostgreSQL. clients/python/tests/test_outbox.py has the rules of its core."""

import asyncio
import contextlib
import json
import os
import signal
import subprocess
import sys
from unittest import mock

import django
import ftqueue
import pytest
import sqlalchemy as sa
from asgiref.sync import async_to_sync
from django.apps import apps
from django.conf import settings
from django.core.management import CommandError, call_command
from django.db import OperationalError, connection, transaction
from django.test import override_settings
from ftqueue._outbox.table import QueryFailed, Table
from ftqueue.django import outbox
from ftqueue.django.outbox.models import Row
from shop import alchemy, tasks
from shop.models import Order, Step
from sqlalchemy.ext.asyncio import AsyncSession
from support import HERE, TIMEOUT, until, waiting, work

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


def test_signals_and_cancels_follow_their_send_and_their_transaction(alchemy_table, client):
    async def with_alchemy():
        async with AsyncSession(alchemy.async_engine) as session, session.begin():
            await alchemy.outbox.signal_async(session, note, "a", "paid", 3)
            await alchemy.outbox.cancel_async(session, note, "d")
        await alchemy.outbox.relay_async(alchemy.async_engine, until_empty=True)
        await alchemy.async_engine.dispose()

    for commits in (False, True):
        with transaction.atomic():
            for key in "abcd":
                outbox.send(note.using(key=key), 0)
            outbox.signal(note, "a", "paid", 1)
            async_to_sync(outbox.signal_async)(note, "a", "paid", 2)
            outbox.cancel(note, key="b")
            async_to_sync(outbox.cancel_async)(note, "c")
            with pytest.raises(TypeError, match="by its key"):
                outbox.cancel(note, 7)
            transaction.set_rollback(not commits)
    outbox.relay(until_empty=True)
    asyncio.run(with_alchemy())
    first, *others = (client.get_item("default", key=key) for key in "abcd")
    assert [signal.body for signal in first.saved.signals] == [b"1", b"2", b"3"]
    assert [job.last_error for job in others] == ["cancelled"] * 3 and not Row.objects.exists()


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
    def lose_the_race(table, target, ids):
        monkeypatch.setattr(Table, "_new_batch", new_batch)
        # The other relay read the table when only the second row was committed.
        new_batch(table, target, ids[1:2])
        return new_batch(table, target, ids)

    new_batch = Table._new_batch
    with alchemy.engine.begin() as connection:
        alchemy.outbox.send_many(connection, note, [{"number": number} for number in range(3)])
    monkeypatch.setattr(Table, "_new_batch", lose_the_race)
    alchemy.outbox.relay(alchemy.autocommit_engine, until_empty=True)
    assert numbers(client) == [1, 0, 2]


def test_a_locked_row_holds_up_only_its_queue(alchemy_table, client):
    with alchemy.engine.begin() as session:
        alchemy.outbox.send(session, note, 1)
        alchemy.outbox.send(session, note.using(queue="other"), 2)
    with alchemy.engine.begin() as operator:
        operator.execute(alchemy.outbox.table.select().order_by("id").limit(1).with_for_update())
        with pytest.raises(QueryFailed, match="lock timeout"):
            alchemy.outbox.relay(alchemy.engine, until_empty=True)
    assert (numbers(client), numbers(client, "other")) == ([], [2])


def test_a_sender_needs_only_insert_and_a_relay_tells_if_rows_are_hidden(alchemy_table, client, caplog):
    table = alchemy.outbox.table.fullname
    with alchemy.engine.connect() as session:
        session.exec_driver_sql(f"""CREATE ROLE narrow; GRANT USAGE ON SCHEMA public TO narrow;
            GRANT INSERT ON {table} TO narrow; GRANT USAGE ON {table}_id_seq TO narrow; SET LOCAL ROLE narrow""")
        alchemy.outbox.send(session, note, 1)
        session.exec_driver_sql(f"""RESET ROLE; GRANT ALL ON {table} TO narrow;
            ALTER TABLE {table} ENABLE ROW LEVEL SECURITY; SET LOCAL ROLE narrow""")
        alchemy.outbox.relay(session, until_empty=True)
        session.exec_driver_sql(f"RESET ROLE; CREATE POLICY p ON {table} TO narrow USING (true); SET LOCAL ROLE narrow")
        alchemy.outbox.relay(session, until_empty=True)
    assert (numbers(client), caplog.text.count("row-level security")) == ([1], 1)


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


@pytest.mark.parametrize("name", [None, "of an older relay"])
def test_a_crash_of_the_database_undoes_no_commit_whose_job_was_sent(postgres, client, name):
    def is_back():
        connection.close()
        with contextlib.suppress(OperationalError):
            return wal_writer() not in (None, writer)

    def wal_writer():
        query = "SELECT max(pid) FROM pg_stat_activity WHERE backend_type = 'walwriter'"
        return connection.cursor().execute(query).fetchone()[0]

    # Without this process, a commit that does not wait for the disk stays in memory.
    writer = until(wal_writer)
    connection.cursor().execute("CHECKPOINT; SET synchronous_commit = off")
    os.kill(writer, signal.SIGSTOP)
    try:
        with transaction.atomic():
            Order.objects.create()
            outbox.send(note, 1)
        Row.objects.update(batch=name)
        with mock.patch.object(Table, "delete", side_effect=SystemExit), pytest.raises(SystemExit):
            outbox.relay(until_empty=True)
    finally:
        os.kill(writer, signal.SIGKILL)
        until(is_back)
    assert (numbers(client), Order.objects.count(), Row.objects.count()) == ([1], 1, 1)
    outbox.relay(until_empty=True)
    assert (numbers(client), Row.objects.count()) == ([1], 0)


def test_a_relay_reads_the_table_that_the_sends_of_its_engine_write(alchemy_table, client):
    engine = alchemy.engine.execution_options(schema_translate_map={None: "Tenant 1"})
    with engine.begin() as tenant, alchemy.engine.begin() as public:
        tenant.execute(sa.schema.CreateSchema("Tenant 1"))
        alchemy.outbox.table.create(tenant)
        alchemy.outbox.send(tenant, note, 1)
        alchemy.outbox.send(public, note, 2)
    alchemy.outbox.relay(engine, until_empty=True)
    assert numbers(client) == [1]


def test_async_sends_of_django_are_part_of_the_transaction(postgres, client):
    async def view():
        await outbox.send_async(note, 1)
        await outbox.send_many_async(note, [{"number": 2}])
        await outbox.publish_async("noted", {"number": 3}, priority=2)

    client.subscribe("events", "noted")
    for commits in (False, True):
        with transaction.atomic():
            async_to_sync(view)()
            transaction.set_rollback(not commits)
    outbox.relay(until_empty=True)
    assert numbers(client) == [1, 2] and [item.priority for item in waiting(client, "events")] == [2]


def test_the_app_and_the_relay_share_sqlite(client, tmp_path):
    subprocess.run([sys.executable, "on_sqlite.py", tmp_path / "db"], cwd=HERE, check=True, timeout=TIMEOUT)
    assert numbers(client) == [1, 2]
