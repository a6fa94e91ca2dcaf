"""Starts a worker with these settings. Prints which tasks it acks late, and which of those outlast their child."""

import json
import sys

import celery
from celery.contrib.testing.worker import start_worker

broker, namespace, settings = json.loads(sys.argv[1])
app = celery.Celery(broker=broker)
app.config_from_object(settings, namespace=namespace)


class Early(celery.Task):
    acks_late = False


class Plain(celery.Task):
    pass


def nothing():
    pass


options = {
    "plain": {},
    "based": {"base": Plain},
    "annotated": {},
    "assigned": {},
    "inherits": {"base": Early},
    "early": {"acks_late": False},
    "late": {"acks_late": True},
    "fails": {"reject_on_worker_lost": False},
}
for name, given in options.items():
    app.task(name=name, **given)(nothing)
app.tasks["assigned"].acks_late = False
with start_worker(app, perform_ping_check=False):
    late = [name for name in options if app.tasks[name].acks_late]
    print(json.dumps([late, [name for name in late if app.tasks[name].reject_on_worker_lost]]))
