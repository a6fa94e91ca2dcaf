"""A dev cluster of three replicas on free ports of this machine, by `ftqueue cluster`."""

import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Self

from ports import free_base_port, takes_connections

REPLICAS = 3
START_SECONDS = 30
STOP_SECONDS = 20


class DevCluster:
    """Started by `with`, and stopped at its end whatever happened."""

    def __init__(self, binary: str, work: Path, *flags: str) -> None:
        self._binary = binary
        base = free_base_port()
        self.endpoints = [f"127.0.0.1:{base + 1 + replica}" for replica in range(REPLICAS)]
        self.output = work / "cluster.log"
        data = work / "data"
        shutil.rmtree(data, ignore_errors=True)
        data.mkdir(parents=True)
        self._command = [binary, "cluster", "--replicas", str(REPLICAS)]
        self._command += ["--base-port", str(base), "--data", str(data), *flags]

    def __enter__(self) -> Self:
        with self.output.open("w") as output:
            self._process = subprocess.Popen(
                self._command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT
            )
        try:
            self._wait_until_serving()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self._process.poll() is None:
            try:
                self.interrupt()
            except subprocess.TimeoutExpired:
                # Its replicas notice that it is gone and end, too.
                self._process.kill()
                self._process.wait()

    def interrupt(self) -> int:
        """Does what Ctrl-C does and gives the exit code."""
        self._process.send_signal(signal.SIGINT)
        return self._process.wait(STOP_SECONDS)

    def call(self, *words: str, code: int = 0) -> str:
        """Runs a command, which must exit with this code. Gives its first line."""
        command = [self._binary, *words, "--endpoints", ",".join(self.endpoints), "--timeout", "30s"]
        ran = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert ran.returncode == code, f"{words} exited with {ran.returncode}: {ran.stderr}"
        return ran.stdout.partition("\n")[0]

    def listening(self) -> list[str]:
        """The endpoints that take connections."""
        return [endpoint for endpoint in self.endpoints if takes_connections(endpoint)]

    def _wait_until_serving(self) -> None:
        deadline = time.monotonic() + START_SECONDS
        # That line comes last, once all replicas serve.
        while "\nData and logs" not in self.output.read_text():
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the cluster did not start:\n{self.output.read_text()}")
            time.sleep(0.05)
