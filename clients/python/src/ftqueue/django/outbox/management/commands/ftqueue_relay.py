"""`manage.py ftqueue_relay`."""

from argparse import ArgumentParser
from typing import Any

from django import db
from django.core.management import BaseCommand, CommandError

from ....._outbox import command
from ... import Outbox


class Command(BaseCommand):
    help = command.HELP

    def add_arguments(self, parser: ArgumentParser) -> None:
        command.add_flags(parser)
        parser.add_argument("--database", choices=tuple(db.connections), help="the database that has the outbox")

    def handle(self, *_: str, **flags: Any) -> None:
        try:
            with command.until_signal(flags) as options:
                Outbox(flags["database"]).relay(**options)
        except command.ERRORS as error:
            raise CommandError(str(error)) from error
