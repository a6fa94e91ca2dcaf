"""Finds the program `ftqueue`, and starts its test server."""

import atexit
import contextlib
import os
import shutil
import subprocess
import sysconfig
from collections.abc import Iterator

# No test waits for the end of its server, so a later one collects the exit code.
_servers: list[subprocess.Popen[str]] = []


def find() -> str:
    path = os.pathsep.join([sysconfig.get_path("scripts"), *os.get_exec_path()])
    if found := os.environ.get("FTQUEUE_BINARY") or shutil.which("ftqueue", path=path):
        return found
    raise FileNotFoundError("no program ftqueue: install the wheel ftqueue-bin, or set FTQUEUE_BINARY")


@contextlib.contextmanager
def serving() -> Iterator[str]:
    """Gives the endpoint of a new test server. That never outlives this process."""
    _servers[:] = [process for process in _servers if process.poll() is None]
    command, pipe = [find(), "test-server", "--stop-with-stdin"], subprocess.PIPE
    # In a session of its own, so that Ctrl-C reaches only the test runner.
    process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True, start_new_session=True)
    assert process.stdin and process.stdout and process.stderr
    _servers.append(process)
    with process.stdin, process.stdout, process.stderr:
        if not (endpoint := process.stdout.readline().strip()):
            said = process.stderr.read().strip()
            raise RuntimeError(f"{command[0]} has started no test server, which needs FTQueue 0.7.0 or later: {said}")
        try:
            yield endpoint
        finally:
            # A process that the test has forked can keep the standard input open.
            process.terminate()


@atexit.register
def _wait_for_servers() -> None:
    for process in _servers:
        if process.stdin and process.stdin.closed:
            process.wait()
