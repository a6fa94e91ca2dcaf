"""A secured cluster: the examples of the pages on security, with grpcurl, Python and Go"""

import hashlib
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from checks import Checks
from dev_cluster import DevCluster
from with_pages import ROOT, real

EXAMPLE = re.compile(r"^<!-- run: secured -->\n```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
# In the order of reading, because they share one terminal.
PAGES = ["docs/operations/security.md", "docs/operations/permissions.md", "docs/reference/security.md"]
SECONDS = 30


class Terminal:
    """A reader's second terminal, which keeps what was exported in it."""

    def __init__(self, binary: str, work: Path, cluster: DevCluster) -> None:
        self.work = work
        self.cluster = cluster
        self.environment = os.environ | {
            "PATH": f"{Path(binary).parent}:{os.environ['PATH']}",
            "FTQUEUE_ENDPOINTS": ",".join(cluster.endpoints),
        }

    def run(self, *words: str) -> tuple[int, str]:
        ran = subprocess.run(
            words, capture_output=True, text=True, timeout=SECONDS, env=self.environment, cwd=self.work, check=False
        )
        return ran.returncode, ran.stdout + ran.stderr

    def paste(self, lines: str) -> tuple[int, str]:
        for exported in re.findall(r"^export (.*)$", lines, re.MULTILINE):
            self.environment.update(re.findall(r"(\w+)=(\S+)", exported))
        return self.run("sh", "-ec", real(self.cluster, lines))

    def wait_for_callers(self) -> None:
        """Until all replicas have the callers file as it is now."""
        digits = hashlib.sha256((self.work / "data/certs/callers.toml").read_bytes()).hexdigest()[:16]
        deadline = time.monotonic() + SECONDS
        while (status := self.paste("ftqueue status --json")[1]).count(digits) < len(self.cluster.endpoints):
            if time.monotonic() > deadline:
                raise TimeoutError(status)
            time.sleep(0.1)


def run(checks: Checks, binary: str, work: Path) -> None:
    work.mkdir(parents=True, exist_ok=True)
    # The pages refuse to overwrite the credentials of an earlier run.
    for name in ("billing.token", "worker.token", "shop.env"):
        (work / name).unlink(missing_ok=True)
    go = build_go(work / "go")
    with DevCluster(binary, work, "--secure") as cluster:
        terminal = Terminal(binary, work, cluster)
        introduction = re.findall(r"^  (export .*|.* send .*)$", cluster.output.read_text(), re.MULTILINE)
        pasted = Terminal(binary, ROOT, cluster).paste("\n".join(introduction))
        checks.equal("the lines that the cluster prints", pasted, (0, "1\n"))
        page(checks, terminal)
        terminal.environment["FTQUEUE_TOKEN_FILE"] = "billing.token"
        python = [sys.executable, str(ROOT / "examples/python/secure.py")]
        example(checks, terminal, "Python", python, cluster.endpoints)
        example(checks, terminal, "Go", [str(go)], cluster.endpoints[:1])


def page(checks: Checks, terminal: Terminal) -> None:
    examples = EXAMPLE.findall("".join((ROOT / path).read_text() for path in PAGES))
    checks.true("there are examples", len(examples) >= 4, examples)
    for language, text in examples:
        if language == "sh":
            code, said = terminal.paste(text)
            checks.true(text, code == 0, said)
            terminal.wait_for_callers()
            continue
        for command, expected in re.findall(r"^\$ (.*)\n([^$…]*)", text, re.MULTILINE):
            checks.equal(command, terminal.paste(command)[1][: len(expected)], expected)


def example(checks: Checks, terminal: Terminal, language: str, program: list[str], endpoints: list[str]) -> None:
    checks.equal(f"{language} sends", terminal.run(*program, f"invoices-{language}", "it", *endpoints), (0, "1\n"))
    code, said = terminal.run(*program, "mail", "it", *endpoints)
    checks.true(f"{language} is refused", code != 0 and "billing lacks the right push on queue mail" in said, said)


def build_go(work: Path) -> Path:
    subprocess.run([ROOT / "tests/scripted/outside/go.sh", work], check=True)
    return work / "bin/secure"
