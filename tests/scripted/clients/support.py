"""Replicas and programs as processes, for the tests of this folder and for benches/celery."""

import contextlib
import json
import os
import signal
import subprocess
import threading
import time

from serving import Serving


def wait_for(what, holds, seconds=90):
    deadline = time.monotonic() + seconds
    while not (result := holds()):
        assert time.monotonic() < deadline, f"waited {seconds} s for {what}"
        time.sleep(0.05)
    return result


class Replicas(Serving):
    def pid(self, replica):
        return self._processes[replica].pid

    @contextlib.contextmanager
    def paused(self, replica):
        os.kill(self.pid(replica), signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self.pid(replica), signal.SIGCONT)

    def command(self, *words):
        """What a command of ftqueue prints."""
        environment = {"FTQUEUE_ENDPOINTS": ",".join(self.endpoints), "FTQUEUE_TIMEOUT": "1m"}
        return subprocess.run(
            [self._binary, *words], env=environment, stdout=subprocess.PIPE, text=True, check=True
        ).stdout

    def records(self, *words):
        return [json.loads(line) for line in self.command(*words, "--json").splitlines()]

    def counts(self, queue):
        """Those that are not 0."""
        found = [record for record in self.records("queues", queue) if record["name"] == queue]
        return {
            state: record[state]
            for record in found
            for state in ("ready", "leased", "delayed", "dead")
            if record[state]
        }


class Program:
    """A process and its children. What they print is kept, with the time of each line."""

    def __init__(self, command, **environment):
        self.process = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=os.environ | environment,
            text=True,
            bufsize=1,
            start_new_session=True,
        )
        self.lines = []
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def _read(self):
        with self.process.stdout:
            for line in self.process.stdout:
                self.lines.append((time.monotonic(), line.strip()))

    def said(self, word):
        """The rest of each line that begins with this word."""
        return [line.removeprefix(f"{word} ") for _, line in self.lines if line.startswith(f"{word} ")]

    def ended(self):
        """Waits for the end of all that hold its output, and returns its exit code."""
        wait_for("the program's end", lambda: not self._reader.is_alive())
        return self.process.wait()

    def kill(self):
        """As if its machine died."""
        if self._reader.is_alive():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
        self.ended()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
