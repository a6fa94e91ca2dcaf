"""What a user's type checker sees."""

import importlib.util
import re
import subprocess
import sys

import pytest
from support import ROOT
from test_page import PAGES, blocks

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

@app.task
async def render(job: ftqueue.Job, page: int) -> int:
    return page

@app.task
def report(job: ftqueue.Job, results: list[int], book: str) -> None: ...

@app.task
def lenient(job: ftqueue.Job, results: ftqueue.Joined[int | None]) -> None: ...

def add(total: int, size: int) -> int:
    return total + size

def fan_out(job: ftqueue.Job) -> int:
    pages, words = [render.child(page=n) for n in range(3)], [spell.child(1)]
    render.status(render.send(1))
    report.after(pages).send(book="atlas")
    lenient.after(pages, allow_failures=True).send()
    job.spawn("a", [render.child(page="1")])  # wrong
    job.spawn("b", [render.using(delay=1).child(pgae=1)])  # wrong
    job.join(job.spawn("c", pages))[0].upper()  # wrong
    add(0, job.join(job.spawn("d", pages), allow_failures=True)[0])  # wrong
    job.fold("e", words, 0, add)  # wrong
    job.fold("f", pages, 0, add).upper()  # wrong
    report.after(words)  # wrong
    report.after(pages).send(book=1)  # wrong
    report.after(pages, allow_failures=True)  # wrong
    job.wait_for("g", expect=int).upper()  # wrong
    job.wait_for("g", expect=int | None)
    number = ftqueue.TypedSignal("number", int)
    render.signal(1, number, job.wait_for(number) + 1)
    render.signal(1, number, "1")  # wrong
    job.wait_for(number).upper()  # wrong
    job.wait_for_any([number, "text", ftqueue.TypedSignal("maybe", int | None)])
    job.send("j", render, page=1)
    job.send("k", render, page="1")  # wrong
    app.task("other", keep_result=60).result(app.task("another").send(page=1))
    return sum(job.join(job.spawn("h", lambda start: pages[start:]))) + job.fold("i", pages, 0, add)

def without_result_types(job: ftqueue.Job, any: ftqueue.Task[...]) -> ftqueue.Joined:
    one: ftqueue.Task[[int]] = render
    job.spawn("a", one, [{"page": 1}])
    job.fold("b", task=any, inputs=lambda start: [{"page": start}], initial=0, function=add)
    report.after(render, [{"page": 1}]).after(task=spell, arguments=[]).send(book="atlas")
    return job.join(allow_failures=True)
"""


@pytest.mark.parametrize("checker", ["mypy", "pyright"])
def test_only_the_wrong_lines_are_found_and_none_in_the_guide(tmp_path, checker):
    if not importlib.util.find_spec(checker):
        pytest.skip("check.sh installs it")
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "shop.py").write_text((ROOT / "examples/shop/shop.py").read_text())
    for page in filter(blocks, PAGES):
        (tmp_path / f"{page.parent.name}_{page.stem.replace('-', '_')}.py").write_text("".join(blocks(page)))
    # The examples have few annotations.
    pages = ",".join(file.stem for file in tmp_path.glob("*_*.py"))
    allowed = "".join(f"allow_{it} = True\n" for it in ("untyped_defs", "untyped_calls", "incomplete_defs"))
    (tmp_path / "mypy.ini").write_text(f"[mypy]\nstrict = True\n[mypy-{pages}]\n{allowed}")
    options = ["--pythonpath", sys.executable] if checker == "pyright" else []
    command = [sys.executable, "-m", checker, *options, "."]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
    wrong = {("program.py", str(number)) for number, line in enumerate(PROGRAM.split("\n"), 1) if "# wrong" in line}
    assert set(re.findall(r"(\w+\.py):(\d+)(?::|:\d+ -) error", said)) == wrong, said
