"""Runs a worker: python -m ftqueue shop:app --concurrency 20"""

import argparse
import importlib
import logging
import sys

from . import App, Error
from ._supervisor import command, logs


def main() -> None:
    parser = _parser()
    arguments = parser.parse_args()
    if arguments.reload and (arguments.declare or arguments.until_empty):
        parser.error("--reload is for a worker that keeps running")
    try:
        if arguments.declare:
            _load(parser, arguments.app).declare(prune=True)
        else:
            command.work(lambda: _load(parser, arguments.app), vars(arguments), arguments.app.partition(":")[0])
    except (Error, ValueError) as error:
        sys.exit(f"error: {error}")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m ftqueue", description="Run the tasks of an ftqueue.App.")
    add = parser.add_argument
    add("app", metavar="MODULE[:NAME]", help="where the app is; NAME is `app` by default")
    command.add_flags(parser)
    add("--reload", action="store_true", help="restart when a .py file changes; for development")
    add("--until-empty", action="store_true", help="exit once no job runs and no item is ready")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--no-declare", action="store_true", help="do not store settings and schedules")
    add("--declare", action="store_true", help="only store settings and schedules, and delete outdated schedules")
    return parser


def _load(parser: argparse.ArgumentParser, place: str) -> App:
    module, _, name = place.partition(":")
    try:
        app = getattr(importlib.import_module(module), name or "app", None)
    except (Error, ValueError) as error:
        # Unlike a wrong flag, a mistake in the application needs its traceback.
        raise ImportError(f"cannot import {module}: {error}") from error
    if not isinstance(app, App):
        parser.error(f"{module} has no ftqueue.App named {name or 'app'}")
    # After the import, so that the app's own logging settings win.
    logging.basicConfig(level=logging.INFO, format=logs.FORMAT)
    return app


if __name__ == "__main__":
    main()
