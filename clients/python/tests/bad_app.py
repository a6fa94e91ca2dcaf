"""The app of test_supervisor.py. Its jobs note what they do in the file `notes` of the current folder."""

import asyncio
import contextlib
import contextvars
import ctypes
import enum
import fcntl
import functools
import hashlib
import http.client
import logging
import multiprocessing
import os
import queue
import re
import resource
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import urllib.request
import weakref
from concurrent.futures import ProcessPoolExecutor
from datetime import datetime, timedelta, tzinfo
from pathlib import Path

import ftqueue
from ftqueue._tasks import local, watch


class App(ftqueue.App):
    async def work(self, **options):
        note("wrapped")
        await super().work(**options)


# Only a named app can have a schedule.
app = App(name="bad" if Path("changed").exists() else None)
kept = []
turn = threading.Lock()
of_thread = threading.local()
pools, weak_pools = {}, weakref.WeakValueDictionary()


def note(what, number=None):
    with open("notes", "a") as notes:
        notes.write(f"{what} {os.getpid() if number is None else number}\n")


def wait_until(file):
    while not Path(file).exists():
        time.sleep(0.02)


def locked(name):
    """Raises if an earlier attempt, or what it has started, still has the lock."""
    file = os.open(name, os.O_CREAT)
    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    return file


def with_lock(command, **options):
    """Only the command keeps the lock."""
    lock = locked("lock")
    try:
        subprocess.run(command, pass_fds=[lock], check=True, **options)
    finally:
        os.close(lock)


def sleep_with_lock():
    locked("lock")
    time.sleep(600)


@app.task
def neighbour(job, file="go"):
    note("neighbour", job.attempts)
    wait_until(file)
    note("done", job.attempts)


@app.task(time_limit=2)
def regex(job):
    note("bad")
    re.match(r"(\w+\s?)+$", "a" * 50 + "!")


app.task(neighbour.function, name="single", max_attempts=1)
app.task(regex.function, name="unlimited_regex")


@app.task(time_limit=2)
def command(job):
    with_lock(["sleep", "600"])


@app.task(time_limit=2)
def piped_command(job):
    """Its output wakes the thread, which then kills only the shell."""
    with_lock("sleep 600 & while :; do echo; done", shell=True, capture_output=True)


@app.task(time_limit=2)
async def command_on_loop(job):
    with_lock(["sleep", "600"])


@app.task(time_limit=2)
def own_process(job):
    subprocess.Popen(["sleep", "600"], pass_fds=[lock := locked("lock")], start_new_session=True)
    os.close(lock)
    wait_until("never")


@app.task(time_limit=2)
def thread(job):
    locked("lock")
    (own := threading.Thread(target=time.sleep, args=[600])).start()
    own.join()


@app.task(time_limit=2)
async def to_thread(job):
    await asyncio.to_thread(sleep_with_lock)


@app.task(time_limit=2)
async def own_timeout(job):
    await asyncio.wait_for(asyncio.to_thread(sleep_with_lock), 0.5)


@app.task(time_limit=2)
async def async_command(job):
    process = await asyncio.create_subprocess_exec("sleep", "600", pass_fds=[lock := locked("lock")])
    os.close(lock)
    await process.wait()


@app.task(time_limit=2)
def own_pool(job):
    with ProcessPoolExecutor(1) as pool:
        calls = [pool.submit(time.sleep, 600) for _ in range(8)]
        calls[5].cancel()
        calls[0].result()


def hold(data):
    time.sleep(600)


@app.task(time_limit=2)
def pool_map(job):
    # The idle process holds the lock of the pipe when it ends.
    with multiprocessing.Pool(2) as pool:
        pool.map(hold, [0])


@app.task(time_limit=1, max_attempts=1)
def slow_import(job):
    Path("slow_module.py").write_text("import time\nfor _ in range(6000): time.sleep(0.1)")
    sys.path.insert(0, os.getcwd())
    __import__("slow_module")


@app.task(time_limit=1, max_attempts=1)
def bare_acquire(job):
    turn.acquire()
    turn.acquire(timeout=2)


@app.task
def in_cached_pool(job, is_weak):
    cache = weak_pools if is_weak else pools
    pool = cache.get("pool") or cache.setdefault("pool", ProcessPoolExecutor(2))
    waiting = pool.submit(wait_until, "go")
    note("neighbour", job.attempts)
    waiting.result()
    note("done", job.attempts)


@app.task
def fork(job, code):
    if pid := os.fork():
        note("exit", os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
    elif code is not None:
        sys.exit(code)


@app.task
async def async_fork(job, code):
    fork.function(job, code)


@app.task(time_limit=0.5)
def wait(job):
    note("bad")
    time.sleep(600)


app.task(wait.function, name="wait_once", time_limit=0.5, max_attempts=1)


@app.task(time_limit=0.5)
def wait_for_process(job):
    note("process", (process := subprocess.Popen(["sleep", "600"])).pid)
    process.wait()


@app.task(time_limit=0.5)
async def fill_pool(job):
    await asyncio.gather(*(asyncio.to_thread(time.sleep, 600) for _ in range(32)))


@app.task(time_limit=0.5)
def burn(job):
    note("bad")
    # It gives the GIL up, so its process still answers.
    hashlib.pbkdf2_hmac("sha256", b"", b"", 2**31 - 1)


@app.task(time_limit=0.5)
async def listen(job):
    note("bad")
    ours, _theirs = socket.socketpair()
    with contextlib.suppress(ftqueue.JobStopped):
        ours.recv(1)
    ours.recv(1)


@app.task
async def async_neighbour(job):
    await asyncio.to_thread(neighbour.function, job)


def fetch(port):
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}").read()


@functools.cache
def http_client(port):
    """It keeps its connection alive from job to job, as an `httpx.Client` does."""
    return http.client.HTTPConnection("127.0.0.1", port, timeout=80)


@app.task(time_limit=1)
def get(job, port):
    http_client(port).request("GET", "/")
    note("body", len(http_client(port).getresponse().read()))


@app.task(time_limit=1)
async def get_in_pool(job, port):
    await asyncio.to_thread(get.function, job, port)


@app.task(time_limit=1)
async def get_on_loop(job, port):
    get.function(job, port)


@functools.cache
def connection(port):
    return socket.create_connection(("127.0.0.1", port))


@app.task
def book(job, entry, port=None, file="."):
    """Its thread keeps the connection, and only an `Exception` rolls back."""
    if not hasattr(of_thread, "ledger"):
        of_thread.ledger = sqlite3.connect("ledger")
    try:
        of_thread.ledger.execute("insert into entries values (?)", [entry])
        if port:
            fetch(port)
        wait_until(file)
        of_thread.ledger.commit()
    except Exception:
        of_thread.ledger.rollback()
        raise


@app.task
async def book_on_loop(job, entry, port=None):
    book.function(job, entry, port)


for each in (book, book_on_loop):
    app.task(each.function, name=f"{each.name}_briefly", time_limit=1)


@app.task
def read_shared(job, port):
    shared = connection(port)
    note("reading")
    note("read", len(shared.recv(1)))


@app.task(time_limit=0.5)
def lock_and_wait(job):
    with turn:
        wait.function(job)


@app.task
def take_lock(job):
    note("neighbour", job.attempts)
    wait_until("go")
    with turn:
        note("done", job.attempts)


@app.task(max_attempts=1)
async def single_lock_in_pool(job):
    await asyncio.to_thread(take_lock.function, job)


app.task(take_lock.function, name="single_lock", max_attempts=1)


@app.task(time_limit=2)
def stubborn_command(job):
    with_lock("trap '' TERM; sleep 600", shell=True)


@functools.cache
def browser():
    note("browser", (process := subprocess.Popen(["sleep", "600"])).pid)
    return process


@app.task(time_limit=1)
def browse(job, file="."):
    assert browser().poll() is None
    wait_until(file)


@app.task
def browse_and_wait(job):
    browser()
    own = [subprocess.Popen(["sleep", "600"])]
    note("bad", own[0].pid)
    time.sleep(600)


@functools.cache
def converter():
    """Its thread has the context of the job that starts it. Without the GIL, every new thread does."""
    orders = queue.SimpleQueue()

    def serve():
        while True:
            answers = orders.get()
            script = "echo converter $$ >>notes; until [ -e go ]; do sleep 0.05; done"
            answers.put(subprocess.run(script, shell=True, check=False).returncode)

    threading.Thread(target=contextvars.copy_context().run, args=[serve], daemon=True).start()
    return orders


@app.task
def start_converter(job):
    converter()
    note("bad")
    wait_until("never")


@app.task(max_attempts=1)
def convert(job):
    converter().put(answers := queue.SimpleQueue())
    note("exit", abs(answers.get()))


@app.task(max_attempts=1)
def single_browse(job, file):
    neighbour.function(job, file)
    assert browser().poll() is None


@app.task
def forget(job):
    note("pid", subprocess.Popen(["sleep", "600"]).pid)
    shell = subprocess.Popen("trap '' TERM; sleep 600 & echo $!; wait", shell=True, stdout=subprocess.PIPE)
    kept.append(shell)
    note("browser", shell.pid)
    note("browser", int(shell.stdout.readline()))


@app.task(time_limit=1)
def read_browser(job):
    try:
        browser().wait()
    finally:
        note("code", browser().poll())


@app.task(time_limit=2)
async def block(job, seconds):
    time.sleep(seconds)  # noqa: ASYNC251 - the mistake that is tested


@app.task(time_limit=2)
async def block_stubbornly(job, seconds):
    with contextlib.suppress(ftqueue.JobStopped):
        await block.function(job, seconds)
    await block.function(job, seconds)


@app.task
async def block_until_killed(job):
    note("bad")
    wait_until("never")


@app.task
def with_follow_up(job):
    neighbour.function(job)
    job.then(pid.using(queue="later"))


@app.task(time_limit=2)
async def nap(job):
    await asyncio.sleep(0.2)
    await asyncio.sleep(0.2)
    note("done", job.attempts)


@app.task(time_limit=0.5)
async def tidy(job):
    await asyncio.to_thread(subprocess.run, ["true"])
    await asyncio.sleep(600)


@app.task
def crash(job, file="."):
    wait_until(file)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    ctypes.string_at(0)


@app.task
async def async_crash(job):
    crash.function(job)


@app.task
def family(job):
    note("pid", subprocess.Popen(["sleep", "600"], start_new_session=True, env={}).pid)
    note("pid", int(subprocess.check_output("sleep 600 >/dev/null & echo $!", shell=True, start_new_session=True)))
    note("pid")
    regex.function(job)


@app.task
def background(job):
    note("pid", int(subprocess.check_output("sleep 0.2 >/dev/null & echo $!", shell=True)))


@app.task
def pid(job, leak=0, file="."):
    kept.append(b"x" * (leak << 20))
    note("pid")
    wait_until(file)


@app.task(keep_result=60)
async def echo(job, text):
    return text


class Zone(tzinfo):
    def utcoffset(self, _):
        return timedelta(hours=1)


@app.task(keep_result=60)
def stage(job, text):
    Name, Level = enum.StrEnum("Name", ["later"]), enum.IntEnum("Level", ["high"])
    due = datetime(2020, 1, 1, 1, tzinfo=Zone())
    job.then(pid.using(queue=Name.later, priority=Level.high, headers={Name.later: Name.later}, due_time=due))
    return text


class Noting(ftqueue.Hook):
    @contextlib.contextmanager
    def around_job(self, job):
        note("hook")
        yield


def start_sentry():
    import sentry_sdk
    from sentry_sdk.integrations.logging import LoggingIntegration

    from ftqueue.integrations.sentry import FTQueueIntegration

    class File(sentry_sdk.Transport):
        def capture_envelope(self, envelope):
            if event := envelope.get_event():
                with open("sentry", "a") as file:
                    print(event.get("logentry") or event["exception"]["values"][0]["type"], file=file)

    integrations = [FTQueueIntegration(), LoggingIntegration(event_level=logging.ERROR)]
    sentry_sdk.init("http://key@127.0.0.1/1", transport=File, integrations=integrations, default_integrations=False)


@app.on_start
def start_browser():
    if Path("shared").exists():
        browser()


@app.on_stop
async def stop_browser():
    note("stopped")
    if Path("shared").exists():
        browser().kill()


if Path("hasty").exists():
    local.GRACE = 0.5
    local._HOPELESS = watch._STILL = 3
    # As by default, a supervisor's kill comes well before this.
    watch._BLOCKS_FOR_PROCESS = 15
if Path("changed").exists():
    app.task(pid.function, name="added", queue="other", cron="@yearly")
    del app.tasks["nap"]
if Path("sentry").exists():
    start_sentry()
app.add_hook(Noting())
logging.basicConfig(filename="log", level=logging.INFO, format="%(levelname)s|%(message)s")
signal.signal(signal.SIGUSR1, lambda *_: note("signal"))
assert not Path("broken").exists(), "a broken deploy"
if Path("hang").exists():
    note("hanging")
    wait_until("go")
if Path("port").exists():
    locked("port")
note("import")
if Path("unguarded").exists():
    app.run()
