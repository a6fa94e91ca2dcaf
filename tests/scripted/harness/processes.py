"""Programs as processes, and waits."""

import contextlib
import os
import signal
import subprocess
import threading
import time


def wait_for(what, holds, seconds=90):
    deadline = time.monotonic() + seconds
    while not (result := holds()):
        assert time.monotonic() < deadline, f"waited {seconds} s for {what}"
        time.sleep(0.05)
    return result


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
