"""The process that renews leases, in programs that are not started by `python`, and with the line ends of Windows."""

import ast
import os
import subprocess
import sys
from importlib.metadata import entry_points
from pathlib import Path

import pytest
from support import TIMEOUT, python

pytestmark = pytest.mark.ftqueue(replicas=1)

# Only a child that works can report a lost lease.
KEEPING = """
import threading, ftqueue
client, lost = ftqueue.Client(timeout=30), threading.Event()
with ftqueue.LeaseKeeper(client, lambda _: lost.set()) as keeper:
    client.send("q", "x")
    items = client.receive("q", lease=1)
    client.ack(items)
    keeper.hold(items)
    print(lost.wait(30))
"""


def test_a_server_that_embeds_python_is_not_taken_for_it(cluster):
    assert python("import sys; sys.executable = '/usr/bin/false'" + KEEPING) == "True\n"


def test_the_child_can_end_its_lines_as_on_windows(cluster, tmp_path):
    (tmp_path / "sitecustomize.py").write_text(r"import sys; sys.stdout.reconfigure(newline='\r\n')")
    assert python(KEEPING, env=os.environ | {"PYTHONPATH": str(tmp_path)}) == "True\n"


def test_a_frozen_program_is_its_own_child_and_runs_its_code_once(cluster, tmp_path):
    # As PyInstaller finds the hook, and runs it.
    (entry,) = (one for one in entry_points(group="pyinstaller40") if one.module.startswith("ftqueue."))
    folder = Path(entry.load()()[0])
    hook = folder / "rthooks" / ast.literal_eval((folder / "rthooks.dat").read_text())["ftqueue"][0]
    program = tmp_path / "frozen"
    program.write_text(f"""#!{sys.executable}
import os, runpy, sys
sys.frozen, sys.executable = True, __file__
runpy.run_path({str(hook)!r})
os.mkdir(__file__ + ".ran")
{KEEPING}""")
    program.chmod(0o700)
    assert subprocess.check_output([program], text=True, timeout=TIMEOUT) == "True\n"


@pytest.mark.parametrize(
    ("host", "advice"),
    [
        ("sys.frozen = True", "build it with PyInstaller"),
        ("sys.executable = ''; sys.prefix = sys.base_prefix = '/nowhere'", "set sys.executable"),
    ],
)
def test_without_a_way_to_start_the_child_the_error_says_what_to_do(host, advice):
    program = f"""
import sys, ftqueue
{host}
try:
    ftqueue.LeaseKeeper(ftqueue.Client("127.0.0.1:1")).start()
except RuntimeError as error:
    print(error)
"""
    assert advice in python(program)
