"""Passes the supervisor's log through a child, which has the application's handlers, formats and error reporter."""

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass

from .. import _log_queue
from .._logger import FORMAT, log
from .children import Children
from .messages import Log
from .process import TROUBLE, Process

# A record waits for a child for so many seconds at most, and so many records wait. Others go to standard error.
_WAIT = 15.0
_WAITING = 1000


@contextlib.asynccontextmanager
async def relayed(children: Children) -> AsyncIterator[None]:
    relay = _Relay(children)
    _log_queue.start()
    log.setLevel(logging.INFO)
    log.propagate = False
    log.addHandler(relay)
    passing = asyncio.create_task(relay.pass_on())
    try:
        yield
    finally:
        log.removeHandler(relay)
        log.addHandler(relay.fallback)
        # Records reach the queue in the next turn of the event loop.
        await asyncio.sleep(0)
        await relay.records.join()
        passing.cancel()


@dataclass(repr=False)
class _Shown:
    """An argument of a record. The message stays a template, because error reporters group by that."""

    text: str
    representation: str

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return self.representation


class _Relay(logging.Handler):
    def __init__(self, children: Children) -> None:
        super().__init__()
        self._children, self._loop = children, asyncio.get_running_loop()
        self.records = asyncio.Queue[logging.LogRecord](_WAITING)
        self.fallback = logging.StreamHandler()
        self.fallback.setFormatter(logging.Formatter(FORMAT))

    def emit(self, record: logging.LogRecord) -> None:
        record.args = tuple(
            it if isinstance(it, int | float) else _Shown(str(it), repr(it)) for it in record.args or ()
        )
        record.exc_info = None
        self._loop.call_soon_threadsafe(self._add, record)

    async def pass_on(self) -> None:
        while record := await self.records.get():
            try:
                async with asyncio.timeout(record.created + _WAIT - time.time()):
                    await self._deliver(record)
            except TimeoutError:
                self._fall_back(record)
            self.records.task_done()

    def _add(self, record: logging.LogRecord) -> None:
        (self._fall_back if self.records.full() else self.records.put_nowait)(record)

    def _fall_back(self, record: logging.LogRecord) -> None:
        _log_queue.add(lambda: self.fallback.handle(record))

    async def _deliver(self, record: logging.LogRecord) -> None:
        children = self._children
        while True:
            # The report of a crash is worth the wait for the next child.
            await children.until(lambda: self._listener() or all(it.ready and not it.is_ending for it in children.all))
            if not (child := self._listener()):
                self._fall_back(record)
                return
            if await self._log_in(child, record):
                return

    def _listener(self) -> Process | None:
        return next(filter(Process.listens, self._children.all), None)

    async def _log_in(self, child: Process, record: logging.LogRecord) -> bool:
        before = child.logged
        child.channel.post(Log(vars(record)))
        await self._children.until(lambda: child.logged > before or child.code is not None or child.silence() > TROUBLE)
        return child.logged > before
