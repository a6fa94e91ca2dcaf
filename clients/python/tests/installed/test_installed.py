"""check.sh runs this outside the checkout, beside a copy of the shop, with the package installed."""

import importlib.metadata
import subprocess
import sys
from pathlib import Path

import shop

import ftqueue


def test_the_shop_sends_an_invoice(ftqueue_cluster, capsys):
    shop.invoice.send(order=7, customer="ada@example.com")
    ftqueue_cluster.run(shop.app)
    assert capsys.readouterr().out == "invoice for order 7\nmail to ada@example.com: your invoice 7.pdf\n"


def test_it_is_installed_with_its_types_and_the_programs_version(ftqueue_cluster):
    folder = Path(ftqueue.__file__).parent
    assert folder.is_relative_to(sys.prefix)
    assert (folder / "py.typed").exists() and (folder / "_plain" / "pb.pyi").exists()
    shown = subprocess.check_output([ftqueue_cluster.program, "--version"], text=True)
    assert shown.split()[1] == importlib.metadata.version("ftqueue")


def test_the_finder_for_kombu_is_installed_and_lets_other_imports_pass():
    finder = next(each for each in sys.meta_path if getattr(each, "__name__", "") == "FTQueueForKombu")
    assert finder.find_spec("json", path=None, target=None) is None
    assert "ftqueue_kombu" not in sys.modules


def test_kombu_learns_the_scheme_outside_the_import_lock(tmp_path):
    (tmp_path / "kombu").mkdir()
    (tmp_path / "kombu/transport.py").write_text("import _imp\nassert not _imp.lock_held()\nTRANSPORT_ALIASES = {}")
    (tmp_path / "kombu/connection.py").write_text("from .transport import TRANSPORT_ALIASES\nprint(*TRANSPORT_ALIASES)")
    shown = subprocess.check_output([sys.executable, "-c", "import kombu.connection"], cwd=tmp_path, text=True)
    assert shown == "ftqueue\n"
