"""`ftqueue.testing.Cluster`, with what the suites need besides."""

import contextlib
import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ftqueue.testing import Cluster


class Replicas(Cluster):
    """Replicas with the default memory. Their logs are left in `logs`."""

    def __init__(self, binary: str, logs: Path, replicas: int = 3) -> None:
        super().__init__(replicas, program=binary)
        self._logs, self._variables = logs, {}

    def __exit__(self, *_: object) -> None:
        with self._cleanup:
            self._logs.mkdir(parents=True, exist_ok=True)
            for log in self.folder.glob("*.log"):
                shutil.copy(log, self._logs)

    def pid(self, replica: int) -> int:
        return self._processes[replica].pid

    def running(self) -> list[int]:
        """The replicas that were started. Fails with the log of one that has ended by itself."""
        for replica, process in self._processes.items():
            assert process.poll() is None, (self.folder / f"replica-{replica}.log").read_text()
        return list(self._processes)

    @contextlib.contextmanager
    def paused(self, replica: int) -> Iterator[None]:
        self.pause(replica)
        try:
            yield
        finally:
            self.resume(replica)

    def command(self, *words: str) -> str:
        """What a command of ftqueue prints."""
        environment = self.environment | {"FTQUEUE_TIMEOUT": "1m"}
        return subprocess.check_output([self.program, *words], env=environment, text=True)

    def records(self, *words: str) -> list[Any]:
        return [json.loads(line) for line in self.command(*words, "--json").splitlines()]

    def counts(self, queue: str) -> dict[str, int]:
        """Those that are not 0."""
        found = [record for record in self.records("queues", queue) if record["name"] == queue]
        return {state: it[state] for it in found for state in ("ready", "leased", "delayed", "dead") if it[state]}
