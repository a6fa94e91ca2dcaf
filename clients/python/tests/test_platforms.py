"""What differs by system or by the version of Python. macOS and Windows are imitated."""

import os
import signal
import subprocess
import sys

import pytest
from support import TIMEOUT, python, running
from test_supervisor import Site
from test_worker_options import APP, logged

pytestmark = pytest.mark.ftqueue(replicas=1)
# Buffers of 8 KiB, a send that ignores MSG_DONTWAIT, and no shared memory without a name.
MACOS = """
import os, socket
pair, send = socket.socketpair, socket.socket.send

def small_pair(*arguments):
    ends = pair(*arguments)
    for end in ends:
        end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    return ends

socket.socketpair = small_pair
socket.socket.send = lambda end, data, flags=0: send(end, data, flags & ~socket.MSG_DONTWAIT)
del os.memfd_create
"""
WINDOWS = """
import os, ftqueue._tasks.reload
ftqueue._tasks.reload._CAN_EXEC = False
del os.execv
"""
LAZY = """
import dataclasses, datetime, decimal, typing, ftqueue
if typing.TYPE_CHECKING:
    from ftqueue import Job
    from shop import Order
app = ftqueue.App(name="shop")

@app.task(keep_result=60)
def ship(job: Job, pets: list[Pet], day: datetime.date, order: Order | None = None) -> Order:
    print(pets, repr(day))

@app.task(topics=["sold"], queue="sales")
def sold(job: Job, day: datetime.date, rate: decimal.Missing = 1, **others: Order):
    print(repr(day))

@dataclasses.dataclass
class Pet:
    weight: Weight
    order: Order = None

Weight = decimal.Decimal
day = datetime.date(2020, 1, 2)
ship.send([Pet(Weight(3))], day)
app.run(until_empty=True, raise_errors=True)
app.publish("sold", {"day": day})
app.run(until_empty=True, raise_errors=True)
"""


@pytest.fixture
def imitate(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    return (tmp_path / "sitecustomize.py").write_text


def test_large_messages_cross_in_both_directions_on_macos(client, tmp_path, imitate):
    imitate(MACOS)
    site = Site(client, tmp_path)
    site.send("echo", 40, text="x" * 20_000)
    with site.worker():
        assert site.settle() == []


def test_reload_keeps_its_first_process_and_its_arguments_on_windows(client, tmp_path, imitate):
    imitate(WINDOWS)
    (tmp_path / "shop.py").write_text(APP)
    (tmp_path / "words.py").write_text("WORD = 'one'")
    command = ["-m", "ftqueue", "shop", "--reload", "--processes=0", "--name", "two words"]
    options = {"cwd": tmp_path, "stderr": subprocess.PIPE, "start_new_session": True}
    with running(*command, env=os.environ | {"PYTHONUNBUFFERED": "1"}, **options) as first:
        try:
            logged(first, "worker two words runs")
            (tmp_path / "words.py").write_text("WORD = 'three'")
            logged(first, "worker two words runs")
            client.send("default", "", headers={"task": "say"})
            assert first.stdout.readline() == "three\n"
        finally:
            os.killpg(first.pid, signal.SIGINT)
        assert first.wait(TIMEOUT) == 0


@pytest.mark.skipif(sys.version_info < (3, 14), reason="annotations are lazy since Python 3.14")
def test_annotations_can_name_what_comes_later_or_only_for_type_checkers(cluster):
    day = "datetime.date(2020, 1, 2)"
    assert python(LAZY) == f"[Pet(weight=Decimal('3'), order=None)] {day}\n{day}\n"
