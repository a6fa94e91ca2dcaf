"""What `python -m ftqueue` and Django's command share. The same command line starts the supervisor and each child."""

import argparse
import asyncio
import dataclasses
import json
import os
import re
import sys
import traceback
from collections.abc import Callable, Mapping
from typing import Any, cast

from .. import _pipes
from .._tasks import reload
from .._tasks.app import App
from .._tasks.worker import WorkOptions
from . import child, messages
from .parent import supervise
from .pool import Size

_PLAN = "_FTQUEUE_PLAN"
_FRESH = (
    f"import json, os, sys; sys.path[:], *plan = json.loads(os.environ.pop('{_PLAN}')); "
    f"import {__name__} as it; it.resume(*plan)"
)
_CHECK_HELP = "with --declare: change nothing, print how the cluster differs, and exit with 1 if there is drift"
_KILL_AFTER = 600.0
_RETIRED_EACH = 4
_UNITS = {"MB": 10**6, "GB": 10**9, "MIB": 1 << 20, "GIB": 1 << 30}


def add_flags(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--processes", type=_count, metavar="N", help="how many processes run jobs; 0 for no supervisor (1)")
    add("--concurrency", type=int, metavar="N", help="how many jobs run at once in each process (8)")
    add("--queues", type=_names, metavar="A,B", help="only these queues, earlier ones first (all, in turns)")
    add("--lease", type=float, metavar="SECONDS", help="how soon another worker takes over")
    add("--name", help="how operators see this worker (host:pid)")
    add("--recycle-jobs", type=_count, metavar="N", help="replace a process after so many jobs (never)")
    add("--recycle-memory", type=_bytes, metavar="SIZE", help="replace a process that has used this, as 512MiB (never)")
    add("--kill-after", type=_seconds, metavar="SECONDS", help="kill a process whose stuck job holds up others (600)")
    add("--max-retired", type=_count, metavar="N", help="how many such processes can wait (4 for each of --processes)")
    add("--max-backoff", type=float, metavar="SECONDS", help="slow down a failing task, by up to this pause (off)")
    add("--shutdown-timeout", type=float, metavar="SECONDS", help="stop running jobs this long after SIGTERM (never)")
    add("--health", metavar="HOST:PORT", help="answer /livez and /readyz over HTTP")
    add("--reload", action="store_true", help="restart when a .py file changes; for development")
    add("--until-empty", action="store_true", help="exit once no job runs and no item is ready")
    add("--check", action="store_true", help=_CHECK_HELP)
    add("--no-declare", action="store_true", help="do not store settings and schedules")
    add("--declare", action="store_true", help="only store settings and schedules, and delete outdated schedules")


def conflict(flags: Mapping[str, Any]) -> str:
    """Empty if the flags fit together."""
    if flags["reload"] and (flags["declare"] or flags["until_empty"]):
        return "--reload is for a worker that keeps running, so not for --declare or --until-empty"
    if flags["declare"] and flags["no_declare"]:
        return "--declare and --no-declare exclude each other"
    return "--check needs --declare" if flags["check"] and not flags["declare"] else ""


def work(load: Callable[[], App], flags: Mapping[str, Any], module: str, *, is_loaded: bool = False) -> None:
    """Runs a worker as the flags say.

    Args:
        module: Whose sources `--reload` watches.
        is_loaded: Whether this process has imported a part of the application. It then replaces itself with a
            supervisor, which frees that part's memory, connections and ports.

    Raises:
        ValueError: A flag is out of its range.
        ftqueue.Error: The cluster refuses a worker that has no supervisor.
    """
    # Before the import, which can print too.
    _pipes.outlive_readers()
    given = {name: flags[name] for name in WorkOptions.__annotations__ if flags.get(name) is not None}
    options = cast(WorkOptions, given | {"declare": not flags["no_declare"]})
    if messages.CHANNEL in os.environ:
        child.serve(load, options, measures=bool(flags["recycle_memory"]))
        return
    can_supervise = os.name == "posix" and not getattr(sys, "frozen", False)
    processes = int(can_supervise) if flags["processes"] is None else flags["processes"]
    kill_after = _KILL_AFTER if flags["kill_after"] is None else flags["kill_after"]
    max_retired = _RETIRED_EACH * processes if flags["max_retired"] is None else flags["max_retired"]
    size = Size(processes, flags["recycle_jobs"], flags["recycle_memory"], kill_after, max_retired)
    command, watched = _command_line(), module if flags["reload"] else None
    if not processes:
        if size.recycle_jobs or size.recycle_memory:
            raise ValueError("--recycle-jobs and --recycle-memory need the supervisor")
        if flags["kill_after"] is not None or flags["max_retired"] is not None:
            raise ValueError("--kill-after and --max-retired need the supervisor")
        _work_here(load, options, command, watched)
    elif not can_supervise:
        raise ValueError("--processes needs a Unix system, and a program that is not frozen")
    elif is_loaded:
        os.environ[_PLAN] = json.dumps([list(map(str, sys.path)), dataclasses.asdict(size), watched])
        reload.restart([sys.executable, "-P", "-c", _FRESH, *command])
    else:
        supervise(command, size, watched)


def print_drift(app: App, write: Callable[[str], object]) -> bool:
    """`--declare --check`. Returns whether `--declare` would change anything."""
    found = app._differences()
    for each in found:
        write(f"{'drift' if each.drift else 'note'}: {each.text}")
    if not (has_drift := any(each.drift for each in found)):
        write("no drift")
    return has_drift


def resume(size: dict[str, Any], watched: str | None) -> None:
    """Continues `work` after the process has replaced itself."""
    supervise(sys.argv[1:], Size(**size), watched)


def _command_line() -> list[str]:
    # Django's settings may have changed the folder, and with it the meaning of a script's relative path.
    script = getattr(sys.modules["__main__"], "__file__", sys.argv[0])
    return [sys.executable, *(script if word == sys.argv[0] else word for word in sys.orig_argv[1:])]


def _work_here(load: Callable[[], App], options: WorkOptions, command: list[str], watched: str | None) -> None:
    if not watched:
        load().run(**options)
        return
    reload.ensure_restarts(command)
    # Before the import, so that no change is missed.
    sources = reload.Sources(watched)
    try:
        if not asyncio.run(reload.work_until_change(load(), options, sources)):
            return
    except Exception:  # noqa: BLE001 - the next edit may mend it
        print(f"{traceback.format_exc()}waiting for a file to change", file=sys.stderr, flush=True)
        try:
            sources.wait()
        except KeyboardInterrupt:
            return
    reload.restart(command)


def _names(text: str) -> list[str] | None:
    return text.split(",") if text else None


def _count(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"expected a whole number, not {text!r}")
    return int(text)


def _seconds(text: str) -> float:
    if not re.fullmatch(r"\d{1,9}(\.\d+)?", text):
        raise argparse.ArgumentTypeError(f"expected a number of seconds, not {text!r}")
    return float(text)


def _bytes(text: str) -> int:
    if not (match := re.fullmatch(r"(\d{1,9}(?:\.\d+)?) ?([MG]I?B)", text.upper())):
        raise argparse.ArgumentTypeError(f"expected a size such as 512MiB or 2GB, not {text!r}")
    return int(float(match[1]) * _UNITS[match[2]])
