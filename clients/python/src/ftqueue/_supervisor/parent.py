"""The supervisor, from its start to its end."""

import asyncio
import contextlib
import dataclasses
import os
import signal
import sys
from typing import NoReturn

from .._tasks import reload
from .._tasks.app import App
from .._tasks.signals import Echoes
from .._tasks.worker import CONCURRENCY, Worker
from ..errors import Error
from . import logs
from .pool import Pool, Size

# Seconds after the third signal in which jobs can still be given back.
_LAST_CALLS = 2.0


def supervise(command: list[str], size: Size, watched: str | None) -> NoReturn:
    """Runs a worker whose children run `command`. With `watched`, it starts again when that module's sources change."""
    sources = reload.Sources(watched) if watched else None
    supervisor = _Supervisor()
    try:
        code = asyncio.run(supervisor.run(command, size, sources))
    except (Error, ValueError) as error:
        print(f"error: {error}", file=sys.stderr)
        code = 1
    if len(supervisor.signals) > 2:
        _die_of(supervisor.signals[-1])
    if sources and not supervisor.signals:
        with contextlib.suppress(KeyboardInterrupt):
            if not sources.have_changed():
                print("waiting for a file to change", file=sys.stderr, flush=True)
                sources.wait()
            reload.restart(command)
        code = 0
    sys.exit(code)


class _Supervisor:
    def __init__(self) -> None:
        self._worker: Worker | None = None
        self._stop = asyncio.Event()
        self.signals: list[int] = []
        self._echoes = Echoes()

    async def run(self, command: list[str], size: Size, sources: reload.Sources | None) -> int:
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, self._signalled, number)
        self._pool = Pool(command, size)
        children = self._pool.children
        children.gave_up.add_done_callback(lambda _: self._drain())
        watching = sources and asyncio.create_task(sources.watch(self._drain))
        try:
            async with logs.relayed(children):
                # Otherwise the child that is ready first would get the first jobs alone.
                await children.until(
                    lambda: self._stop.is_set() or children.all and all(it.ready for it in children.all)
                )
                if not self._stop.is_set():
                    await self._work()
        finally:
            if watching:
                watching.cancel()
            self._pool.drain()
            await children.end()
        return children.gave_up.result() if children.gave_up.done() and not self.signals else 0

    async def _work(self) -> None:
        loop, ready = asyncio.get_running_loop(), self._pool.code.newest
        assert ready
        # Under `nohup`, later children must inherit that SIGHUP is ignored.
        hangup = [signal.SIGHUP] if ready.takes_hangup and signal.getsignal(signal.SIGHUP) == signal.SIG_DFL else []
        for number in (signal.SIGUSR1, signal.SIGUSR2, *hangup):
            loop.add_signal_handler(number, self._pass_on, number)
        loop.add_signal_handler(signal.SIGTSTP, self._suspend)
        self._pool.concurrency = ready.options.get("concurrency", CONCURRENCY)
        clients = App(**dataclasses.asdict(ready.settings))._clients
        self._worker = Worker(clients, self._pool, ready.queues, ready.declared, ready.options)
        self._pool.on_slots, self._pool.code.on_change = self._worker.wake, self._worker.adopt
        await self._worker.run(self._stop)

    def _drain(self) -> None:
        self._stop.set()
        if self._worker:
            self._worker.drain()
        self._pool.drain()

    def _signalled(self, number: int) -> None:
        """The first signal lets the jobs finish, the second stops them, and the third kills them."""
        if not self._echoes.counts():
            return
        self.signals.append(number)
        self._drain()
        if len(self.signals) > 1 and self._worker:
            self._worker.abort()
        if len(self.signals) > 2:
            self._pool.children.kill()
            asyncio.get_running_loop().call_later(_LAST_CALLS, _die_of, number)

    def _suspend(self) -> None:
        """Ctrl-Z reaches only the supervisor. Its leases then end, so its jobs must not go on."""
        self._pass_on(signal.SIGSTOP)
        signal.raise_signal(signal.SIGSTOP)
        self._pass_on(signal.SIGCONT)

    def _pass_on(self, number: int) -> None:
        for child in self._pool.children.all:
            if child.ready:
                child.send_signal(number)


def _die_of(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)
    # Process 1 of a container gets no signal without a handler.
    os._exit(128 + number)
