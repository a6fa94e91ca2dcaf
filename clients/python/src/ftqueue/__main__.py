"""Runs a worker: python -m ftqueue shop:app --concurrency 20"""

import argparse
import asyncio
import importlib
import logging
import sys
import traceback

from . import App, Error, WorkOptions
from ._tasks import reload


def main() -> None:
    parser = _parser()
    arguments = parser.parse_args()
    if arguments.reload:
        if arguments.declare or arguments.until_empty:
            parser.error("--reload is for a worker that keeps running")
        _work_and_reload(parser, arguments)
        return
    app = _load(parser, arguments.app)
    try:
        if arguments.declare:
            app.declare(prune=True)
        else:
            app.run(**_options(arguments))
    except (Error, ValueError) as error:
        sys.exit(f"error: {error}")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m ftqueue", description="Run the tasks of an ftqueue.App.")
    add = parser.add_argument
    add("app", metavar="MODULE[:NAME]", help="where the app is; NAME is `app` by default")
    add("--concurrency", type=int, default=8, metavar="N", help="how many jobs run at once (8)")
    add("--queues", metavar="A,B", help="only these queues, earlier ones first (all, in turns)")
    add("--lease", type=float, metavar="SECONDS", help="how soon another worker takes over")
    add("--name", help="how operators see this worker (host:pid)")
    add("--max-backoff", type=float, metavar="SECONDS", help="the longest pause for a failing task; 0 for none (10)")
    add("--health", metavar="HOST:PORT", help="answer /livez and /readyz over HTTP")
    add("--reload", action="store_true", help="restart when a .py file changes; for development")
    add("--until-empty", action="store_true", help="exit once no job runs and no item is ready")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--no-declare", action="store_true", help="do not store settings and schedules")
    add("--declare", action="store_true", help="only store settings and schedules, and delete outdated schedules")
    return parser


def _options(arguments: argparse.Namespace) -> WorkOptions:
    options = WorkOptions(
        concurrency=arguments.concurrency,
        queues=arguments.queues.split(",") if arguments.queues else None,
        lease=arguments.lease,
        name=arguments.name,
        health=arguments.health,
        until_empty=arguments.until_empty,
        declare=not arguments.no_declare,
    )
    if arguments.max_backoff is not None:
        options["max_backoff"] = arguments.max_backoff
    return options


def _load(parser: argparse.ArgumentParser, place: str) -> App:
    module, _, name = place.partition(":")
    app = getattr(importlib.import_module(module), name or "app", None)
    if not isinstance(app, App):
        parser.error(f"{module} has no ftqueue.App named {name or 'app'}")
    # After the import, so that the app's own logging settings win.
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    return app


def _work_and_reload(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> None:
    # Before the import, so that no change is missed.
    sources = reload.Sources(arguments.app.partition(":")[0])
    try:
        app = _load(parser, arguments.app)
        if not asyncio.run(reload.work_until_change(app, _options(arguments), sources)):
            return
    except Exception:  # noqa: BLE001 - the next edit may mend it
        traceback.print_exc()
        print("waiting for a file to change", file=sys.stderr, flush=True)
        try:
            sources.wait()
        except KeyboardInterrupt:
            return
    reload.restart()


if __name__ == "__main__":
    main()
