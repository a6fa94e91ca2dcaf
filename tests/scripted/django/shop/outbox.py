import ftqueue
from django.db import transaction

from .models import Outbox
from .queue import app


def send_through_outbox(task: ftqueue.Task, /, **arguments: object) -> None:
    item = task.item(**arguments)
    row = Outbox.objects.create(queue=task.queue, headers=item.headers, body=item.body)
    transaction.on_commit(lambda: forward(row), robust=True)


def forward(row: Outbox) -> None:
    app.client.push(row.queue, [ftqueue.NewItem(bytes(row.body), headers=row.headers, key=f"outbox-{row.id}")])
    row.delete()


@app.task(cron="* * * * *", queue="outbox")
def empty_outbox(job: ftqueue.Job) -> None:
    for row in Outbox.objects.iterator():
        forward(row)
