"""A worker's connections to PostgreSQL."""

import asyncio
import threading

import ftqueue
import pytest
from asgiref.sync import sync_to_async
from django.db import connection
from shop.models import Order, Step
from shop.tasks import charge, ship
from support import manage, stop, until, waiting


@pytest.mark.parametrize("task", [charge, ship], ids=["thread", "async"])
def test_a_worker_recovers_from_a_restart(postgres, client, task):
    order = Order.objects.create().id
    with manage("ftqueue_worker", "--concurrency", "1", "--queues", task.queue) as worker:
        task.send(order)
        until(lambda: not waiting(client, task.queue))
        postgres.stop()
        task.send(order)
        until(lambda: any("OperationalError" in item.last_error for item in waiting(client, task.queue)))
        postgres.start()
        until(lambda: not waiting(client, task.queue))
        stop(worker)
    connection.close()
    assert Step.objects.count() == 2


def test_with_health_checks_a_restart_between_jobs_costs_no_attempt(postgres, client):
    order = Order.objects.create().id
    client.set_queue("billing", max_attempts=1)
    flags = ["--concurrency", "1", "--queues", "billing", "--no-declare"]
    with manage("ftqueue_worker", *flags, SHOP_HEALTH_CHECKS="1"):
        for _ in range(2):
            charge.send(order)
            until(lambda: all(item.state == "dead" for item in waiting(client, "billing")))
            postgres.stop()
            postgres.start()
    connection.close()
    assert Step.objects.count() == 2


def test_async_jobs_have_their_own_connections_and_close_them(postgres, client):
    app, sessions, both = ftqueue.App(), [], threading.Barrier(2, timeout=30)

    def query(sql, *parameters):
        with connection.cursor() as cursor:
            cursor.execute(sql, parameters)
            return cursor.fetchone()[0]

    @app.task
    async def look(job):
        sessions.append(await sync_to_async(query)("SELECT pg_backend_pid()"))
        await asyncio.to_thread(both.wait)

    look.send_many([{}, {}])
    app.run(until_empty=True)
    assert len(set(sessions)) == 2
    until(lambda: not query("SELECT count(*) FROM pg_stat_activity WHERE pid = ANY(%s)", sessions))
