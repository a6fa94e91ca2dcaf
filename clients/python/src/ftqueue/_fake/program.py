"""Finds the program `ftqueue`, and starts its test server."""

import atexit
import contextlib
import os
import shutil
import subprocess
import sysconfig
from collections.abc import Iterator

# No test waits for the end of its server, so a later one collects the exit code.
_stopping: list[subprocess.Popen[str]] = []


def find() -> str:
    path = os.pathsep.join([sysconfig.get_path("scripts"), *os.get_exec_path()])
    if found := os.environ.get("FTQUEUE_BINARY") or shutil.which("ftqueue", path=path):
        return found
    raise FileNotFoundError("no program ftqueue: install the wheel ftqueue-bin, or set FTQUEUE_BINARY")


@contextlib.contextmanager
def serving() -> Iterator[str]:
    """Gives the endpoint of a new test server. That never outlives this process."""
    _collect(wait=False)
    command, pipe = [find(), "test-server", "--stop-with-stdin"], subprocess.PIPE
    # In a session of its own, so that Ctrl-C reaches only the test runner.
    process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True, start_new_session=True)
    assert process.stdout and process.stderr
    try:
        if not (endpoint := process.stdout.readline().strip()):
            said = process.stderr.read().strip()
            raise RuntimeError(f"{command[0]} has started no test server, which needs FTQueue 0.7.0 or later: {said}")
        yield endpoint
    finally:
        # Not by its standard input, which a process that the test has forked can keep open. Both would count as two signals.
        process.terminate()
        _stopping.append(process)


@atexit.register
def _collect(wait: bool = True) -> None:
    for process in [each for each in _stopping if wait or each.poll() is not None]:
        _stopping.remove(process)
        with process:
            process.wait()
