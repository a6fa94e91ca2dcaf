import os
from datetime import timedelta
from uuid import UUID

import django
import ftqueue

from .models import Step
from .queue import app

RELEASE = int(os.environ.get("SHOP_RELEASE", "1"))

app.queue("billing", keep_keys=timedelta(days=1))
if RELEASE == 2:
    app.queue("billing", max_attempts=50)


# On a leap day, so that it hardly ever fires during a test.
@app.task(cron="0 3 29 2 *", name="report" if RELEASE == 1 else "sales_report")
def report(job: ftqueue.Job) -> None:
    pass


@app.task(queue="billing")
def charge(job: ftqueue.Job, order: UUID) -> None:
    assert isinstance(order, UUID)
    Step.objects.create(name="charge", order_id=order)


@app.task
async def ship(job: ftqueue.Job, order: UUID) -> None:
    await Step.objects.acreate(name="ship", order_id=order)


if django.VERSION >= (6,):
    from django.tasks import task

    if RELEASE == 1:

        @task(queue_name="mail")
        def confirm(order: str) -> None:
            Step.objects.create(name="confirm", order_id=order)

    else:

        @task(queue_name="mail")
        def confirm(order: str, language: str = "en") -> None:
            Step.objects.create(name="confirm", order_id=order)

        @task
        def reward(order: str) -> None:
            Step.objects.create(name="reward", order_id=order)
