"""The producer and the worker of the trial, with the package's App."""

import os
import sys
import time

import ftqueue

role, queue, endpoints, _ = sys.argv[1:]
app = ftqueue.App(endpoints, queue=queue, timeout=60)


@app.task
def report(job, name, seconds):
    os.write(1, f"started {name}\n".encode())
    time.sleep(seconds)
    os.write(1, f"finished {name}\n".encode())


if role == "worker":
    app.run(concurrency=4)
else:
    for line in sys.stdin:
        name, seconds = line.split()
        print(report.send(name, int(seconds.removesuffix("s"))), flush=True)
