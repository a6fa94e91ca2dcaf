"""The Python sample, for both `python -m ftqueue tasks` and `python tasks.py`."""

import logging
import os
import signal
import time

import ftqueue

app = ftqueue.App(queue="jobs")


def setting(name):
    return {name.lower(): int(os.environ[name])} if name in os.environ else {}


def note(what, job):
    with open("notes", "a") as notes:
        notes.write(f"{what} {job.id} {job.attempts}\n")


def task(function):
    @app.task(name=function.__name__, **setting("TIME_LIMIT"))
    def noted(job):
        note("begin", job)
        function(job, float(job.item.headers["seconds"]))
        note("end", job)


@task
def sleep(job, seconds):
    time.sleep(seconds)


@task
def hold(job, seconds):
    while not os.path.exists("open"):
        note("tick", job)
        time.sleep(0.1)


@task
def fail(job, seconds):
    raise RuntimeError("cannot deliver " + "x" * 2000) from OSError("HTTP 503")


@task
def crash(job, seconds):
    time.sleep(seconds)
    os.kill(os.getpid(), signal.SIGKILL)


@task
def snooze(job, seconds):
    if not os.path.exists("open"):
        raise ftqueue.Snooze(seconds, "rate limited")


@task
def retry(job, seconds):
    raise ftqueue.Retry("busy", delay=seconds)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    app.run(**setting("CONCURRENCY"), **setting("MAX_BACKOFF"))
