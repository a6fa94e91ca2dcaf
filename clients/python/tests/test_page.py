"""The examples of the pages for Python. A comment after `print` is what it prints."""

import re

import pytest
from support import ROOT, TIMEOUT, counts, running


def run_examples(page, capsys):
    blocks = re.findall(r"^```python\n(.*?)^```$", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)
    names = {}
    for block in blocks:
        exec(block, names)  # noqa: S102 - the example of a page
        assert capsys.readouterr().out.splitlines() == re.findall(r"^ *print.*  # (.*)$", block, re.MULTILINE)
    return names


def test_the_examples_run_in_order(cluster, capsys):
    assert "mail" in run_examples("docs/guide/python.md", capsys)


@pytest.mark.ftqueue(replicas=1)
def test_the_example_of_results_runs(cluster, capsys):
    assert "quote" in run_examples("docs/guide/results.md", capsys)


@pytest.mark.ftqueue(replicas=1)
def test_the_examples_of_flows_run(cluster, capsys):
    assert "export" in run_examples("docs/guide/flows.md", capsys)


@pytest.mark.ftqueue(replicas=1)
def test_the_examples_of_arguments_run(cluster, capsys):
    assert "refund" in run_examples("docs/guide/arguments.md", capsys)


@pytest.mark.ftqueue(replicas=1)
def test_the_task_of_the_readme_runs_now_and_waits_for_later(client, tmp_path):
    [example] = re.findall(r"^```python\n(.*?)^```$", (ROOT / "README.md").read_text(), re.MULTILINE | re.DOTALL)
    (tmp_path / "tasks.py").write_text(example)
    with running("tasks.py", cwd=tmp_path) as worker:
        assert worker.stdout.readline() == "mail to ada@example.com\n"
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    assert counts(client, "default") == (0, 0, 1, 0)
