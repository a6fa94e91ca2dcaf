"""The background jobs of a shop. README.md says how to run them."""

from datetime import timedelta

import ftqueue

# With a name, a deploy removes the schedules that the code no longer has.
app = ftqueue.App(name="shop")

app.queue("invoices", keep_keys=timedelta(days=30))  # A key stays taken after its job is done.
app.queue("webhooks", max_attempts=0)  # Never give up, so no event overtakes another.
app.queue("exports", max_leased_per_group=2)  # No tenant occupies more than two workers.

PAID = ftqueue.TypedSignal("paid", int)  # Its value is the amount, in cents.


@app.task(queue="mail", time_limit=30)
def mail(job: ftqueue.Job, to: str, text: str) -> None:
    print(f"mail to {to}: {text}")


@app.task(queue="invoices", key="invoice-{order}")
async def invoice(job: ftqueue.Job, order: int, customer: str) -> None:
    print(f"invoice for order {order}")
    # The next stage is stored together with this job's ack: it is neither lost nor sent twice.
    job.then(archive, order=order, customer=customer)


@app.task(queue="invoices")
async def archive(job: ftqueue.Job, order: int, customer: str) -> None:
    job.then(mail, to=customer, text=f"your invoice {order}.pdf")


@app.task(queue="webhooks", group="order-{order}")
async def webhook(job: ftqueue.Job, order: int, event: str) -> None:
    if event == "paid" and job.attempts == 1:
        raise ftqueue.Retry("the partner is busy", delay=1)  # "shipped" waits for it.
    print(f"webhook for order {order}: {event}")


@app.task(queue="exports", group="{tenant}")
def export(job: ftqueue.Job, tenant: str, page: int) -> None:
    print(f"export for {tenant}: page {page}")


@app.task(queue="payments", key="order-{order}")
def collect(job: ftqueue.Job, order: int, customer: str) -> None:
    """A flow: it holds no worker while it waits, and then replays its saved calls."""
    for week in range(3):
        try:
            outcome, _ = job.wait_for_any([PAID, "cancelled"], timeout=timedelta(weeks=1))
        except ftqueue.WaitTimeout:
            # It is sent once, and a mail that bounces does not fail the flow.
            job.send(f"reminder-{week}", mail, to=customer, text=f"please pay for order {order}")
        else:
            print(f"payment for order {order}: {outcome}")
            return
    job.then(mail, to="owner@example.com", text=f"order {order} is overdue")


@app.task(cron="0 3 * * *", time_zone="Europe/Berlin")
def nightly(job: ftqueue.Job) -> None:
    job.then(mail, to="owner@example.com", text=f"the sales before {job.item.due_time:%F}")


def place_order(order: int, customer: str) -> None:
    mail.using(priority=5).send(to=customer, text=f"thank you for order {order}")
    mail.using(delay=timedelta(days=3), key=f"review-{order}").send(to=customer, text="how did you like it?")
    webhook.send_many({"order": order, "event": event} for event in ("placed", "paid", "shipped"))
    invoice.send(order, customer)
    invoice.send(order, customer)  # A double click: this one is skipped.
    collect.send(order, customer)


if __name__ == "__main__":
    place_order(7, "ada@example.com")
    collect.signal("order-7", PAID, 990)  # Usually from the payment provider's webhook.
    export.send_many({"tenant": "big", "page": page} for page in range(20))
    export.send(tenant="small", page=0)  # It does not wait behind those 20.
