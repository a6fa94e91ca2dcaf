"""A sender and a worker that go on while the cluster changes."""

import signal
import subprocess
import threading
import time

from control import until


class Load:
    """Sends two numbered jobs a second. At its end, it checks that each was done once."""

    def __init__(self, checks, what, binary, folder):
        self.checks, self.what, self.binary = checks, what, binary
        self.done = folder / f"{what}.done"
        self.log = folder / f"{what}.log"
        self.sent = 0
        self.slowest = 0
        self.stop = threading.Event()

    def __enter__(self):
        self.done.touch()
        with self.log.open("w") as log:
            options = {"stderr": log, "text": True}
            self.sender = subprocess.Popen(
                [self.binary, "send", "load", "--lines", "--timeout=60s"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options)
            self.worker = subprocess.Popen(
                [self.binary, "work", "load", "--body-arg", "--", "sh", "-c", 'echo "$1" >>"$0"', self.done], stdout=log, **options)
        self.thread = threading.Thread(target=self.send, daemon=True)
        self.thread.start()
        until("the first job is done", self.finished)
        return self

    def send(self):
        while not self.stop.wait(0.5):
            start = time.monotonic()
            print(self.sent, file=self.sender.stdin, flush=True)
            if not self.sender.stdout.readline():
                return
            self.slowest = max(self.slowest, time.monotonic() - start)
            self.sent += 1

    def finished(self):
        return sorted(map(int, self.done.read_text().split()))

    def wait_for(self, jobs):
        """Returns once this many more jobs were sent and done."""
        goal = self.sent + jobs
        until(f"{jobs} more jobs are done", lambda: len(self.finished()) >= goal)

    def __exit__(self, failure, *_):
        self.stop.set()
        self.thread.join()
        self.sender.communicate()
        try:
            if not failure:
                self.checks.true(f"{self.what}: no send fails", self.sender.returncode == 0, self.log.read_text())
                until("all jobs are done", lambda: len(set(self.finished())) >= self.sent)
        finally:
            self.worker.send_signal(signal.SIGTERM)
            self.worker.wait()
        if not failure:
            self.checks.equal(f"{self.what}: each job is done once", self.finished(), list(range(self.sent)))
            print(f"{self.what}: {self.sent} jobs; the slowest send took {self.slowest:.1f} s", flush=True)
