"""What deploy/release.sh refuses, and the workflow that runs it."""

import os
import re
import shutil
from pathlib import Path

from support import CHECKOUT, attempt, objections

VERSIONED = [
    "Cargo.toml", "clients/python/pyproject.toml", "clients/python/binary/pyproject.toml", "deploy/helm/ftqueue/Chart.yaml",
    "clients/typescript/package.json",
]


def refusals(checks, release):
    # This copy has no sources to build, so only a refusal that comes first has the right words.
    copy = Path("checkout").resolve()
    for name in [*VERSIONED, "deploy/release.sh", "deploy/release/version.py"]:
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(CHECKOUT / name, copy / name)

    def refuses(what, words, **variables):
        ran = attempt(copy / "deploy/release.sh", "out", env=os.environ | {"FTQUEUE_BINARY": "none"} | variables)
        checks.true(f"release.sh refuses {what}", ran.returncode == 1 and words in ran.stderr, ran.stderr)

    for name in VERSIONED:
        text = (copy / name).read_text()
        (copy / name).write_text(text.replace(f'"{release.version}"', '"99.0.0"', 1))
        refuses(f"another version in {name}", f"99.0.0  {name}")
        (copy / name).write_text(text)

    for name in VERSIONED:
        (copy / name).write_text(re.sub(rf'\b{re.escape(release.version)}\b', "1.0.0-rc.1", (copy / name).read_text()))
    refuses("a version with a suffix", "three numbers")
    for name in VERSIONED:
        shutil.copy(CHECKOUT / name, copy / name)

    few = Path("few-tools").resolve()
    few.mkdir()
    for tool in ["bash", "dirname", "realpath"]:
        (few / tool).symlink_to(shutil.which(tool))
    refuses("to start without its tools", "needs docker helm", PATH=str(few))

    Path("out").mkdir(exist_ok=True)
    Path("out/notes.txt").touch()
    refuses("a folder with other files", "has notes.txt")
    Path("out/SHA256SUMS").write_text(f"{'0' * 64}  notes.txt\n")
    refuses("other files that have checksums", "has notes.txt")


def workflow(checks, _release):
    for file in sorted((CHECKOUT / ".github/workflows").glob("*.yml")):
        checks.equal(f"actionlint accepts {file.name}", objections("actionlint", file), 0)
