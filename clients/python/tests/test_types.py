"""What a user's type checker sees."""

import re
import subprocess
import sys

from support import ROOT

PROGRAM = """
import ftqueue
from shop import invoice, mail

async def main(job: ftqueue.Job, client: ftqueue.Client, other: ftqueue.AsyncClient) -> bytes:
    invoice.using(delay=5).send(7, customer="ada")
    invoice.send("7", customer="ada")  # wrong
    job.then(invoice.using(delay=5), 7, customer="ada")
    job.then(invoice, "7", customer="ada")  # wrong
    job.then(mail, to="ada")  # wrong
    client.send("q", "x", dely=5)  # wrong
    other.send("q", "x")  # wrong
    client.ack(client.receive("q", wait=1))
    return (await other.receive(["q"]))[0].body
"""


def test_wrong_arguments_are_found(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--strict", "program.py", ROOT / "examples/shop/shop.py"]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
    wrong = [("program.py", str(number)) for number, line in enumerate(PROGRAM.split("\n"), 1) if "# wrong" in line]
    assert re.findall(r"^(\S+):(\d+): error", said, re.MULTILINE) == wrong, said
