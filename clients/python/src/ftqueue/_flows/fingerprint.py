"""Tells one deploy of an application from another."""

import functools
import hashlib
import itertools
import os
import secrets
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .._json.hints import names_of_function

_LOADED = time.time()
_MOST_ENTRIES = 20_000
_INSTALLED = ("site-packages", "dist-packages", "node_modules")
# For code that its files do not describe. Taking two deploys for one would kill jobs, but the opposite only delays them.
_OWN = secrets.token_hex(6)


def fingerprint(function: Callable[..., object]) -> str:
    """That of the source files around a task's function."""
    if given := os.environ.get("FTQUEUE_CODE_VERSION"):
        return given if len(given) <= 64 else hashlib.sha256(os.fsencode(given)).hexdigest()
    names = names_of_function(function)
    return _of_module(names.get("__file__") or "", names.get("__package__") or "")


@functools.cache
def _of_module(file: str, package: str) -> str:
    top = Path(file).absolute()
    for _ in package.split(".") if package else ():
        top = top.parent
    return _of_tree(top if top.parent.name in _INSTALLED else top.parent) if os.path.isfile(file) else _OWN


@functools.cache
def _of_tree(root: Path) -> str:
    whole = hashlib.blake2b(digest_size=6)
    try:
        paths = list(itertools.islice(_walk(root), _MOST_ENTRIES))
        for path in (path for path in paths if path.suffix == ".py" and path.is_file()):
            # A deploy has replaced it since this process has loaded its code.
            if path.stat().st_ctime > _LOADED:
                return _OWN
            whole.update(os.fsencode(path.relative_to(root)) + hashlib.blake2b(path.read_bytes()).digest())
    except OSError:
        return _OWN
    return whole.hexdigest() if len(paths) < _MOST_ENTRIES else _OWN


def _walk(root: Path) -> Iterator[Path]:
    yield root
    for folder, folders, files in os.walk(root):
        # Only what can be imported, and no environment.
        wanted = [name for name in folders if name.isidentifier() and name not in (*_INSTALLED, "__pycache__")]
        folders[:] = [name for name in sorted(wanted) if not os.path.exists(f"{folder}/{name}/pyvenv.cfg")]
        yield from (
            Path(folder, name) for name in (*folders, *sorted(files)) if name.endswith(".py") or name in folders
        )
