"""Runs a worker: python -m ftqueue shop:app --concurrency 20"""

import argparse
import contextlib
import importlib
import logging
import sys

from . import App, Error, Hook, Job, Send, add_hook, remove_hook
from ._logger import FORMAT, enable_again, log
from ._supervisor import command

_CURE = 'put that under `if __name__ == "__main__":`'


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m ftqueue", description="Run the tasks of an ftqueue.App.")
    parser.add_argument("app", metavar="MODULE[:NAME]", help="where the app is; NAME is `app` by default")
    command.add_flags(parser)
    arguments = parser.parse_args()
    if why := command.conflict(vars(arguments)):
        parser.error(why)
    try:
        if arguments.check:
            sys.exit(int(command.print_drift(_load(parser, arguments.app), print)))
        elif arguments.declare:
            _load(parser, arguments.app).declare(prune=True)
        else:
            command.work(lambda: _load(parser, arguments.app), vars(arguments), arguments.app.partition(":")[0])
    except (Error, ValueError) as error:
        sys.exit(f"error: {error}")


class _DuringImport(Hook):
    """Finds what belongs under the module's guard."""

    def around_send(self, send: Send) -> contextlib.AbstractContextManager[object]:
        if not send._request_id and not all(item.key for item in send.items):
            raise ValueError(f"it sends {send.task or send.topic!r}, which each worker process would repeat: {_CURE}")
        return contextlib.nullcontext()

    def around_job(self, job: Job) -> contextlib.AbstractContextManager[object]:
        remove_hook(self)
        enable_again()
        message = "the import calls app.run, so jobs run without this command's flags and supervisor: %s"
        log.warning(message, _CURE)
        return contextlib.nullcontext()


def _load(parser: argparse.ArgumentParser, place: str) -> App:
    module, _, name = place.partition(":")
    add_hook(hook := _DuringImport())
    try:
        app = getattr(importlib.import_module(module), name or "app", None)
    except (Error, ValueError) as error:
        # Unlike a wrong flag, a mistake in the application needs its traceback.
        raise ImportError(f"cannot import {module}: {error}") from error
    finally:
        remove_hook(hook)
    if not isinstance(app, App):
        parser.error(f"{module} has no ftqueue.App named {name or 'app'}")
    # After the import, so that the app's own logging settings win.
    logging.basicConfig(level=logging.INFO, format=FORMAT)
    enable_again()
    return app


if __name__ == "__main__":
    main()
