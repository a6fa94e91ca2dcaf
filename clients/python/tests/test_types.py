"""What a user's type checker sees."""

import re
import subprocess
import sys

from support import ROOT

PROGRAM = """
import ftqueue
from shop import app, invoice, mail

@app.task(keep_result=60)
async def count(job: ftqueue.Job, text: str) -> int:
    return len(text)

@app.task(keep_result=60, queue="q")
def spell(job: ftqueue.Job, number: int) -> str:
    return str(number)

async def main(job: ftqueue.Job, client: ftqueue.Client, other: ftqueue.AsyncClient) -> bytes:
    invoice.using(delay=5).send(7, customer="ada")
    invoice.send("7", customer="ada")  # wrong
    job.then(invoice.using(delay=5), 7, customer="ada")
    job.then(invoice, "7", customer="ada")  # wrong
    job.then(mail, to="ada")  # wrong
    client.send("q", "x", dely=5)  # wrong
    other.send("q", "x")  # wrong
    spell.send(count.result(count.send(await spell.result_async(1))))
    count.send(count.using(queue="q").result(1))  # wrong
    mail.result(1)  # wrong
    spell.send(job.step("a", len, "text") + await job.step_async("b", count.result_async, 1))
    count.send(job.step("c", len, "text"))  # wrong
    job.spawn("d", spell, [{"number": 1}], windw=5)  # wrong
    client.ack(client.receive("q", wait=1))
    return (await other.receive(["q"]))[0].body
"""


def test_wrong_arguments_are_found(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--strict", "program.py", ROOT / "examples/shop/shop.py"]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
    wrong = [("program.py", str(number)) for number, line in enumerate(PROGRAM.split("\n"), 1) if "# wrong" in line]
    assert re.findall(r"^(\S+):(\d+): error", said, re.MULTILINE) == wrong, said
