"""A child of the supervisor. It runs the jobs that it is given, and calls the cluster only if they do."""

import asyncio
import atexit
import contextlib
import faulthandler
import io
import logging
import os
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from .. import _log_queue
from .._logger import enable_again, log
from .._plain import family
from .._tasks import helpers, offshoots, remains, stacks, stop_signals
from .._tasks.app import App
from .._tasks.call import Call
from .._tasks.job import Job
from .._tasks.local import Local
from .._tasks.outcome import CANCELLED, GiveBack
from .._tasks.worker import CONCURRENCY, WorkOptions
from . import board, messages
from .channel import Channel
from .messages import Beat, Began, Blocker, Closed, Done, Ended, Exit, Leave, Log, Logged, Ready, Run, Stop, Stuck

# Seconds between two heartbeats.
_BEAT = 0.25


def serve(load: Callable[[], App], options: WorkOptions, *, measures: bool) -> None:
    """Returns when the supervisor says so. With `measures`, it reports its memory after each job."""
    channel = Channel(socket.socket(fileno=int(os.environ.pop(messages.CHANNEL))))
    channel.socket.set_inheritable(False)
    channel.socket.setblocking(True)
    file = int(text) if (text := os.environ.pop(messages.BOARD)) else None
    began = board.times_in(file)
    if file is not None:
        os.close(file)
    os.environ[family.MARK] = family.mark_of(os.getpid(), os.getppid())
    # The application's own exit handlers come later, and so run first.
    atexit.register(helpers.end_processes)
    # What a job has printed must not be lost with its process.
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)
    _answer_dump_signal(channel)
    for number in (signal.SIGUSR1, signal.SIGUSR2):
        # The supervisor always passes these on, because Python cannot see a handler that C code has set.
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, lambda *_: None)
    is_loading = True

    async def take_over(app: App, given: WorkOptions) -> bool:
        if is_loading:
            enable_again()
            if given.get("until_empty"):
                return False
            log.warning(
                "app.run() is called during the import, which each new process repeats: "
                'put it and any sends under `if __name__ == "__main__":`'
            )
        App._as_child = None
        await _Child(app, channel, began, measures, options | given).run()
        return True

    App._as_child = take_over
    app = load()
    is_loading = False
    if App._as_child is take_over:
        app.run(**options)


def _answer_dump_signal(channel: Channel) -> None:
    def name_blocker(*_: object) -> None:
        # Python runs a handler on the main thread, in the context of the code that it interrupts.
        if (lease := offshoots.current_lease()) is not None:
            channel.send(Blocker(lease))

    signal.signal(messages.dump_signal(), name_blocker)
    with contextlib.suppress(OSError, ValueError, RuntimeError, AttributeError):
        faulthandler.enable()
        faulthandler.register(messages.dump_signal(), chain=True)
    # Otherwise the kernel would resume a call that waits for a socket, and the handler would not run.
    signal.siginterrupt(messages.dump_signal(), True)


class _Killable(Local):
    def __init__(self, app: App, channel: Channel, concurrency: int) -> None:
        super().__init__(app.tasks, concurrency)
        self._channel = channel
        self.is_leaving = False

    def leave_if_spoiled(self) -> None:
        if self._threads.spoiled and not self.is_leaving:
            self.is_leaving = True
            log.warning("replacing process %d: a job was stopped %s", os.getpid(), self._threads.spoiled)
            self._channel.send(Leave())

    def beat(self) -> Beat:
        stuck = {it.job.item.lease: remains.goes_on(it) for it in self._stuck.values()}
        # A stuck job can hold a lock for ever.
        return Beat(stuck, [it.job.item.lease for it in self._running if _is_locked_out(it)] if stuck else [])

    def _has_left_work(self, call: Call) -> bool:
        """This process can be replaced, so the job's subprocesses count too."""
        return bool(call.offshoots.calls or call.offshoots.processes())


def _is_locked_out(call: Call) -> bool:
    return bool(threads := call.offshoots.lent_threads()) and all(map(stacks.waits_for_lock, threads))


class _Child:
    def __init__(
        self, app: App, channel: Channel, began: "memoryview[float]", measures: bool, options: WorkOptions
    ) -> None:
        self._app, self._channel, self._began, self._measures = app, channel, began, measures
        self._options = options
        self._host = _Killable(app, channel, options.get("concurrency", CONCURRENCY))
        self._jobs: dict[int, tuple[Job, asyncio.Future[str], asyncio.Task[None]]] = {}
        self._done: list[int] = []
        self._exits = asyncio.Event()

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        self._handle_signals(loop)
        async with self._app._lifespan.running(self._host.threads_for_hooks()):
            self._channel.send(self._ready())
            loop.add_reader(self._channel.socket, self._read)
            while not self._exits.is_set():
                self._host.leave_if_spoiled()
                self._channel.send(self._host.beat())
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._exits.wait(), _BEAT)
        if self._host.hung():
            self._channel.send(Closed())
            await loop.create_future()
        self._host.close()

    def _ready(self) -> Ready:
        app = self._app
        tasks = {
            name: messages.TaskSummary(name, it.queue, it.topics, it.max_attempts, it.undoes, it.time_limit)
            for name, it in app.tasks.items()
        }
        settings, takes_hangup = app.client._session.shared.settings, signal.getsignal(signal.SIGHUP) != signal.SIG_DFL
        return Ready(settings, tasks, app._queues(), app._declared, self._options, takes_hangup)

    def _handle_signals(self, loop: asyncio.AbstractEventLoop) -> None:
        """systemd signals all processes of a service, so a signal must not end the jobs."""
        process = os.getpid()

        def handle(number: int, _: object) -> None:
            # In a fork, the application's own handler can call this one.
            if os.getpid() != process:
                signal.signal(number, signal.SIG_DFL)
                signal.raise_signal(number)
            self._host.was_signalled = True
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(self._channel.send, Leave())

        stop_signals.install(handle)

    def _read(self) -> None:
        loop = asyncio.get_running_loop()
        for message in self._channel.receive():
            match message:
                case Run(jobs):
                    for values, task, deadline, place in jobs:
                        job, stop = Job(messages.unpacked(values), task=task), loop.create_future()
                        running = loop.create_task(self._run(job, stop, deadline, place))
                        self._jobs[job.item.lease] = (job, stop, running)
                case Stop(lease, why) if lease in self._jobs:
                    job, stop, _ = self._jobs[lease]
                    job.cancelled = why == CANCELLED
                    stop.set_result(why)
                case Log(record):
                    loop.call_soon(self._log, record)
                case messages.Drain():
                    self._host.drain()
                case Exit():
                    self._exits.set()
        if self._channel.is_closed:
            # No lease is renewed any more. The sentinel does this too, unless it was killed with the supervisor.
            os.killpg(0, signal.SIGKILL)

    def _log(self, fields: dict[str, Any]) -> None:
        names = ("name", "levelno", "pathname", "lineno", "msg", "args", "exc_info", "funcName")
        basics = [fields[name] for name in names]
        try:
            if log.isEnabledFor(fields["levelno"]):
                record = log.makeRecord(*basics)
                vars(record).update(fields)
                log.handle(record)
        except Exception as error:  # noqa: BLE001 - the supervisor waits for the answer
            _log_queue.write_plainly(logging.LogRecord(*basics), error)
        self._channel.send(Logged())

    async def _run(self, job: Job, stop: asyncio.Future[str], deadline: float, place: int | None) -> None:
        lease, has_told = job.item.lease, False

        def may_begin() -> bool:
            # The job was on its way when this process asked to be replaced.
            if self._host.is_leaving:
                return False
            # In this order, a supervisor that has heard nothing by the deadline knows that the job never begins.
            if place is None:
                self._channel.send(Began(job.item.lease, self._app.tasks[job.task].time_limit))
            else:
                self._began[place + 1] = threading.current_thread().native_id or 0
                self._began[place] = time.monotonic()
            return time.monotonic() < deadline

        def ended(back: GiveBack | None, memory: int) -> Ended:
            sends = ({}, {}, {}) if back else (job.follow_ups, job.events, job._siblings)
            return Ended(lease, back, *sends, job._ending, job._kept, memory)

        def has_staged() -> bool:
            return bool(job.follow_ups or job.events or job._siblings or job._ending or job._kept)

        def on_return() -> None:
            nonlocal has_told
            if place is None or has_staged():
                self._channel.send(messages.Returned(ended(None, 0)))
                has_told = True
            else:
                self._began[place + 2] = 1

        job._on_step = lambda: self._channel.send(messages.Stepped(lease))
        job._on_move = lambda when: self._channel.send(messages.Due(lease, when))
        try:
            back = await self._host.run(job, stop, may_begin, on_return)
            self._host.leave_if_spoiled()
            if back and job._is_stuck:
                self._channel.send(Stuck(lease, back))
            elif back or (has_staged() and not has_told):
                self._channel.send(ended(back, self._memory()))
            else:
                if not self._done:
                    asyncio.get_running_loop().call_soon(self._report_done)
                self._done.append(job.item.lease)
            del self._jobs[job.item.lease]
        except BaseException:  # noqa: BLE001 - the supervisor would hold the job for ever, but it can deal with a crash
            traceback.print_exc()
            os._exit(1)

    def _report_done(self) -> None:
        self._channel.send(Done(self._done, self._memory()))
        self._done.clear()

    def _memory(self) -> int:
        return _peak_memory() if self._measures else 0


def _peak_memory() -> int:
    """On Linux, `getrusage` would include the peak of the supervisor."""
    with contextlib.suppress(OSError, IndexError), open("/proc/self/status", "rb") as status:
        return int(status.read().partition(b"VmHWM:")[2].split()[0]) << 10
    import resource  # Windows has none.

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
