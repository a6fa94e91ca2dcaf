"""The folder under test, and commands."""

import contextlib
import json
import re
import subprocess
import time
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]
OLDEST_MACOS = 15


class Release:
    def __init__(self, folder):
        self.folder = folder
        self.version = version = run("python3", CHECKOUT / "deploy/release/version.py").strip()
        self.architecture = architecture = run("dpkg", "--print-architecture").strip()
        platform = {
            "amd64": "manylinux_2_5_x86_64.manylinux1_x86_64.musllinux_1_1_x86_64",
            "arm64": "manylinux_2_17_aarch64.manylinux2014_aarch64.musllinux_1_1_aarch64",
        }[architecture]
        self.tarball = folder / f"ftqueue-{version}-linux-{architecture}.tar.gz"
        self.sources = folder / f"ftqueue-sources-{version}-{architecture}.tar.gz"
        self.deb = folder / f"ftqueue_{version}_{architecture}.deb"
        self.image = folder / f"ftqueue-image-{version}-{architecture}.tar.gz"
        self.chart = folder / f"ftqueue-{version}.tgz"
        self.npm = folder / f"ftqueue-typescript-{version}.tgz"
        self.wheel = folder / f"ftqueue-{version}-py3-none-any.whl"
        self.program_wheel = folder / f"ftqueue_bin-{version}-py3-none-{platform}.whl"
        self.manual = folder / f"ftqueue-manual-{version}.tar.gz"
        self.macos_archive = folder / f"ftqueue-{version}-macos-arm64.tar.gz"
        self.macos_wheel = folder / f"ftqueue_bin-{version}-py3-none-macosx_{OLDEST_MACOS}_0_arm64.whl"
        self.has_macos = architecture == "amd64" or self.macos_archive.exists()
        self.page = folder / "INSTALL.md"

    def block(self, words):
        """The one shell block of INSTALL.md that has these words."""
        (found,) = [it for it in re.findall(r"```sh\n(.*?)```", self.page.read_text(), re.DOTALL) if words in it]
        return found


def attempt(*command, **options):
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=150, **options
    )


def run(*command, **options):
    """The standard output of a command that must succeed."""
    ran = attempt(*command, **options)
    if ran.returncode != 0:
        raise RuntimeError(f"{command} ended with {ran.returncode}:\n{ran.stdout}{ran.stderr}")
    return ran.stdout


def objections(*command, **options):
    """All that a linter prints, or else its exit code."""
    ran = attempt(*command, **options)
    return (ran.stdout + ran.stderr).strip() or ran.returncode


def bash(script):
    return "bash", "-euo", "pipefail", "-c", script


def wait_until(what, holds):
    deadline = time.monotonic() + 30
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(what())
        time.sleep(0.05)


@contextlib.contextmanager
def running(log, *command, **options):
    """Runs a command during the block. Gives a function that waits until its output has some text."""
    log = Path(log)
    with log.open("w") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, **options)

    def wait_for(text):
        wait_until(log.read_text, lambda: text in log.read_text() or process.poll() is not None)
        if text not in log.read_text():
            raise RuntimeError(f"{command} ended with {process.returncode}:\n{log.read_text()}")

    try:
        yield wait_for
    finally:
        process.terminate()
        process.wait(30)


def finish_job(checks, queue, program, command):
    """`command` makes a command line from the program's arguments. The program is also the job: the image has no other."""
    run(*command("send", queue, "hello"))
    with running(f"{queue}.log", *command("work", queue, "--", program, "--version")) as wait_for:
        wait_for("ftqueue ")
        wait_until(Path(f"{queue}.log").read_text, lambda: run(*command("events", queue, "--kind=done", "--json")))
    done = [json.loads(line) for line in run(*command("events", queue, "--kind=done", "--json")).splitlines()]
    checks.equal(f"jobs that the {queue} has finished", len(done), 1)
