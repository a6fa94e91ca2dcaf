"""Lets programs import the modules `ftqueue.v1` that they generated from the protos themselves.

Those lie in a folder `ftqueue` without `__init__.py`, which this package would hide.
"""

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder


class Finder:
    """Searches `sys.path` at each import, because a program may extend it after it has imported this package."""

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        if name != "ftqueue.v1":
            return None
        folders = [os.path.abspath(os.path.join(entry, "ftqueue")) for entry in sys.path if isinstance(entry, str)]
        spec = PathFinder.find_spec(name, folders)
        if spec and spec.submodule_search_locations:
            # The list of a namespace package would be computed again, from this package's own folder.
            spec.submodule_search_locations = list(spec.submodule_search_locations)
        return spec
