"""Both wheels in a new environment, with the README's example as the worker."""

import os
import re
from pathlib import Path

from support import bash, run, running, wait_until

ACTIVATE = ". ~/ftqueue-venv/bin/activate\n"


def at_home():
    return os.environ | {"HOME": os.getcwd(), "PYTHONPATH": "", "PYTHONUNBUFFERED": "1"}


def install(checks, release):
    # HOME stays, because pip's settings are there.
    script = release.block("pip install").replace("~", os.getcwd())
    run(*bash(script), cwd=release.folder, env=os.environ | {"PYTHONPATH": "", "PIP_COMPILE": "0"})
    checks.equal("the wheel's program runs", run("ftqueue-venv/bin/ftqueue", "--version").split()[1], release.version)
    readme = Path("tarball/share/doc/ftqueue/README.md").read_text()
    Path("tasks.py").write_text(re.search(r"```python\n(.*?)```", readme, re.DOTALL)[1])


def finish_python_job(checks, what, exports):
    """`exports` is a script that points clients at a cluster."""
    def events():
        return run(*bash(f"{ACTIVATE}{exports}\nftqueue events default --kind=done --json"), env=at_home())

    with running("worker.log", *bash(f"{ACTIVATE}{exports}\nexec python tasks.py"), env=at_home()) as wait_for:
        wait_for("mail to ada@example.com")
        wait_until(Path("worker.log").read_text, events)
    stranger = run(*bash(f"{ACTIVATE}{exports}\nunset FTQUEUE_TOKEN_FILE\n! ftqueue send mail x 2>&1"), env=at_home())
    checks.true(f"{what} serves the Python worker, and refuses a caller without a token", "token" in stranger, stranger)


def secured_cluster(checks, release):
    start = f"{ACTIVATE}exec {release.block('cluster --secure')}"
    with running("cluster.log", *bash(start), env=at_home()) as wait_for:
        wait_for("\nData and logs")
        finish_python_job(checks, "ftqueue cluster --secure", release.block("python tasks.py").replace("python tasks.py", ""))
