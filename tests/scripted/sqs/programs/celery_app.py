"""A Celery application on its own SQS transport. As a script, it sends the tasks."""

import os
from urllib.parse import urlsplit

from celery import Celery

app = Celery("celery_app", broker=f"sqs://{urlsplit(os.environ['AWS_ENDPOINT_URL']).netloc}")
app.conf.update(
    # The timeout is short, because a receive whose answer is lost holds its tasks for that long.
    broker_transport_options={
        "region": "us-east-1",
        "is_secure": os.environ["AWS_ENDPOINT_URL"].startswith("https"),
        "visibility_timeout": 15,
        "wait_time_seconds": 1,
    },
    task_default_queue=os.environ["QUEUE"],
    task_acks_late=True,
    worker_redirect_stdouts=False,
)


@app.task
def square(number):
    return number * number


@app.task
def report(value):
    print("done", value, flush=True)


@app.task(bind=True)
def flaky(self):
    if self.request.retries < 2:
        raise self.retry(countdown=1)
    print("done after", self.request.retries, "retries", flush=True)


if __name__ == "__main__":
    for number in range(12):
        (square.s(number) | report.s()).delay()
    flaky.delay()
