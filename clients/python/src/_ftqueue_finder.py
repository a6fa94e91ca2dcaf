"""Makes an import of `kombu.connection` import `ftqueue_kombu` first. `ftqueue_kombu.pth` calls this.

A finder runs under Python's global import lock. If it imported kombu, it could deadlock with a thread that does too.
So only the loader imports, and this module imports nothing that Python has not loaded at its start.
"""

import sys


def find_spec(name: str, path: list[str] | None = None, target: None = None) -> object:
    """What the other finders find, with a loader that does the import."""
    others = (each for each in sys.meta_path if getattr(each, "__name__", "") != "FTQueueForKombu")
    spec = next(
        filter(None, (each.find_spec(name, path, target) for each in others if hasattr(each, "find_spec"))), None
    )
    if spec and spec.loader:
        spec.loader = _Loader(spec.loader)  # type: ignore[assignment]
    return spec


class _Loader:
    def __init__(self, inner: object) -> None:
        self._inner = inner

    def __getattr__(self, name: str) -> object:
        return getattr(self._inner, name)

    def exec_module(self, module: object) -> None:
        __import__("ftqueue_kombu")
        self._inner.exec_module(module)  # type: ignore[attr-defined]
