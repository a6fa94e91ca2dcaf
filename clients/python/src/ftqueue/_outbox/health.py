"""The workers' health probe, for a relay, which has no event loop."""

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator, Mapping

from .._tasks.health import serve_health


@contextlib.contextmanager
def serve_in_thread(address: str, checks: Mapping[str, Callable[[], str]]) -> Iterator[None]:
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        thread = threading.Thread(target=loop.run_forever, name="ftqueue-health", daemon=True)
        thread.start()
        server = contextlib.AsyncExitStack()
        try:
            asyncio.run_coroutine_threadsafe(server.enter_async_context(serve_health(address, checks)), loop).result()
            yield
        finally:
            asyncio.run_coroutine_threadsafe(_close(server), loop).result()
            loop.call_soon_threadsafe(loop.stop)
            thread.join()


async def _close(server: contextlib.AsyncExitStack) -> None:
    await server.aclose()
    # The probes that were open end with their connections.
    await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()}, return_exceptions=True)
