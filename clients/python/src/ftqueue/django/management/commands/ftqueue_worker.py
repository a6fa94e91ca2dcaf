"""`manage.py ftqueue_worker`, with the flags of `python -m ftqueue`."""

import functools
import logging
from argparse import ArgumentParser
from typing import Any

import django
from django.conf import settings
from django.core.management import BaseCommand, CommandError
from django.utils.module_loading import autodiscover_modules

from .... import App, Error
from ...._logger import FORMAT, enable_again, log
from ...._supervisor import command
from ...._tasks.worker import CONCURRENCY
from ..._postgres import warn_of_small_pools
from ..._project import get_app


class Command(BaseCommand):
    help = "Run the project's tasks."
    # `_load` runs them, so that `--reload` survives their errors.
    requires_system_checks = ()
    # For tests, through `call_command`.
    stealth_options = ("raise_errors", "retry_at_once")

    def add_arguments(self, parser: ArgumentParser) -> None:
        command.add_flags(parser)

    def handle(self, *_: str, **flags: Any) -> None:
        if why := command.conflict(flags):
            raise CommandError(why)
        if not self._called_from_command_line:
            # A child would run the caller's whole program again, and would not see a test's database.
            if flags["processes"]:
                raise CommandError("--processes works only on the command line")
            flags["processes"] = 0
        try:
            if flags["check"]:
                if command.print_drift(self._load(), self.stdout.write):
                    raise CommandError("the cluster differs from the code")
            elif flags["declare"]:
                self._load().declare(prune=True)
            else:
                load = functools.partial(self._load_for_work, flags["concurrency"] or CONCURRENCY)
                command.work(load, flags, settings.SETTINGS_MODULE or "__main__", is_loaded=True)
        except (Error, ValueError) as error:
            raise CommandError(str(error)) from error

    def _load_for_work(self, concurrency: int) -> App:
        app = self._load()
        warn_of_small_pools(concurrency)
        return app

    def _load(self) -> App:
        self.check()
        app = get_app()
        autodiscover_modules("tasks")
        if django.VERSION >= (6,):
            from ...backend import add_tasks

            add_tasks(app)
        enable_again()
        # Only if the project's LOGGING sends these lines nowhere. A handler at the root would double Django's lines.
        if not log.hasHandlers():
            handler = logging.StreamHandler()
            handler.setFormatter(logging.Formatter(FORMAT))
            log.addHandler(handler)
            log.setLevel(log.level or logging.INFO)
        return app
