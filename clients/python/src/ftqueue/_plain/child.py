"""How the package starts a child process of its own: the renewer of leases, or Celery's agent."""

import json
import os
import subprocess
import sys
from pathlib import Path

# The first argument of a frozen program that must act as such a child. `pyinstaller/` looks for it.
FLAG = "--ftqueue-child"
# The child must outlast the signals that begin a worker's shutdown, also if they go to the whole process group.
# It finds the same modules as its parent, and imports nothing of the program.
PROGRAM = """
import json, signal, sys
for name in ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"):
    if hasattr(signal, name):
        signal.signal(getattr(signal, name), signal.SIG_IGN)
sys.path[:] = json.loads(sys.argv[1])
__import__(sys.argv[2], fromlist=["main"]).main(*map(int, sys.argv[3:]))
"""


def start(module: str, *files: int, stdin: int, stdout: int | None = None) -> "subprocess.Popen[bytes]":
    """Starts a child that inherits these file descriptors, and passes them to `main` of the module.

    Raises:
        RuntimeError, OSError: No program can do that.
    """
    return subprocess.Popen(_command(module, files), stdin=stdin, stdout=stdout, pass_fds=files)


def _command(module: str, files: tuple[int, ...]) -> list[str]:
    arguments = [json.dumps([entry for entry in sys.path if isinstance(entry, str)]), module, *map(str, files)]
    if not getattr(sys, "frozen", False):
        return [_python(), "-P", "-c", PROGRAM, *arguments]
    if not getattr(sys, "ftqueue_hook", False):
        # The program would run from its start, and so start itself again and again.
        raise RuntimeError(
            "this frozen program cannot start the process that renews leases: "
            "build it with PyInstaller, in an environment where ftqueue is installed"
        )
    return [sys.executable, FLAG, *arguments]


def _python() -> str:
    """In a server that embeds Python, such as uWSGI, `sys.executable` is that server, or empty."""
    if sys.executable and any(name in Path(sys.executable).name.lower() for name in ("python", "pypy")):
        return sys.executable
    # Only this version can load the parent's modules.
    version = f"{sys.version_info.major}.{sys.version_info.minor}{getattr(sys, 'abiflags', '')}"
    names = ("Scripts/python.exe", "python.exe") if os.name == "nt" else (f"bin/python{version}",)
    places = [str(Path(prefix, name)) for prefix in dict.fromkeys((sys.prefix, sys.base_prefix)) for name in names]
    for place in places:
        if os.access(place, os.X_OK):
            return place
    raise RuntimeError(
        f"the process that renews leases needs Python {version}, which is not at {' or '.join(places)}: "
        "install it, or set sys.executable to its path"
    )
