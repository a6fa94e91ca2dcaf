"""A worker's connections to PostgreSQL."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import ftqueue
import psycopg
import pytest
from asgiref.sync import sync_to_async
from django.db import OperationalError, connection, connections, transaction
from shop.models import Order, Step
from shop.tasks import charge, ship
from support import manage, stop, until, waiting, work

INTERVAL = "client_connection_check_interval"


def query(sql, *parameters):
    with connection.cursor() as cursor:
        cursor.execute(sql, parameters)
        return cursor.fetchone()[0]


@pytest.fixture
def pool(postgres):
    """Of one connection."""
    connection.close()
    options = {"pool": {"min_size": 1, "timeout": 5}}
    with mock.patch.dict(connection.settings_dict, CONN_MAX_AGE=0, OPTIONS=options):
        yield connection.pool
        connection.close()
        connection.close_pool()


def in_job(function):
    app, results = ftqueue.App(), []
    app.task(lambda job: results.append(function()), name="call").send()
    app.run(until_empty=True, raise_errors=True)
    return results[0]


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

    @app.task
    async def look(job):
        sessions.append(await sync_to_async(query)("SELECT pg_backend_pid()"))
        await asyncio.to_thread(both.wait)

    look.send_many([{}, {}])
    app.run(until_empty=True)
    assert len(set(sessions)) == 2
    until(lambda: not query("SELECT count(*) FROM pg_stat_activity WHERE pid = ANY(%s)", sessions))


def test_to_thread_returns_its_connection_to_the_pool(pool, client):
    app, counts = ftqueue.App(), []

    @app.task
    async def count(job):
        counts.append(await asyncio.to_thread(Order.objects.count))
        counts.append(await Order.objects.acount())

    count.send()
    app.run(until_empty=True, raise_errors=True)
    assert counts == [0, 0]


def test_a_thread_that_ends_returns_its_connection_to_the_pool(pool, client):
    def fan_out():
        with ThreadPoolExecutor(1) as threads:
            threads.submit(Order.objects.count).result()
        thread = threading.Thread(target=Order.objects.create)
        thread.start()
        thread.join()
        return Order.objects.count()

    assert in_job(fan_out) == 1


def test_a_single_thread_keeps_its_connection_between_calls(pool, client):
    def look():
        with ThreadPoolExecutor(1) as thread:
            thread.submit(Order.objects.count).result()
            return thread.submit(lambda: connection.connection is not None).result()

    assert in_job(look)


def test_a_call_on_a_thread_leaves_an_open_transaction_alone(pool, client):
    def begin():
        transaction.atomic().__enter__()
        return connections["default"]

    def look():
        with ThreadPoolExecutor(2) as threads:
            return threads.submit(begin).result().connection is not None

    assert in_job(look)


def test_a_shared_thread_keeps_a_plain_connection_until_it_breaks(postgres, client):
    def look():
        with ThreadPoolExecutor(2) as threads:
            kept = threads.submit(lambda: query("SELECT 1") and connections["default"]).result().connection

        def end_session():
            with pytest.raises(OperationalError):
                query("SELECT pg_terminate_backend(pg_backend_pid())")
            return connections["default"]

        with ThreadPoolExecutor(2) as threads:
            return kept is not None, threads.submit(end_session).result().connection

    assert in_job(look) == (True, None)


def test_the_query_of_a_killed_job_ends(postgres, client):
    order = Order.objects.create()
    blocked = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    with transaction.atomic():
        connection.cursor().execute("LOCK shop_step")
        with manage("ftqueue_worker", "--processes", "0", "--queues", "billing"):
            # The plain client does not wait for the commit.
            client.push(charge.queue, [charge.item(order.id)])
            until(lambda: query(blocked))
        until(lambda: not query(blocked))
    assert not Step.objects.exists()


@pytest.mark.parametrize(
    ("settings", "interval"),
    [({"AUTOCOMMIT": False}, "1s"), ({"OPTIONS": {"options": f"-c {INTERVAL}=0"}}, "0")],
    ids=["manual", "chosen"],
)
def test_the_check_interval_outlasts_a_rollback_and_yields_to_the_project(postgres, client, settings, interval):
    def look():
        query("SELECT 1")
        transaction.rollback()
        return query(f"SHOW {INTERVAL}"), transaction.get_autocommit()

    with mock.patch.dict(connection.settings_dict, settings):
        assert in_job(look) == (interval, settings.get("AUTOCOMMIT", True))


def test_the_check_interval_is_not_set_through_a_pooler(postgres, client):
    with mock.patch.object(psycopg.ConnectionInfo, "backend_pid", -7):
        assert in_job(lambda: query(f"SHOW {INTERVAL}")) == "0"


def test_a_server_that_refuses_the_check_interval_fails_no_job(postgres, client):
    with (
        mock.patch.dict(connection.settings_dict, AUTOCOMMIT=False),
        mock.patch("ftqueue.django._postgres._INTERVAL", "refused"),
        mock.patch("ftqueue.django._postgres._refusing", set()),
    ):
        assert in_job(lambda: (query(f"SHOW {INTERVAL}"), transaction.get_autocommit())) == ("0", False)


def test_a_worker_warns_of_a_pool_that_is_smaller_than_its_concurrency(pool, client, caplog):
    work("--concurrency", "1")
    assert "max_size" not in caplog.text
    work()
    assert "'default' has a pool of 1" in caplog.text and "max_size to 8" in caplog.text
