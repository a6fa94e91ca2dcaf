"""The flags for development and for orchestrators."""

import functools
import http.client
import re
import socket
import subprocess
import threading

import pytest
from support import TIMEOUT, running, until
from test_tasks import work_during

import ftqueue
from ftqueue._tasks import local

pytestmark = pytest.mark.ftqueue(replicas=1)
APP = """
import time, pathlib, ftqueue, words
app = ftqueue.App()

@app.task
def say(job):
    print(words.WORD)

@app.task
def wait(job):
    print("waiting")
    while not pathlib.Path("go").exists():
        time.sleep(0.02)
    print("done")
"""


@pytest.fixture
def worker(tmp_path):
    (tmp_path / "shop.py").write_text(APP)
    (tmp_path / "words.py").write_text("WORD = 'one'")
    return lambda *flags: running("-m", "ftqueue", "shop", *flags, cwd=tmp_path, stderr=subprocess.PIPE)


def logged(process, pattern):
    return next(found for line in process.stderr if (found := re.search(pattern, line)))


def probe(port, path):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)
    connection.request("GET", path)
    with connection.getresponse() as response:
        return response.status, response.read().decode().strip()


def test_reload_lets_jobs_finish_and_outlives_a_syntax_error(client, worker, tmp_path):
    client.send("default", "", headers={"task": "wait"})
    with worker("--reload") as process:
        assert process.stdout.readline() == "waiting\n"
        (tmp_path / "words.py").write_text("WORD = ")
        logged(process, "waiting for 1 jobs")
        (tmp_path / "go").touch()
        assert process.stdout.readline() == "done\n"
        logged(process, "waiting for a file to change")
        (tmp_path / "words.py").write_text("WORD = 'three'")
        client.send("default", "", headers={"task": "say"})
        assert process.stdout.readline() == "three\n"
        process.terminate()
        assert process.wait(TIMEOUT) == 0


def test_the_health_probe(cluster, client, worker, tmp_path):
    # A short timeout lets the worker notice the outage soon.
    (tmp_path / "shop.py").write_text(APP.replace("App()", "App(timeout=1)"))
    with worker("--health", "127.0.0.1:0") as process:
        port = int(logged(process, r"health probe at http://127.0.0.1:(\d+)")[1])
        get = functools.partial(probe, port)
        until(lambda: get("/readyz") == (200, "ok"))
        with socket.create_connection(("127.0.0.1", port)) as garbage:
            garbage.sendall(b"\xff" * 20_000)
            assert get("/other")[0] == 404
        cluster.kill(0)
        until(lambda: get("/readyz") == (503, "no replica answers"))
        assert get("/livez") == (200, "ok")
        cluster.start(0)
        until(lambda: get("/readyz") == (200, "ok"))
        client.send("default", "", headers={"task": "wait"})
        assert process.stdout.readline() == "waiting\n"
        process.terminate()
        until(lambda: get("/readyz") == (503, "it is stopping"))
        (tmp_path / "go").touch()
        assert process.wait(TIMEOUT) == 0


def test_a_worker_whose_jobs_all_hang_is_not_live(cluster, caplog, monkeypatch):
    monkeypatch.setattr(local, "GRACE", 0.1)
    caplog.set_level("INFO", "ftqueue")
    app, free = ftqueue.App(), threading.Event()
    app.queue("default", max_attempts=1)
    app.task(lambda job: free.wait(), name="hang", time_limit=0.5).send()

    def scenario():
        port = int(until(lambda: re.search(r"http://127.0.0.1:(\d+)", caplog.text))[1])
        until(lambda: probe(port, "/livez")[0] == 503)
        assert "task 'hang', job 1 of queue 'default', attempt 1 does not stop" in probe(port, "/livez")[1]
        free.set()
        until(lambda: probe(port, "/livez")[0] == 200)

    work_during(app, scenario, concurrency=1, health="127.0.0.1:0")


def test_max_backoff_reaches_the_worker(worker):
    with worker("--max-backoff", "-1") as process:
        assert process.stderr.read() == "error: max_backoff cannot be negative\n"


@pytest.mark.parametrize("seconds", ["-1", "nan"])
def test_a_wrong_shutdown_timeout_is_refused(worker, seconds):
    with worker("--shutdown-timeout", seconds) as process:
        assert process.stderr.read() == "error: shutdown_timeout cannot be negative\n"
