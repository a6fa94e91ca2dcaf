"""Runs plain functions on the test's own thread, so that they see its open transaction and its SQLite in memory."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from .._tasks.app import App
from .._tasks.threads import Threads

T = TypeVar("T")


class Caller(Threads):
    """Takes the place of a worker's threads. `ftqueue.django` has a subclass."""

    def __init__(self) -> None:
        super().__init__()
        self._asked: list[tuple[Callable[[], Any], asyncio.Future[Any]]] | None = None

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        pass

    def prepare(self, app: App | None) -> App:
        if app is None:
            raise TypeError("give the app: only a project with ftqueue.django has a default one")
        return app

    def flush(self) -> None:
        """Sends what waits for a commit that the test will never make."""

    def block_on(self, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """`asyncio.run`, but the loop halts for each plain function, which may want to run a loop of its own."""
        if asyncio._get_running_loop():
            raise RuntimeError("in an async test, await work() or work_one()")
        with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
            loop = runner.get_loop()
            main = loop.create_task(work())
            main.add_done_callback(stop := lambda _: loop.stop())
            self._asked = []
            try:
                while not main.done():
                    loop.run_forever()
                    while self._asked:
                        function, ended = self._asked.pop()
                        # As a timer, so that a time limit that has passed meanwhile comes first.
                        loop.call_later(0, ended.set_result, function())
            finally:
                self._asked = None
                main.remove_done_callback(stop)
            return main.result()

    async def run(self, function: Callable[[], T]) -> T:
        def caught() -> tuple[T] | BaseException:
            try:
                return (function(),)
            except BaseException as error:  # noqa: BLE001 - it is raised below
                return error

        ended = self._start(caught)
        try:
            result = await asyncio.shield(ended)
        except asyncio.CancelledError:
            result = await ended
        if isinstance(result, BaseException):
            raise result
        return result[0]

    def _start(self, function: Callable[[], T]) -> asyncio.Future[T]:
        loop = asyncio.get_running_loop()
        if self._asked is None:
            return loop.run_in_executor(None, function)
        self._asked.append((function, ended := loop.create_future()))
        loop.stop()
        return ended
