"""Runs a relay: python -m ftqueue.sqlalchemy shop:outbox shop:engine"""

import argparse
import asyncio
import contextlib
import importlib
import logging
import sys
from typing import Any

import sqlalchemy as sa

from .._logger import FORMAT
from .._outbox import command
from . import Outbox, RelayOptions


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m ftqueue.sqlalchemy", description=command.HELP)
    parser.add_argument("outbox", metavar="MODULE:OUTBOX", help="where the Outbox is")
    parser.add_argument("engine", metavar="MODULE:ENGINE", help="where the Engine or AsyncEngine is")
    command.add_flags(parser)
    flags = parser.parse_args()
    outbox, engine = _load(flags.outbox), _load(flags.engine)
    if not isinstance(outbox, Outbox):
        parser.error(f"{flags.outbox} is not an ftqueue.sqlalchemy.Outbox")
    if not isinstance(getattr(engine, "sync_engine", engine), sa.Engine):
        parser.error(f"{flags.engine} is not an Engine or an AsyncEngine")
    # After the import, so that the app's own logging settings win.
    logging.basicConfig(level=logging.INFO, format=FORMAT)
    try:
        with command.until_signal(vars(flags)) as options:
            if isinstance(engine, sa.Engine):
                outbox.relay(engine, **options)
            else:
                asyncio.run(_relay_async(outbox, engine, options))
    except command.ERRORS as error:
        sys.exit(f"error: {error}")


def _load(place: str) -> Any:
    module, _, name = place.partition(":")
    return getattr(importlib.import_module(module), name, None)


async def _relay_async(outbox: Outbox, engine: Any, options: RelayOptions) -> None:
    try:
        await outbox.relay_async(engine, **options)
    finally:
        # asyncpg waits for the server's goodbye.
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(engine.dispose(), 5)


if __name__ == "__main__":
    main()
