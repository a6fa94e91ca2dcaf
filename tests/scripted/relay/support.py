"""Relays as processes, and what has reached the cluster."""

import json
import os
import re
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

import ftqueue
from processes import Program, wait_for

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
BINARY = os.environ["FTQUEUE_BINARY"]
# The last release, whose relays run beside new ones during an upgrade.
RELEASED = "7c10ea0"


class Relay(Program):
    """`ftqueue relay`, with its log in `lines`. The cluster's variables are in the environment."""

    def __init__(self, url: str, *flags: str, **variables: str) -> None:
        command = [BINARY, "relay", "--health", "127.0.0.1:0", *flags]
        super().__init__(["sh", "-c", 'exec "$@" 2>&1', "sh", *command], FTQUEUE_DATABASE=url, **variables)

    @property
    def log(self) -> str:
        return "\n".join(line for _, line in self.lines)

    def get(self, path: str) -> tuple[int, str]:
        address = wait_for("the probe's address", lambda: re.search(r"health probe at (\S+)", self.log))[1]
        return get(address + path)

    def metric(self, name: str) -> float:
        [value] = re.findall(rf"(?m)^ftqueue_relay_{name} (\S+)$", self.get("/metrics")[1])
        return float(value)

    def wait_until_ready(self) -> None:
        wait_for("a relay that is ready", lambda: self.get("/readyz")[0] == 200)


def get(url: str) -> tuple[int, str]:
    try:
        response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


def released_relay(folder: Path, url: str, *flags: str) -> Program:
    """That of Python, unpacked into `folder`."""
    shell(f"git archive {RELEASED}:clients/python/src | tar -xC {folder}", ROOT)
    command = [sys.executable, "-m", "ftqueue.sqlalchemy", "alchemy:outbox", "alchemy:engine"]
    return Program([*command, *flags], URL=url, PYTHONPATH=f"{folder}:{HERE}/senders")


def drain(url: str, *flags: str, **variables: str) -> tuple[int, str]:
    """The exit code and the log of a relay with --until-empty."""
    with Relay(url, "--until-empty", *flags, **variables) as relay:
        return relay.ended(), relay.log


def stored(client: ftqueue.Client, queue: str = "default") -> list[Any]:
    """The argument `order` of each job, in the order in which they were stored."""
    try:
        items = sorted(client.find_items(queue, ftqueue.Filter(), limit=None), key=lambda item: item.id)
    except ftqueue.NotFound:
        return []
    return [json.loads(item.body)["order"] for item in items]


def shell(script: str, folder: Path) -> None:
    subprocess.run(["sh", "-ec", script], cwd=folder, check=True)
