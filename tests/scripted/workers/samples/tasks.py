"""The Python sample, for both `python -m ftqueue tasks` and `python tasks.py`."""

import functools
import json
import logging
import operator
import os
import signal
import socket
import subprocess
import time
from datetime import UTC, datetime
from decimal import Decimal

import ftqueue

app = ftqueue.App(queue="jobs", name=os.environ.get("APP", ""))


def setting(name):
    return {name.lower(): int(os.environ[name])} if name in os.environ else {}


def note(what, job):
    with open("notes", "a") as notes:
        notes.write(f"{what} {job.id} {job.attempts}\n")


def task(function):
    options = setting("TIME_LIMIT") | setting("MAX_ATTEMPTS") | setting("KEEP_RESULT") | setting("RETRY_DELAY")
    if "retry_delay" in options:
        options["max_retry_delay"] = 3 * options["retry_delay"]

    @app.task(name=function.__name__, **options)
    def noted(job):
        note("begin", job)
        function(job, float(job.item.headers["seconds"]))
        note("end", job)

    return function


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


@task
def listen(job, seconds):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.settimeout(seconds)
        ours.recv(1)


@task
def overhear(job, seconds):
    try:
        os.close(os.open(f"pipe-{job.attempts}", os.O_RDONLY))
        note("woke", job)
    finally:
        note("left", job)


@task
def call(job, seconds):
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.create_connection(silent.getsockname()) as ours:
        ours.recv(1)


@task
def command(job, seconds):
    script = f"until [ -e open ]; do echo tick {job.id} {job.attempts} >>notes; sleep 0.1; done"
    subprocess.run(["sh", "-c", script], check=True)


@functools.cache
def browser():
    return subprocess.Popen(["sh", "-c", "until [ -e open ]; do echo helper $$ 0 >>notes; sleep 0.1; done"])


@task
def browse(job, seconds):
    browser()
    raise RuntimeError("no such page")


@app.task
def patient(job):
    note("begin", job)
    hold(job, 0)
    note("end", job)


def flow_task(function):
    @functools.wraps(function)
    def noted(job, **arguments):
        note("begin", job)
        value = function(job, **arguments)
        note("end", job)
        return value

    return app.task(noted)


@flow_task
def progress(job):
    job.progress(1, 3)
    job.progress(2, 3)
    hold(job, 0)


@flow_task
def steps(job):
    value = job.step("first", lambda: note("step", job) or 7)
    if not os.path.exists("open"):
        raise RuntimeError("busy")
    return value


@flow_task
def tidy(job):
    def first():
        if not os.path.exists("open"):
            raise ftqueue.Retry("busy", delay=86_400)

    try:
        job.step("first", first)
    finally:
        job.step("second", note, "step", job)


@flow_task
def stages(job):
    job.step("first", hold, job, 0)
    try:
        job.step("second", lambda: None)
    except Exception as error:
        note("undo", job)
        raise ftqueue.Reject("undone") from error


@flow_task
def square(job, n):
    return n * n


@flow_task
def grow(job, n):
    if n > 0:
        job.sibling(grow, n - 1)
    return n


@flow_task
def forward(job):
    job.then(square.using(queue="other"), 0)


@flow_task
def again(job):
    job.then(again.using(key=job.item.key))


@flow_task
def parent(job, task, queue, count, window, rounds, allow_failures):
    child, joins = app.tasks[task].using(queue=queue), []
    for number in range(rounds):
        job.spawn(f"round-{number}", child, ({"n": n} for n in range(count)), window=window, siblings=True)
        joins.append(job.join(allow_failures=allow_failures))
    return joins


@flow_task
def fold(job, count, window):
    return job.fold("sum", square, ({"n": n} for n in range(count)), 0, operator.add, window=window)


@flow_task
def forget(job):
    job.spawn("parts", square.using(queue="other"), [{"n": 0}])


@flow_task
def overdue(job):
    job.sleep(-1)
    try:
        return job.wait_for("answer", timeout=-1)
    except ftqueue.WaitTimeout:
        return "timeout"


@flow_task
def total(job, results, plus):
    return sum(results) + plus


@flow_task
def mistake(job, kind):
    for _ in range(2):
        job.step("a", int)


@flow_task
def play(job):
    with open("play.json") as calls:
        return played(job, json.load(calls))


def played(job, calls):
    return [outcome for call in calls for outcome in outcomes(job, call)]


def outcomes(job, call):
    match call:
        case {"step": _}:
            yield from step_outcomes(job, call)
        case {"steps": count}:
            yield sum(job.step(f"s{n}", int, n) for n in range(count))
        case {"sleep": seconds}:
            job.sleep(seconds)
        case {"until": seconds}:
            job.sleep_until(datetime.fromtimestamp(seconds, UTC))
        case {"wait": _}:
            yield from wait_outcomes(job, call)
        case {"loop": name}:
            yield sum(1 for _ in iter(lambda: job.wait_for(name), "end"))
        case {"added": name}:
            yield from played(job, call.get("then" if job.added(name) else "else", []))
        case {"spawn": name, "count": count}:
            task = square.using(queue=call.get("queue", "jobs"))
            children = [task.using(key=f"n{n}" if call.get("keyed") else "").child(n) for n in range(count)]
            job.spawn(name, (lambda start: note("input", job) or children[start:]) if call.get("lazy") else children)
        case {"join": _}:
            yield sum(job.join())
        case {"send": name}:
            job.send(name, square.using(queue="other"), 3)
        case {"follow": _}:
            job.then(square.using(queue="other"), 3)


def step_outcomes(job, call):
    def work():
        note(f"step:{call['step']}", job)
        if "fail" in call and not os.path.exists("open"):
            raise (ftqueue.Reject if call["fail"] == "reject" else RuntimeError)("declined")
        return "x" * call["size"] if "size" in call else call["step"]

    try:
        value = job.step(call["step"], work)
    except Exception as error:
        if "else" not in call:
            raise
        caught = ["caught" if "declined" in str(error) else str(error), *played(job, call["else"])]
        if call.get("raise"):
            raise
        return caught
    return [len(value) if "size" in call else value]


def wait_outcomes(job, call):
    names, timeout = call["wait"], call.get("timeout")
    try:
        return [job.wait_for_any(names, timeout) if names[1:] else job.wait_for(names[0], timeout)]
    except BaseException as error:
        if "swallow" in call:
            note("swallowed", job)
            return played(job, call["swallow"])
        if isinstance(error, ftqueue.WaitTimeout):
            return ["timeout"]
        raise


if "TOPIC" in os.environ:
    queue = os.environ.get("TOPIC_QUEUE", "team.events")
    app.task(lambda job: None, name="event", queue=queue, topics=[os.environ["TOPIC"]])
if "CRON_QUEUE" in os.environ:
    app.task(lambda job: None, name="report", queue=os.environ["CRON_QUEUE"], cron="@yearly")
for name, _, key in (each.partition(":") for each in os.environ.get("CRONS", "").split()):
    options = {"key": key, "group": key} if key else {}
    app.task(lambda job: None, name=name, queue="cron", cron="@yearly", **options)
if "COUNT" in os.environ:

    @app.task(topics="counted")
    def count(job, n: Decimal):
        note("end", job)

    @flow_task
    def relay(job):
        job.publish("counted", {"n": "seven"})


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    for n in ("seven", 7) if "COUNT" in os.environ else ():
        try:
            app.publish("counted", {"n": n}, group="g")
        except TypeError as error:
            print("refused:", error, flush=True)
    queues = os.environ.get("ONLY_QUEUE", "").split() or None
    options = setting("CONCURRENCY") | setting("MAX_BACKOFF") | setting("SHUTDOWN_TIMEOUT")
    app.run(**options, queues=queues, health=os.environ.get("HEALTH"))
