"""What a stopped function leaves behind on its thread."""

import asyncio
import io
import logging
import queue
import sys
import threading

import pytest

from ftqueue import JobStopped
from ftqueue._tasks.threads import Threads


def test_a_function_that_is_stopped_while_it_logs_blocks_no_other():
    handler, threads = logging.StreamHandler(io.StringIO()), Threads()

    def is_at_the_lock():
        places = {(it.f_code.co_filename, it.f_code.co_name) for it in sys._current_frames().values()}
        return (logging.__file__, "acquire" if sys.version_info < (3, 13) else "handle") in places

    async def stop_it_there():
        with handler.lock:
            call = asyncio.create_task(threads.run(lambda: handler.handle(logging.makeLogRecord({}))))
            while not is_at_the_lock():
                await asyncio.sleep(0.01)
            call.cancel()
            # One turn of the loop sends the stop.
            await asyncio.sleep(0)
        with pytest.raises(JobStopped):
            await call

    asyncio.run(asyncio.wait_for(stop_it_there(), 30))
    threads.close()
    assert handler.lock.acquire(blocking=False)
    handler.lock.release()


@pytest.mark.parametrize("kind", ["semaphore", "queue"])
def test_a_function_that_is_stopped_while_it_waits_for_a_pool_wakes_the_next(kind):
    threads, places, pool = Threads(), threading.Semaphore(0), queue.Queue()
    take, give = (places.acquire, places.release) if kind == "semaphore" else (pool.get, lambda: pool.put(1))
    waiters = (places._cond if kind == "semaphore" else pool.not_empty)._waiters

    async def stop_the_first():
        calls = []
        for count in 1, 2:
            calls.append(asyncio.create_task(threads.run(take)))
            while len(waiters) < count:
                await asyncio.sleep(0.01)
        calls[0].cancel()
        await asyncio.sleep(0)
        give()
        with pytest.raises(JobStopped):
            await calls[0]
        woken, _ = await asyncio.wait([calls[1]], timeout=10)
        # Otherwise a failure would hang the test.
        give()
        assert woken

    asyncio.run(stop_the_first())
    threads.close()
