"""The guide's examples in Go and TypeScript. A comment that begins with `prints:` is their output.

Those of a page run inside the program that docs/guide/languages.md shows, against a new cluster.
"""

import re
from pathlib import Path

import pytest
from ftqueue.testing import Cluster
from test_library import LIBRARY, ROOT, run

PLACE = "// An example goes here."


def read(language: str) -> tuple[str, dict[str, str]]:
    """The surrounding program, and the examples by page."""
    pages = {
        page.stem: re.findall(rf"(?ms)^```{language}\n(.*?)^```$", page.read_text())
        for page in sorted(ROOT.glob("docs/guide/*.md"))
        # It has whole files: see test_tracing.py.
        if page.stem != "tracing"
    }
    program = pages["languages"].pop(0)
    assert PLACE in program
    return program, {page: "".join(blocks) for page, blocks in pages.items() if blocks}


GO_PROGRAM, GO = read("go")
TS_PROGRAM, TS = read("ts")


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("guide")

    # One program for all pages, because linking takes longer than the examples.
    program = GO_PROGRAM.replace('"ftqueue"', '"errors"; "ftqueue"; "ftqueue/api"; "os"; "time"')
    # The cluster must accept what an example only declares.
    cases = "".join(f'case "{page}":\n{code}check(err)\ncheck(worker.Declare(ctx))\n' for page, code in GO.items())
    (folder / "main.go").write_text(program.replace(PLACE, f"switch os.Args[1] {{\n{cases}}}"))
    run(f"go build -o {folder}/guide {folder}/main.go", LIBRARY)

    (folder / "node_modules").mkdir()
    (folder / "node_modules/ftqueue").symlink_to(ROOT / "clients/typescript")
    for page, code in TS.items():
        # The cluster must accept the settings that an example only declares.
        (folder / f"{page}.mts").write_text(TS_PROGRAM.replace(PLACE, f"{code}await app.declare();"))
    run("tsc --strict --noEmit --skipLibCheck --module nodenext *.mts", folder)
    return folder


COMMANDS = {f"./guide {page}": code for page, code in GO.items()} | {f"node {page}.mts": code for page, code in TS.items()}


@pytest.mark.parametrize("command", COMMANDS)
def test_an_example_prints_what_its_page_says(command: str, built: Path) -> None:
    with Cluster(1) as cluster:
        printed = run(f"timeout 90 {command}", built, **cluster.environment)
    # A worker in TypeScript logs its start to the standard output.
    lines = [line for line in printed.splitlines() if not line.startswith("worker ")]
    assert lines == re.findall(r"// prints: (.*)", COMMANDS[command])
