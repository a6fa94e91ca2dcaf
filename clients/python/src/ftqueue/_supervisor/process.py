"""The supervisor's view of one child: its jobs, and whether one of them blocks it."""

import asyncio
import contextlib
import math
import os
import socket
import subprocess
import threading
import time
from collections.abc import Callable

from .._logger import log
from .._plain import family
from .._tasks import outcome
from .._tasks.host import GRACE
from . import board, messages
from .attempt import Attempt, StuckAttempt, ending, judge
from .channel import Channel
from .messages import Beat, Began, Blocker, Closed, Done, Ended, Exit, Leave, Logged, Ready, Run, Stop, Stuck

# In seconds. A job that cannot begin within this time goes back to its queue.
BEGIN_WITHIN = 5.0
# A child gets no jobs once it has been silent for this long.
TROUBLE = 1.0
# For a child to print its stacks, and to run its exit handlers.
_DUMP = 0.3
_EXIT = 30.0
# After this silence a child counts as blocked for long, and the log names its jobs.
LONG_BLOCKED = 15.0


class Process:
    """Starts a child. `changed` is called after its messages, and when it has ended.

    Attributes:
        ready: What it has said of the application, once it has loaded that.
        attempts: By lease.
        stuck: Earlier ones whose work has not ended, by lease, the oldest first.
        is_retired: It gets no jobs while it has stuck ones or is blocked, and ends once it has no others.
        is_kept: The log has said that too many others are retired.
        is_spared: The log has said that its kill waits for a job with a single attempt.
        is_leaving: It gets no more jobs, and ends after those that it has.
        code: Its exit code, once it has ended and its jobs are judged; negative for a signal.

    Raises:
        OSError: The system cannot start it.
    """

    def __init__(self, command: list[str], changed: Callable[[], None]) -> None:
        ours, theirs = socket.socketpair()
        with theirs, contextlib.ExitStack() as cleanup:
            files = [theirs.fileno()]
            variables = os.environ | {messages.CHANNEL: str(theirs.fileno()), messages.BOARD: ""}
            if (file := board.new_file()) is not None:
                cleanup.callback(os.close, file)
                files.append(file)
                variables[messages.BOARD] = str(file)
            self._board = board.Board(file)
            self._child = subprocess.Popen(command, env=variables, pass_fds=files, start_new_session=True)
        self.pid = self._child.pid
        # macOS ignores MSG_DONTWAIT in a send.
        ours.setblocking(False)
        self.channel = Channel(ours)
        self.ready: Ready | None = None
        self.attempts: dict[int, Attempt] = {}
        self.stuck: dict[int, StuckAttempt] = {}
        self.jobs_so_far = self.memory = self.logged = 0
        self.is_leaving = self.is_retired = self.is_kept = self.is_spared = False
        self.code: int | None = None
        self._changed = changed
        self._unsent = Run([])
        self._loop = asyncio.get_running_loop()
        self._heard = time.monotonic()
        self._told_to_exit = math.inf
        self._has_warned = False
        self.started = self._heard
        self._is_killed = self._is_blocked = self._is_forced = False
        self._killing = threading.Lock()
        self._loop.add_reader(ours, self._read)
        # The channel does not tell, because a process that a job has forked keeps it open.
        threading.Thread(target=self._wait, name="ftqueue-child", daemon=True).start()

    @property
    def is_ending(self) -> bool:
        return self._is_killed or self._told_to_exit < math.inf or self._child.returncode is not None

    def is_about_to_end(self) -> bool:
        """Not so a child whose exit takes long."""
        return self.is_ending and time.monotonic() < self._told_to_exit + 2 * TROUBLE

    def silence(self) -> float:
        """For how many seconds a job has blocked it."""
        return time.monotonic() - self._heard if self.ready else 0

    def listens(self) -> bool:
        """Whether a job would begin at once."""
        return bool(self.ready) and not self.is_ending and self.silence() < TROUBLE

    def load(self) -> int:
        """How many of its slots are taken."""
        return len(self.attempts) + len(self.stuck)

    def single_attempts(self) -> list[Attempt]:
        """The jobs that a kill would end for good."""
        return [it for it in self.attempts.values() if outcome.has_single_attempt(it.job)]

    def take(self, attempt: Attempt) -> None:
        """`send_jobs` must follow in this turn of the loop."""
        attempt.deadline = time.monotonic() + BEGIN_WITHIN
        self.attempts[attempt.job.item.lease] = attempt
        self.jobs_so_far += 1
        item, task = attempt.job.item, attempt.job.task
        # The board has no time limits, so it serves only the tasks that this child has described.
        place = self._board.assign(item.lease) if self.ready and task in self.ready.tasks else None
        self._unsent.jobs.append((messages.packed(item), task, attempt.deadline, place))

    def send_jobs(self) -> None:
        if self._unsent.jobs:
            self.channel.post(self._unsent)
            self._unsent = Run([])

    def stop(self, attempt: Attempt, why: str) -> None:
        self._look_at(attempt)
        attempt.is_stopped = True
        self._is_forced |= why == outcome.FORCED
        if attempt.due > (now := time.monotonic()) or why == outcome.CANCELLED:
            attempt.due, attempt.why = min(attempt.due, now), why
        self.channel.post(Stop(attempt.job.item.lease, why))

    def exit(self) -> None:
        """Lets it run its stop hooks. It must have no jobs but stuck ones."""
        if not self.ready or (self.stuck and self._is_forced):
            self.kill(dump=bool(self.stuck))
        elif not self.is_ending:
            self._told_to_exit = time.monotonic()
            self.channel.post(Exit())

    def kill(self, *, dump: bool = False) -> None:
        if not self._is_killed and self._child.returncode is None:
            self._is_killed = True
            if dump:
                self.send_signal(messages.dump_signal())
            threading.Timer(_DUMP if dump else 0, self._kill_family).start()

    def kill_for(self, attempt: Attempt, why: str) -> None:
        if not self.is_ending:
            log.warning("killing process %d: %r %s", self.pid, attempt.job, why)
            self.kill(dump=True)

    def kill_for_block(self, why: str) -> None:
        """For a block that no time limit ends."""
        log.warning("killing process %d, because %s: %s", self.pid, why, self._block())
        self._is_blocked = True
        if len(self.attempts) == 1:
            [only] = self.attempts.values()
            only.due, only.why = 0, f"stopped after a block of {self.silence():.0f} s"
        self.kill(dump=True)

    def send_signal(self, number: int) -> None:
        with contextlib.suppress(OSError):
            os.kill(self.pid, number)

    def watch(self) -> None:
        """Does what a blocked child cannot do. Call it several times a second."""
        now = time.monotonic()
        # After the clock, so that no job has begun unseen before `now`.
        self._read()
        if self.silence() > TROUBLE:
            self._end_returned()
        for lease, attempt in list(self.attempts.items()):
            self._look_at(attempt)
            if not attempt.job._has_begun and attempt.deadline < now:
                self.attempts.pop(lease).end(outcome.NOT_BEGUN)
            elif attempt.due + GRACE < now and self.silence() > 2 * TROUBLE:
                self._kill_blocked(attempt)
        # A child that is ending takes their work with it, so a short wait keeps them from overlapping their retries.
        if not self.is_ending:
            self._end_stuck()
        if self._told_to_exit + (GRACE if self.stuck else _EXIT) < now:
            self.kill(dump=True)
        if self.silence() > LONG_BLOCKED and not self._has_warned and not self.is_ending:
            self._has_warned = True
            log.warning("%s", self._block())

    def hung(self) -> list[str]:
        stuck = [f"{it.attempt.job!r} does not stop in process {self.pid}" for it in self.stuck.values()]
        return [*stuck, self._block()] if self.silence() > GRACE and not self.is_ending else stuck

    def _block(self) -> str:
        jobs = "; ".join(repr(attempt.job) for attempt in self.attempts.values())
        by = f"one of these jobs: {jobs}" if jobs else "what a job has left running"
        return f"process {self.pid} has been blocked for {self.silence():.0f} s by {by}"

    def _end_returned(self) -> None:
        """`Done` travels through the child's event loop, which another job can block or end."""
        for lease, attempt in list(self.attempts.items()):
            if attempt.has_returned or self._board.has_returned(lease):
                self._look_at(attempt)
                self.attempts.pop(lease).end(None)

    def _end_stuck(self) -> None:
        for it in self.stuck.values():
            it.attempt.end(it.back)

    def _kill_blocked(self, overdue: Attempt) -> None:
        if self.is_ending:
            return
        self._is_blocked = True
        for lease, attempt in self.attempts.items():
            # All `async def` jobs have the main thread. The child itself names the one that runs there.
            if attempt.due < time.monotonic() and (thread := self._board.thread(lease)) and thread != self.pid:
                # A thread that only waits for the GIL wakes up now and then.
                attempt.is_culprit = all(family.computes(self.pid, thread) for _ in range(3))
        self.kill_for(overdue, "cannot stop while a job blocks it")

    def _read(self) -> None:
        heard = list(self.channel.receive())
        for message in heard:
            self._hear(message)
        if self.channel.is_closed:
            self._loop.remove_reader(self.channel.socket)
        # The start of a job frees nothing.
        if not heard or not all(isinstance(message, Began) for message in heard):
            self._changed()

    def _look_at(self, attempt: Attempt) -> None:
        """Learns from the board whether the job has begun."""
        if self.ready and not attempt.job._has_begun and (began := self._board.began(attempt.job.item.lease)):
            self._heard = max(self._heard, began)
            attempt.begin(began, self.ready.tasks[attempt.job.task].time_limit)

    def _hear(self, message: object) -> None:
        self._heard, self._has_warned = time.monotonic(), False
        match message:
            case Done(leases, memory):
                self.memory = memory
                for lease in leases:
                    self._board.free(lease)
                    if attempt := self.attempts.pop(lease, None):
                        attempt.end(None)
            case Beat(stuck, locked):
                for lease, it in list(self.stuck.items()):
                    if lease in stuck:
                        it.goes_on = stuck[lease]
                    else:
                        log.info("%r has ended after all", it.attempt.job)
                        self.stuck.pop(lease).attempt.end(it.back)
                for lease, each in self.attempts.items():
                    each.locked_since = min(each.locked_since, self._heard) if lease in locked else math.inf
            case Began(lease, limit) if attempt := self.attempts.get(lease):
                attempt.begin(self._heard, limit)
            case messages.Stepped(lease) if attempt := self.attempts.get(lease):
                attempt.job._stepped()
            case messages.Due(lease, when) if (attempt := self.attempts.get(lease)) and not attempt.is_stopped:
                # First, because the start of the job sets `due` too.
                self._look_at(attempt)
                attempt.due = when
            case Ended(lease, back) if attempt := self.attempts.get(lease):
                self.memory = message.memory
                self._look_at(attempt)
                attempt.take_over(message)
                self._board.free(lease)
                self.attempts.pop(lease).end(back)
            case messages.Returned(ended) if attempt := self.attempts.get(ended.lease):
                attempt.take_over(ended)
                attempt.has_returned = True
            case Ended(lease):
                self._board.free(lease)
            case Stuck(lease, back) if attempt := self.attempts.pop(lease, None):
                self._look_at(attempt)
                self._board.free(lease)
                attempt.job._is_stuck = True
                self.stuck[lease] = StuckAttempt(attempt, back)
            case Blocker(lease) if self._is_blocked and (attempt := self.attempts.get(lease)):
                attempt.is_culprit = True
            case Closed():
                self.kill(dump=True)
            case Ready():
                self.ready = message
            case Logged():
                self.logged += 1
            case Leave():
                self.is_leaving = True

    def _kill_family(self) -> None:
        with self._killing:
            family.kill(self.pid, os.getpid())

    def _wait(self) -> None:
        code = self._child.wait()
        # A child that exits has ended its helpers. Work that a job has left in the background can finish.
        if code or self._told_to_exit == math.inf:
            self._kill_family()
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._ended, code)

    def _ended(self, code: int) -> None:
        self._read()
        self.channel.close()
        if self.ready and not self._is_killed and self._told_to_exit == math.inf:
            log.warning("process %d %s", self.pid, ending(code))
        self._end_returned()
        for attempt in self.attempts.values():
            self._look_at(attempt)
        judge(list(self.attempts.values()), code, is_killed=self._is_killed, is_blocked=self._is_blocked)
        self.attempts.clear()
        for it in self.stuck.values():
            # Its work has ended, so a cancel need not wait.
            it.attempt.job._is_stuck = False
        self._end_stuck()
        self.stuck.clear()
        self.code = code
        self._changed()
