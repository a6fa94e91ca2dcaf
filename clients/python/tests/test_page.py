"""The Python examples of the manual. A comment after `print`, or one that begins with `prints:`, is their output."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from support import ROOT, TIMEOUT, counts, running, until

# Tests of their own run the first three. The others show settings for frameworks that this suite does not install.
NOT_SCRIPTS = {"tutorial", "testing", "outbox", "django", "celery", "tracing"}
PAGES = [
    *(page for page in sorted(ROOT.glob("docs/guide/*.md")) if page.stem not in NOT_SCRIPTS),
    ROOT / "docs/reference/python.md",
    ROOT / "docs/reference/flows.md",
]


def blocks(page: Path, language: str = "python") -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", page.read_text())


@pytest.mark.ftqueue(replicas=1)
@pytest.mark.parametrize("page", list(filter(blocks, PAGES)), ids=lambda page: f"{page.parent.name}/{page.stem}")
def test_the_examples_run_in_order(page, cluster, capsys):
    names = {}
    for block in blocks(page):
        exec(block, names)  # noqa: S102 - the example of a page
        assert capsys.readouterr().out.splitlines() == re.findall(r"(?m)(?:^ *print.*  #|# prints:) (.*)$", block)


def test_the_tutorial(cluster, client, tmp_path):
    page = ROOT / "docs/guide/tutorial.md"
    [shop] = blocks(page)
    (tmp_path / "shop.py").write_text(shop)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/ftqueue").symlink_to(os.environ["FTQUEUE_BINARY"])
    variables = os.environ | {"PATH": f"{tmp_path}/bin:{Path(sys.executable).parent}:{os.defpath}"}
    _, send, work, fail, peek, repair, export, send_again, history = blocks(page, "sh")

    def shell(script: str) -> str:
        return subprocess.check_output(["sh", "-ec", script], cwd=tmp_path, env=variables, text=True, timeout=TIMEOUT)

    shell(send)
    with running(*work.split()[1:], cwd=tmp_path) as worker:
        assert worker.stdout.readline().strip() == "mail to ada@example.com"
        shell(fail)
        until(lambda: client.get_queue("default").dead)
        assert "FileNotFoundError" in shell(peek)
        shell(repair)
        assert worker.stdout.readline() == "mail to bob@example.com Welcome\n"
        shell(export)
        assert "page 1\n" in worker.stdout
        assert client.get_item("default", id=3).worker.endswith(f":{worker.pid}")
    with running(*work.split()[1:], cwd=tmp_path) as worker:
        assert int(worker.stdout.readline().removeprefix("page ")) >= 1
        cluster.kill(0)
        shell(send_again)
        assert any("eve@example.com" in line for line in worker.stdout)
    assert "FileNotFoundError" in shell(history)


@pytest.mark.ftqueue(replicas=1)
def test_the_task_of_the_readme_runs_now_and_waits_for_later(client, tmp_path):
    [example] = re.findall(r"^```python\n(.*?)^```$", (ROOT / "README.md").read_text(), re.MULTILINE | re.DOTALL)
    (tmp_path / "tasks.py").write_text(example)
    with running("tasks.py", cwd=tmp_path) as worker:
        assert worker.stdout.readline() == "mail to ada@example.com\n"
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    assert counts(client, "default") == (0, 0, 1, 0)
