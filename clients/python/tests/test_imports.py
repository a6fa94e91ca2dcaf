"""The package has no import circles. Imports inside functions and under TYPE_CHECKING count too."""

import ast
import graphlib
from importlib.util import resolve_name

from support import ROOT

SOURCE = ROOT / "clients/python/src"
MODULES = {
    ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__"): path
    for path in SOURCE.rglob("*.py")
}


def imports(path):
    package = ".".join(path.parent.relative_to(SOURCE).parts)
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = resolve_name("." * node.level + (node.module or ""), package)
            # `from a import b` takes either the module a.b or a name that a defines.
            yield from (name if (name := f"{base}.{alias.name}") in MODULES else base for alias in node.names)


def test_no_files_import_each_other_in_a_circle():
    graph = {name: MODULES.keys() & imports(path) for name, path in MODULES.items()}
    assert "ftqueue.client" in graph["ftqueue"], "the package's imports were not found"
    # Raises CycleError, which lists the modules of one circle.
    graphlib.TopologicalSorter(graph).prepare()
