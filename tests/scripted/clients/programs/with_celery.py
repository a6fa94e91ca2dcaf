"""The producer and the worker of the trial, with Celery. Only the broker's address names FTQueue."""

import os
import sys
import time

from celery import Celery

role, queue, endpoints, lease = sys.argv[1:]
app = Celery(broker=f"ftqueue://{endpoints}")
app.conf.update(
    task_default_queue=queue, broker_transport_options={"lease": int(lease), "timeout": 60}
)


@app.task
def report(name, seconds):
    os.write(1, f"started {name}\n".encode())
    time.sleep(seconds)
    os.write(1, f"finished {name}\n".encode())


if role == "worker":
    app.worker_main(["--quiet", "worker", "--concurrency", "4"])
else:
    for line in sys.stdin:
        name, seconds = line.split()
        print(report.delay(name, int(seconds.removesuffix("s"))).id, flush=True)
