"""The worker or a producer: program.py ROLE BROKER FOLDER. Both brokers get the same settings."""

import fcntl
import os
import sys
from pathlib import Path

from celery import Celery

role, broker, folder = sys.argv[1:]
app = Celery(broker=broker)
app.conf.update(
    task_acks_late=True,
    task_default_queue_type="quorum",
    broker_transport_options={"confirm_publish": True},
    worker_enable_remote_control=False,
)
done = os.open(Path(folder, "done"), os.O_WRONLY | os.O_APPEND | os.O_CREAT)


@app.task
def task(number: int) -> None:
    os.write(done, number.to_bytes(8))


@app.task
def wait_at_gate() -> None:
    os.write(1, b"waiting\n")
    with Path(folder, "gate").open() as gate:
        fcntl.flock(gate, fcntl.LOCK_SH)


if role == "worker":
    app.worker_main(["--quiet", "worker", "-c2", "--without-gossip", "--without-mingle", "--without-heartbeat"])
else:
    for line in sys.stdin:
        if line == "gate\n":
            wait_at_gate.delay()
        else:
            for number in range(*map(int, line.split())):
                task.delay(number)
            print("sent", flush=True)
