"""Both wheels in a new environment, with the README's example as the worker."""

import os
import re
from pathlib import Path

import npm
from support import attempt, bash, run, running, wait_until

ACTIVATE = ". ~/ftqueue-venv/bin/activate\n"


def at_home():
    return os.environ | {"HOME": os.getcwd(), "PYTHONPATH": "", "PYTHONUNBUFFERED": "1"}


def save_example(page, name):
    Path(name).write_text(re.search(r"```python\n(.*?)```", page.read_text(), re.DOTALL)[1])


def install(checks, release):
    # HOME stays, because pip's settings are there.
    script = release.block("pip install").replace("~", os.getcwd())
    run(*bash(script), cwd=release.folder, env=os.environ | {"PYTHONPATH": "", "PIP_COMPILE": "0"})
    checks.equal("the wheel's program runs", run("ftqueue-venv/bin/ftqueue", "--version").split()[1], release.version)
    save_example(Path("tarball/share/doc/ftqueue/README.md"), "tasks.py")
    save_example(release.page, "own.py")


def alpine(checks, release):
    # On Alpine, pip accepts the tags of its musl 1.2 and of earlier ones.
    platforms = [f"--platform=musllinux_1_{minor}_{os.uname().machine}" for minor in (1, 2)]
    ran = attempt("ftqueue-venv/bin/pip", "download", "--no-index", "--no-deps", *platforms, "--find-links", release.folder, "ftqueue-bin")
    checks.true("pip finds the program for Alpine", ran.returncode == 0, ran.stderr)


def finish_python_job(checks, what, exports):
    """`exports` is a script that points clients at a cluster."""
    def events():
        return run(*bash(f"{ACTIVATE}{exports}\nftqueue events default --kind=done --json"), env=at_home())

    with running("worker.log", *bash(f"{ACTIVATE}{exports}\nexec python tasks.py"), env=at_home()) as wait_for:
        wait_for("mail to ada@example.com")
        wait_until(Path("worker.log").read_text, events)
    stranger = run(*bash(f"{ACTIVATE}{exports}\nunset FTQUEUE_TOKEN_FILE\n! ftqueue send mail x 2>&1"), env=at_home())
    checks.true(f"{what} serves the Python worker, and refuses a caller without a token", "token" in stranger, stranger)


def with_own_token(checks, release, exports):
    make, _, use = release.block("ftqueue token worker").partition("export ")
    run(*bash(exports + make), env=at_home())

    def as_worker(command):
        return attempt(*bash(f"{exports}export {use}{command}"), env=at_home())

    wait_until(Path("cluster.log").read_text, lambda: "caller worker lacks" in as_worker("ftqueue peek default").stderr)
    with running("own.log", *bash(f"{exports}export {use}exec python own.py"), env=at_home()) as wait_for:
        wait_for("mail to ada@example.com")
    refused = as_worker("ftqueue send mail x").stderr
    checks.true("the worker's own token serves only its queue", "lacks the right push on queue mail" in refused, refused)


def secured_cluster(checks, release):
    start = f"{ACTIVATE}exec {release.block('cluster --secure')}"
    with running("cluster.log", *bash(start), env=at_home()) as wait_for:
        wait_for("\nData and logs")
        exports = release.block("python tasks.py").replace("python tasks.py", "")
        finish_python_job(checks, "ftqueue cluster --secure", exports)
        with_own_token(checks, release, exports)
        npm.finish_job(checks, release, exports, at_home())
