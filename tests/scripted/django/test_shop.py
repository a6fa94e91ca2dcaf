"""The shop goes through a rolling deploy, a restart of its database and a rollback, while customers buy."""

import contextlib

from django.db import connection
from ftqueue.django.outbox.models import Row
from shop.models import Order, Step
from support import TIMEOUT, manage, stop, until, waiting

STEPS = {1: ["charge", "confirm", "ship"], 2: ["charge", "confirm", "reward", "ship"]}
QUEUES = ["billing", "default", "mail"]
BUY = "from django.test import Client; assert all(Client().post('/buy').status_code == 200 for _ in range(3))"


def test_each_order_gets_each_step_once_and_nothing_is_left(postgres, client):
    orders = {}

    def start(release):
        return processes.enter_context(manage("ftqueue_worker", "--concurrency", "2", SHOP_RELEASE=str(release)))

    def buy(release):
        with manage("shell", "--no-imports", "--command", BUY, SHOP_RELEASE=str(release)) as web:
            assert web.wait(TIMEOUT) == 0
        until(lambda: not Row.objects.exists())
        orders.update({order.id: release for order in Order.objects.exclude(id__in=orders)})

    def items():
        return [item for queue in QUEUES for item in waiting(client, queue)]

    def declared():
        schedules = [schedule.name for schedule in client.list_schedules("default")]
        return schedules, client.get_queue("billing").max_attempts

    with contextlib.ExitStack() as processes:
        processes.enter_context(manage("ftqueue_relay"))
        old = start(1)
        buy(1)
        until(lambda: not items())
        of_release_1 = declared()
        assert of_release_1[0] == ["report"]

        # The web servers are new first. A new task and a new argument wait, and lose no attempt.
        buy(2)
        until(lambda: [(item.attempts, bool(item.last_error)) for item in items()] == [(0, True)] * 6)
        new = start(2)
        until(lambda: declared() == (["sales_report"], 50))
        until(lambda: not items())
        stop(old)

        # The database restarts while jobs need it.
        for queue in QUEUES:
            client.set_queue(queue, paused=True)
        buy(2)
        connection.close()
        postgres.stop()
        for queue in QUEUES:
            client.set_queue(queue, paused=False)
        until(lambda: {item.queue for item in items() if "OperationalError" in item.last_error} == set(QUEUES))
        postgres.start()
        until(lambda: not items())

        # The rollback.
        old = start(1)
        buy(1)
        stop(new)
        until(lambda: declared() == of_release_1)
        until(lambda: not items())
        stop(old)

    assert len(orders) == 12
    done = {id: sorted(Step.objects.filter(order=id).values_list("name", flat=True)) for id in orders}
    assert done == {id: STEPS[release] for id, release in orders.items()}
