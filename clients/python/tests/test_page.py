"""The examples of docs/python.md. A comment after `print` is what it prints."""

import re

from support import ROOT


def test_the_examples_run_in_order(cluster, capsys):
    blocks = re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs/python.md").read_text(), re.MULTILINE | re.DOTALL)
    assert len(blocks) >= 6
    names = {}
    for block in blocks:
        exec(block, names)  # noqa: S102 - the example of a page
        assert capsys.readouterr().out.splitlines() == re.findall(r"^ *print.*  # (.*)$", block, re.MULTILINE)
    names["test_an_invoice_is_mailed"](cluster, capsys)
