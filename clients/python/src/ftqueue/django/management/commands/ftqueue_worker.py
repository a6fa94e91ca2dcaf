"""`manage.py ftqueue_worker`, with the flags of `python -m ftqueue`."""

import asyncio
import logging
import traceback
from argparse import ArgumentParser
from typing import Any, cast

import django
from django.conf import settings
from django.core.management import BaseCommand, CommandError
from django.utils.module_loading import autodiscover_modules

from .... import App, Error, WorkOptions
from ...._tasks import reload
from ..._project import get_app


class Command(BaseCommand):
    help = "Run the project's tasks."
    # `_load` runs them, so that `--reload` survives their errors.
    requires_system_checks = ()
    # For tests, through `call_command`.
    stealth_options = ("raise_errors", "retry_at_once")

    def add_arguments(self, parser: ArgumentParser) -> None:
        add = parser.add_argument
        add("--concurrency", type=int, metavar="N", help="how many jobs run at once (8)")
        add("--queues", type=_names, metavar="A,B", help="only these queues, earlier ones first (all, in turns)")
        add("--lease", type=float, metavar="SECONDS", help="how soon another worker takes over")
        add("--name", help="how operators see this worker (host:pid)")
        add("--max-backoff", type=float, metavar="SECONDS", help="the longest pause for a failing task (10)")
        add("--health", metavar="HOST:PORT", help="answer /livez and /readyz over HTTP")
        add = parser.add_mutually_exclusive_group().add_argument
        add("--reload", action="store_true", help="restart when a .py file changes; for development")
        add("--until-empty", action="store_true", help="exit once no job runs and no item is ready")
        add("--declare", action="store_true", help="only store settings and schedules, and delete outdated schedules")
        parser.add_argument("--no-declare", action="store_true", help="do not store settings and schedules")

    def handle(self, *_: str, **flags: Any) -> None:
        if flags["declare"] and flags["no_declare"]:
            raise CommandError("--declare and --no-declare exclude each other")
        given = {name: flags[name] for name in WorkOptions.__annotations__ if flags.get(name) is not None}
        options = cast(WorkOptions, given | {"declare": not flags["no_declare"]})
        try:
            if flags["reload"]:
                self._work_and_reload(options)
            elif flags["declare"]:
                self._load().declare(prune=True)
            else:
                self._load().run(**options)
        except (Error, ValueError) as error:
            raise CommandError(str(error)) from error

    def _load(self) -> App:
        self.check()
        app = get_app()
        autodiscover_modules("tasks")
        if django.VERSION >= (6,):
            from ...backend import add_tasks

            add_tasks(app)
        # Only if the project's LOGGING sends these lines nowhere. A handler at the root would double Django's lines.
        if not (log := logging.getLogger("ftqueue")).hasHandlers():
            handler = logging.StreamHandler()
            handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
            log.addHandler(handler)
            log.setLevel(log.level or logging.INFO)
        return app

    def _work_and_reload(self, options: WorkOptions) -> None:
        sources = reload.Sources(settings.SETTINGS_MODULE or "__main__")
        try:
            if not asyncio.run(reload.work_until_change(self._load(), options, sources)):
                return
        except Exception:  # noqa: BLE001 - the next edit may mend it
            self.stderr.write(f"{traceback.format_exc()}waiting for a file to change")
            sources.wait()
        reload.restart()


def _names(text: str) -> list[str]:
    return text.split(",")
