"""One sample for each client.

It sends a job of LENGTH bytes to QUEUE, and works on it. The job prints `ran`, and creates that file in the current
folder. The sample then prints `result LENGTH`. A library's sample also deletes the queue, which is a call that must not
be repeated. SECONDS_FOR_A_CALL is the client's timeout. If LENGTH is 0, the sample only works, until SIGTERM.
"""

import contextlib
import os
import signal
import subprocess
import sys
import uuid
from pathlib import Path

_SAMPLES = Path(__file__).parent / "samples"
COMMANDS = {
    "Python": [sys.executable, _SAMPLES / "trip.py"],
    "asyncio": [sys.executable, _SAMPLES / "trip.py", "async"],
    "TypeScript": ["node", _SAMPLES / "trip.mjs"],
    "Go": [os.environ["GO_SAMPLE"]],
    "commands": ["sh", _SAMPLES / "trip.sh"],
}
# In seconds. A call that must fail spends all of its timeout.
PATIENT, BRIEF = 60, 6


class Trip:
    """One run of a sample. It begins at once, so that several can wait side by side."""

    def __init__(
        self, client: str, folder: Path, variables: dict[str, str], timeout: int = PATIENT, length: int = 3000
    ) -> None:
        self._length, self._output = length, folder / "output"
        folder.mkdir(exist_ok=True)
        self.queue = uuid.uuid4().hex
        given = {"QUEUE": self.queue, "LENGTH": str(length), "SECONDS_FOR_A_CALL": str(timeout)}
        with self._output.open("w") as output:
            self.process = subprocess.Popen(
                COMMANDS[client],
                cwd=folder,
                env=os.environ | variables | given,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def outcome(self, seconds: int = 2 * PATIENT) -> str:
        """`works` if the job has run once and given its result. Otherwise what the sample has printed."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(seconds)
        output = self._output.read_text()
        marks = [line for line in output.splitlines() if line == "ran" or line.startswith("result ")]
        if self.process.returncode == 0 and marks == ["ran", f"result {self._length}"]:
            return "works"
        return f"exit code {self.process.returncode}: {output}"

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
