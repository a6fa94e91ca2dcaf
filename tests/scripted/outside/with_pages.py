"""The examples of the pages for clients, those for grpcurl and Python too"""

import contextlib
import io
import os
import re
import subprocess
from pathlib import Path
from typing import Any

from checks import Checks
from dev_cluster import DevCluster

ROOT = Path(__file__).resolve().parents[3]
DOCUMENTED = ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"]
# Leases count from the clock, so the pages show this one for any.
LEASE = "1842767230773249"
# A marker, and the block after it.
EXAMPLE = re.compile(r"^<!-- run(?:: \w+)? -->\n```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def run(checks: Checks, binary: str, work: Path) -> None:
    for name in ("clients", "integers"):
        page(checks, binary, work / name, EXAMPLE.findall((ROOT / f"docs/reference/{name}.md").read_text()))
    # tests/system/docs runs the rest of the README, which kills a replica.
    examples = EXAMPLE.findall((ROOT / "README.md").read_text())
    page(checks, binary, work / "readme", [example for example in examples if "grpcurl" in example[1]])


def page(checks: Checks, binary: str, work: Path, examples: list[tuple[str, str]]) -> None:
    """In the page's order, on a cluster of their own: the answers have sequences."""
    work.mkdir(parents=True, exist_ok=True)
    checks.true("there are examples", len(examples) > 0, examples)
    # Python's blocks go on from each other.
    names: dict[str, Any] = {}
    with DevCluster(binary, work) as cluster, contextlib.chdir(work):
        for language, text in examples:
            if language == "python":
                python(checks, cluster, text, names)
            elif language == "sh":
                console(checks, cluster, f"{text}…", Path(binary).parent)
            else:
                console(checks, cluster, text, Path(binary).parent)


def console(checks: Checks, cluster: DevCluster, text: str, programs: Path) -> None:
    environment = os.environ | {
        "PATH": f"{programs}:{os.environ['PATH']}",
        "FTQUEUE_ENDPOINTS": ",".join(cluster.endpoints),
    }
    lease = LEASE
    for example in text.removeprefix("$ ").split("\n$ "):
        command, _, expected = example.replace(LEASE, lease).partition("\n")
        ran = subprocess.run(
            ["sh", "-c", real(cluster, command)], capture_output=True, text=True, timeout=30, env=environment, check=False
        )
        seen = documented(cluster, ran.stdout + ran.stderr).strip()
        if LEASE in example and (given := re.search(r'"lease": ?"(\d+)"', seen)):
            expected, lease = expected.replace(lease, given[1]), given[1]
        # "…" stands for output that the page leaves out.
        pattern = ".*".join(re.escape(part) for part in expected.strip().split("…"))
        checks.true(command, ran.returncode == 0 and re.fullmatch(pattern, seen, re.DOTALL) is not None, seen)


def python(checks: Checks, cluster: DevCluster, text: str, names: dict[str, Any]) -> None:
    expected = "".join(f"{output}\n" for output in re.findall(r"^ *print.*  # (.*)$", text, re.MULTILINE))
    printed = io.StringIO()
    with contextlib.chdir(ROOT), contextlib.redirect_stdout(printed):
        exec(compile(real(cluster, text), "example", "exec"), names)  # noqa: S102 - the example of a page
    checks.equal(f"what `{text.splitlines()[0]}` and so on prints", printed.getvalue(), expected)


def real(cluster: DevCluster, text: str) -> str:
    """With this cluster's endpoints in place of the page's."""
    for shown, endpoint in zip(DOCUMENTED, cluster.endpoints, strict=True):
        text = text.replace(shown, endpoint)
    return text


def documented(cluster: DevCluster, text: str) -> str:
    for shown, endpoint in zip(DOCUMENTED, cluster.endpoints, strict=True):
        text = text.replace(endpoint, shown)
    return text
