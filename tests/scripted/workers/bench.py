"""The sample workers, and the bench on which a test runs one."""

import contextlib
import http.client
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

import ftqueue
import pytest

QUEUE = "jobs"
DAY = 86_400
LISTENS = r"health probe at http://127.0.0.1:(\d+)"
# How many seconds a test waits for an event.
PATIENCE = float(os.environ.get("FTQ_PATIENCE", "120"))


class Sample(NamedTuple):
    command: str  # for `sh`
    place: str  # a pattern for where the task `fail` fails
    stopping: str = "signal stops them"  # in the log after the first signal
    parents: bool = True  # whether it has steps and children
    ignores_echo: bool = False  # whether a signal just after the first one has no effect
    echo: float = 0  # the same in seconds, for a worker that a third signal would kill


SAMPLES = {
    "supervisor": Sample(
        '"$PYTHON" -m ftqueue tasks --concurrency $CONCURRENCY ${MAX_BACKOFF:+--max-backoff $MAX_BACKOFF}'
        " ${HEALTH:+--health $HEALTH} ${SHUTDOWN_TIMEOUT:+--shutdown-timeout $SHUTDOWN_TIMEOUT}",
        r"tasks\.py\D+\d+",
        echo=1,
    ),
    "python": Sample('"$PYTHON" "$SAMPLES/tasks.py"', r"tasks\.py\D+\d+", echo=1),
    "rust": Sample('"$RUST_SAMPLE"', r"examples/worker\.rs:\d+"),
    "go": Sample('"$GO_SAMPLE"', r"samples/go/main\.go:\d+", ignores_echo=True),
    "typescript": Sample('node "$SAMPLES/tasks.mjs"', r"tasks\.mjs:\d+", ignores_echo=True),
    "shell": Sample(
        'env WORKER=$$ "$FTQUEUE_BINARY" work jobs --parallel $CONCURRENCY ${TIME_LIMIT:+--time-limit ${TIME_LIMIT}s}'
        ' ${MAX_BACKOFF:+--max-backoff ${MAX_BACKOFF}s} -- "$SAMPLES/job.sh"',
        r"job\.sh",
        "Ctrl-C again stops it",
        parents=False,
    ),
}


def only(*samples):
    """Marks a test of a rule that the other workers cannot meet."""
    return pytest.mark.parametrize("bench", samples, indirect=True)


class Note(NamedTuple):
    what: str
    id: int
    attempt: int


class Bench:
    """One queue, and one worker at a time."""

    def __init__(self, sample, cluster, folder):
        self.sample, self.cluster, self.folder = sample, cluster, folder
        self.client = cluster.client(timeout=30)
        self.worker = None
        samples = str(Path(__file__).parent / "samples")
        path = os.pathsep.join(filter(None, [samples, os.environ.get("PYTHONPATH")]))
        self._variables = os.environ | cluster.environment
        self._variables |= {"PYTHON": sys.executable, "SAMPLES": samples, "PYTHONPATH": path, "CONCURRENCY": "8"}
        for name in ("notes", "log"):
            (folder / name).touch()
        self.set(max_attempts=5)

    def set(self, **settings):
        self.client.set_queue(QUEUE, **settings)

    def send(self, task, count=1, seconds=0, **options):
        job = ftqueue.NewItem("{}", headers={"task": task, "seconds": str(seconds)}, **options)
        batches = ([job] * min(100, count - sent) for sent in range(0, count, 100))
        return [id for batch in batches for id in self.client.push(QUEUE, batch)]

    def start(self, command=None, **settings):
        variables = self._variables | {name.upper(): str(value) for name, value in settings.items()}
        words = ["sh", "-c", f"exec {command or self.sample.command}"]
        with (self.folder / "log").open("a") as log:
            self.worker = subprocess.Popen(
                words, cwd=self.folder, env=variables, stdout=log, stderr=log, start_new_session=True
            )

    def force_stop(self):
        self.worker.terminate()
        # Two signals that arrive together count as one.
        self.until("it has the first signal", lambda: self.sample.stopping in self.log())
        time.sleep(self.sample.echo)
        self.worker.terminate()
        deadline = time.monotonic() + PATIENCE
        while self.sample.ignores_echo and self.worker.poll() is None and time.monotonic() < deadline:
            time.sleep(0.1)
            self.worker.terminate()
        self.worker.wait(PATIENCE)

    def probe(self, path, port=None):
        """The status and the text of a health probe. Without a port, it asks the one that the log names."""
        port = port or self.until("it listens", lambda: re.findall(LISTENS, self.log()))[-1]
        connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=PATIENCE)
        with contextlib.closing(connection):
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def close(self):
        self.open()
        if self.worker and self.worker.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.worker.pid, signal.SIGKILL)
            self.worker.wait()

    def open(self):
        """Lets the tasks `hold` and `snooze` succeed."""
        (self.folder / "open").touch()

    def until(self, what, happened, *, restart=False):
        """Waits for an event. The worker must live that long, unless it is restarted."""
        deadline = time.monotonic() + PATIENCE
        while not (result := happened()):
            assert time.monotonic() < deadline, f"timed out: {what}"
            if self.worker and self.worker.poll() is not None:
                assert restart, f"the worker exited with {self.worker.returncode} before {what}"
                self.start()
            time.sleep(0.1)
        return result

    def until_settled(self, **options):
        """Waits until each job is done or dead, and gives the dead ones."""

        def is_settled():
            queue = self.client.get_queue(QUEUE)
            return queue.ready + queue.leased + queue.delayed == 0

        self.until("each job is done or dead", is_settled, **options)
        return self.jobs()

    def until_released(self, id):
        """Waits until the job has an error, and gives the job."""
        return self.until("the job is released", lambda: (job := self.client.get_item(QUEUE, id=id)).last_error and job)

    def jobs(self, state=None):
        return list(self.client.list_items(QUEUE, state=state, limit=None))

    def notes(self, *kinds):
        lines = map(str.split, (self.folder / "notes").read_text().split("\n")[:-1])
        return [Note(what, int(id), int(attempt)) for what, id, attempt in lines if what in kinds]

    def begun(self):
        return [note.id for note in self.notes("begin")]

    def done(self):
        return [note.id for note in self.notes("end")]

    def log(self):
        return (self.folder / "log").read_text(errors="replace")
