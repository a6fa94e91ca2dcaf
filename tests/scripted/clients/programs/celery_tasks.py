"""The application of test_celery.py. Tasks print what they do."""

import os
import signal
import time

from celery import Celery
from celery.exceptions import Reject
from kombu import Exchange, Queue
from kombu.common import Broadcast


def say(*words):
    os.write(1, f"{' '.join(map(str, words))}\n".encode())


def make_app(broker, broadcast=None, arguments=None, **settings):
    """`broadcast` has the options of a Broadcast queue, if there is one. `arguments` are those of the default queue."""
    app = Celery("celery_tasks", broker=broker)
    topics = Exchange("topics", "topic")
    app.conf.task_queues = [Queue("celery", queue_arguments=arguments), Queue("feeds", topics, routing_key="feed.#")]
    if broadcast is not None:
        app.conf.task_queues.append(Broadcast("all", **broadcast))
    app.conf.update({"broker_transport_options": {"lease": 3}} | settings)

    @app.task(name="note", shared=False)
    def note(name, seconds=0):
        say("started", name)
        time.sleep(seconds)
        say("finished", name)

    @app.task(name="wait", shared=False)
    def wait(name, gate):
        try:
            say("started", name)
            while not os.path.exists(gate):
                time.sleep(0.05)
            say("finished", name)
        finally:
            say("left", name)

    @app.task(name="add", shared=False)
    def add(a, b):
        say("sum", a + b)
        return a + b

    @app.task(name="shorten", bind=True, shared=False)
    def shorten(self, text):
        say("length", len(text))
        if not self.request.retries:
            raise self.retry([text[:3]], countdown=0)

    @app.task(name="flaky", bind=True, shared=False)
    def flaky(self):
        say("try", self.request.retries)
        if self.request.retries < 2:
            raise self.retry(countdown=1)

    @app.task(name="crash", bind=True, shared=False)
    def crash(self):
        if not self.request.delivery_info["redelivered"]:
            os.kill(os.getpid(), signal.SIGKILL)
        say("survived", "crash")

    @app.task(name="refuse", shared=False)
    def refuse():
        raise Reject(requeue=False)

    return app
