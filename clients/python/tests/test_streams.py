"""A worker whose standard output or standard error has a reader that stalls, or none."""

import contextlib
import os
import re
import subprocess
import sys

import pytest
from support import TIMEOUT, counts, python, until

pytestmark = pytest.mark.ftqueue(replicas=1)
both_modes = pytest.mark.parametrize("processes", ["0", "1"])
APP = """
import os, time
import ftqueue
app = ftqueue.App()

@app.task(max_attempts=1)
def fail(job):
    raise ValueError("boom")

@app.task(max_attempts=1)
def crash(job):
    os.kill(os.getpid(), 9)

@app.task(max_attempts=1)
def outlast_lease(job):
    with open("starts", "a") as file:
        file.write("x")
    time.sleep(5)

@app.task(max_attempts=1)
def talk(job):
    print("hello", flush=True)
"""


@pytest.fixture
def stalled():
    """The writing end of a full pipe."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, b"\n" * 4096)
    os.set_blocking(writer, True)
    yield writer
    os.close(reader)
    os.close(writer)


@pytest.fixture
def worker(client, tmp_path):
    (tmp_path / "shop.py").write_text(APP)
    started = []

    def start(tasks, *flags, **streams):
        for task in tasks:
            client.send("default", "{}", headers={"task": task})
        started.append(subprocess.Popen([sys.executable, "-m", "ftqueue", "shop", *flags], cwd=tmp_path, **streams))
        return started[-1]

    yield start
    for process in started:
        with process:
            process.kill()


@both_modes
def test_a_stalled_log_holds_up_neither_jobs_nor_the_exit(worker, client, stalled, tmp_path, processes):
    process = worker(["outlast_lease", "fail"], "--processes", processes, "--lease", "3", stderr=stalled)
    until(lambda: counts(client, "default") == (0, 0, 0, 1))
    assert (tmp_path / "starts").read_text() == "x"
    process.terminate()
    # Sooner than a supervisor kills a child that does not exit.
    assert process.wait(25) == 0


def test_a_stalled_log_does_not_hold_up_the_supervisor_after_a_crash(worker, client, stalled):
    process = worker(["crash", "talk"], "--until-empty", "--concurrency", "1", stderr=stalled)
    assert process.wait(TIMEOUT) == 0
    assert counts(client, "default") == (0, 0, 0, 1)


@both_modes
@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_jobs_can_print_after_the_reader_has_gone(worker, client, monkeypatch, processes, unbuffered):
    monkeypatch.setenv("PYTHONUNBUFFERED", unbuffered)
    reader, writer = os.pipe()
    os.close(reader)
    process = worker(["talk"] * 3, "--processes", processes, "--until-empty", stdout=writer, stderr=subprocess.PIPE)
    os.close(writer)
    log = process.communicate(timeout=TIMEOUT)[1].decode()
    assert (process.returncode, counts(client, "default")) == (0, (0, 0, 0, 0))
    assert log.count("<stdout> has no reader") == 1


QUEUED = """
        import contextvars, logging, os, sys, threading
        from ftqueue import _log_queue
        log, is_open = logging.getLogger("ftqueue"), threading.Event()
        log.addHandler(handler := logging.StreamHandler(sys.stdout))
        _log_queue.start()
"""


def test_lines_past_the_limit_are_counted_and_the_others_are_written_at_exit():
    program = """
        handler.flush = is_open.wait
        for number in range(1200):
            log.warning("%d", number)
        is_open.set()
    """
    *lines, last = python(QUEUED + program).splitlines()
    assert lines == [str(number) for number in range(1000)]
    assert re.search(r"\b200 lines were dropped", last)


def test_neither_a_fork_nor_a_crash_loses_a_line():
    program = """
        log.warning("before")
        if not os.fork():
            log.warning("in the fork")
            os._exit(0)
        os.wait()
        log.warning("after")
        os._exit(0)
    """
    assert python(QUEUED + program) == "before\nin the fork\nafter\n"


def test_a_formatter_sees_the_callers_context():
    program = """
        trace = contextvars.ContextVar("trace")
        handler.format = lambda _: trace.get()
        trace.set("seen")
        log.warning("line")
    """
    assert python(QUEUED + program) == "seen\n"


def test_filters_and_other_handlers_stay_on_the_callers_thread():
    program = """
        class Shipper(logging.Handler):
            def emit(self, record):
                print(threading.current_thread().name)

        logging.root.addHandler(Shipper())
        handler.addFilter(lambda _: print(threading.current_thread().name))
        log.warning("filtered out")
    """
    assert python(QUEUED + program) == "MainThread\nMainThread\n"


def test_a_slow_log_gets_all_its_lines_at_exit():
    program = """
        _log_queue._PATIENCE, _log_queue._AT_EXIT = 0, 2
        handler.flush = lambda: is_open.wait(0.1)
        for number in range(40):
            log.warning("%d", number)
    """
    assert python(QUEUED + program).split() == [str(number) for number in range(40)]


def test_the_warning_of_a_broken_pipe_waits_for_no_handler():
    program = """
        from ftqueue import _pipes
        _pipes.outlive_readers()
        kept = os.dup(1)
        reader, writer = os.pipe()
        os.close(reader)
        os.dup2(writer, 1)
        logging.root.addHandler(other := logging.Handler())
        printer = threading.Thread(target=print, kwargs={"flush": True}, daemon=True)
        # As if another thread were in that handler, and waited for the stream.
        with other.lock:
            printer.start()
            printer.join(10)
            os.write(kept, b"stuck" if printer.is_alive() else b"done")
            os._exit(0)
    """
    assert python(QUEUED + program) == "done"


def test_a_file_handler_for_a_full_pipe_holds_up_no_caller():
    program = """
        log.removeHandler(handler)
        log.addHandler(logging.FileHandler(f"/dev/fd/{os.pipe()[1]}"))
        caller = threading.Thread(target=log.warning, args=["x" * 1_000_000], daemon=True)
        caller.start()
        caller.join(10)
        print(caller.is_alive(), flush=True)
        os._exit(0)
    """
    assert python(QUEUED + program) == "False\n"
