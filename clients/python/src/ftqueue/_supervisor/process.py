"""The supervisor's view of one child: its jobs, when it must be killed, and whose fault its end was."""

import asyncio
import contextlib
import logging
import math
import os
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from .._plain import family
from .._tasks import outcome
from .._tasks.host import GRACE
from .._tasks.job import Job
from .._tasks.outcome import GiveBack
from .._tasks.time_limit import reached
from . import board, messages
from .channel import Channel
from .messages import Began, Done, Ended, Exit, Leave, Logged, Ready, Run, Stop

log = logging.getLogger("ftqueue")
# In seconds. A job that cannot begin within this time goes back to its queue.
BEGIN_WITHIN = 5.0
# A child gets no jobs once it has been silent for this long, or one of its jobs has been overdue.
TROUBLE = 1.0
# For a child to print its stacks, and to run its exit handlers.
_DUMP = 0.1
_EXIT = 30.0
# For jobs with a single attempt to finish before their child is killed, if they still can.
_REPRIEVE = 30.0
# After this silence the log names the jobs of a blocked child.
_LONG_BLOCKED = 30.0


@dataclass(eq=False)
class Attempt:
    """A job in the supervisor's care.

    Attributes:
        deadline: By when it must begin.
        due: When it must stop, for the reason `why`.
        stuck: Set if the child says that its work goes on. It has an error if the job had failed by itself.
    """

    job: Job
    deadline: float
    result: asyncio.Future[GiveBack | None] = field(default_factory=asyncio.Future)
    due: float = math.inf
    why: str = ""
    stuck: GiveBack | None = None

    def begin(self, when: float, limit: float | None) -> None:
        self.job._has_begun = True
        if limit and not self.why:
            self.due, self.why = when + limit, reached(limit)

    def end(self, back: GiveBack | None) -> None:
        if not self.result.done():
            self.result.set_result(back)


class Process:
    """Starts a child. `changed` is called after its messages, and when it has ended.

    Attributes:
        ready: What it has said of the application, once it has loaded that.
        attempts: By lease.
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
        self.channel = Channel(ours)
        self.ready: Ready | None = None
        self.attempts: dict[int, Attempt] = {}
        self.jobs_so_far = self.memory = self.logged = 0
        self.is_leaving = False
        self.code: int | None = None
        self._changed = changed
        self._loop = asyncio.get_running_loop()
        self._heard = time.monotonic()
        self._exit_by = self._kill_by = math.inf
        self._has_warned = False
        self.started = self._heard
        self._is_killed = False
        self._killing = threading.Lock()
        self._family: set[int] = set()
        self._loop.add_reader(ours, self._read)
        # The channel does not tell, because a process that a job has forked keeps it open.
        threading.Thread(target=self._wait, name="ftqueue-child", daemon=True).start()

    @property
    def is_ending(self) -> bool:
        return self._is_killed or self._exit_by < math.inf or self._child.returncode is not None

    def is_about_to_end(self) -> bool:
        """Not so a child whose exit takes long."""
        return self.is_ending and time.monotonic() < self._exit_by - _EXIT + 2 * TROUBLE

    def silence(self) -> float:
        """For how many seconds a job has blocked it."""
        return time.monotonic() - self._heard if self.ready else 0

    def listens(self) -> bool:
        return bool(self.ready) and not self.is_ending and self.silence() < TROUBLE

    def is_sound(self) -> bool:
        """Whether a job would begin at once, and no kill is in sight."""
        late = time.monotonic() - TROUBLE
        return self.listens() and all(attempt.due > late for attempt in self.attempts.values())

    def run(self, attempt: Attempt) -> None:
        attempt.deadline = time.monotonic() + BEGIN_WITHIN
        self.attempts[attempt.job.item.lease] = attempt
        self.jobs_so_far += 1
        item, task = attempt.job.item, attempt.job.task
        # The board has no time limits, so it serves only the tasks that this child has described.
        place = self._board.assign(item.lease) if self.ready and task in self.ready.tasks else None
        self.channel.post(Run(messages.packed(item), task, attempt.deadline, place))

    def stop(self, attempt: Attempt, why: str) -> None:
        self._look_at(attempt)
        if attempt.due > (now := time.monotonic()) or why == outcome.CANCELLED:
            attempt.due, attempt.why = min(attempt.due, now), why
        self.channel.post(Stop(attempt.job.item.lease, why))

    def exit(self) -> None:
        if not self.ready:
            self.kill()
        elif not self.is_ending:
            self._exit_by = time.monotonic() + _EXIT
            self.channel.post(Exit())

    def kill(self, *, dump: bool = False) -> None:
        if not self._is_killed and self._child.returncode is None:
            self._is_killed = True
            if dump:
                self.send_signal(messages.dump_signal())
            threading.Timer(_DUMP if dump else 0, self._kill_family).start()

    def send_signal(self, number: int) -> None:
        with contextlib.suppress(OSError):
            os.kill(self.pid, number)

    def watch(self) -> None:
        """Does what a blocked child cannot do. Call it several times a second."""
        now = time.monotonic()
        # After the clock, so that no job has begun unseen before `now`.
        self._read()
        for lease, attempt in list(self.attempts.items()):
            self._look_at(attempt)
            if not attempt.job._has_begun and attempt.deadline < now:
                self.attempts.pop(lease).end(outcome.NOT_BEGUN)
            elif attempt.due + GRACE < now and self.silence() > 2 * TROUBLE:
                self._kill_for(attempt, "cannot stop while a job blocks it")
        self._kill_if_stuck()
        if self._exit_by < now:
            self.kill(dump=True)
        if self.silence() > _LONG_BLOCKED and not self._has_warned and not self.is_ending:
            self._has_warned = True
            jobs = "; ".join(repr(attempt.job) for attempt in self.attempts.values())
            log.warning("process %d has been blocked for %d s by one of these jobs: %s", self.pid, _LONG_BLOCKED, jobs)

    def _kill_if_stuck(self) -> None:
        if stuck := next((attempt for attempt in self.attempts.values() if attempt.stuck), None):
            now, self.is_leaving = time.monotonic(), True
            self._kill_by = min(self._kill_by, now + _REPRIEVE)
            sound = [attempt.job for attempt in self.attempts.values() if not attempt.stuck and attempt.due > now]
            if self._kill_by < now or not any(map(outcome.has_single_attempt, sound)):
                self._kill_for(stuck, "does not stop")

    def _kill_for(self, attempt: Attempt, why: str) -> None:
        if not self.is_ending:
            log.warning("killing process %d: %r %s", self.pid, attempt.job, why)
            self.kill(dump=True)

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
            case Began(lease, limit) if attempt := self.attempts.get(lease):
                attempt.begin(self._heard, limit)
            case Ended(lease, back) if attempt := self.attempts.get(lease):
                self.memory = message.memory
                self._look_at(attempt)
                if back and back.is_stuck:
                    attempt.stuck = back
                    self._kill_if_stuck()
                    return
                job = attempt.job
                job.follow_ups, job.events, job._keep_result = message.follow_ups, message.events, message.keep_result
                job._siblings, job._ending = message.siblings, message.ending
                self._board.free(lease)
                self.attempts.pop(lease).end(back)
            case Ended(lease, back) if not (back and back.is_stuck):
                self._board.free(lease)
            case Ready():
                self.ready = message
            case Logged():
                self.logged += 1
            case Leave():
                self.is_leaving = True

    def _kill_family(self) -> None:
        with self._killing:
            self._family |= family.kill(self.pid, os.getpid())

    def _wait(self) -> None:
        code = self._child.wait()
        # What a finished job has left in the background can stay, as it does without a supervisor.
        if code or self._exit_by == math.inf:
            self._kill_family()
        for pid in self._family - {self.pid}:
            # As process 1 of a container, the supervisor inherits them.
            with contextlib.suppress(OSError):
                os.waitpid(pid, os.WNOHANG)
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._ended, code)

    def _ended(self, code: int) -> None:
        self._read()
        self.channel.close()
        if self.ready and not self._is_killed and self._exit_by == math.inf:
            log.warning("process %d %s", self.pid, ending(code))
        for attempt in self.attempts.values():
            self._look_at(attempt)
        begun = [attempt for attempt in self.attempts.values() if attempt.job._has_begun]
        for attempt in self.attempts.values():
            attempt.end(self._judge(attempt, code, is_alone=len(begun) == 1))
        self.attempts.clear()
        self.code = code
        self._changed()

    def _judge(self, attempt: Attempt, code: int, *, is_alone: bool) -> GiveBack:
        job = attempt.job
        if attempt.stuck and attempt.stuck.error:
            return attempt.stuck
        if not job._has_begun or attempt.why in (outcome.CANCELLED, outcome.FORCED, outcome.LOST):
            return outcome.stopped(job, attempt.why)
        is_overdue = self._is_killed and attempt.due < time.monotonic()
        if is_overdue or attempt.stuck:
            why = f"{attempt.why}, by killing its process"
        elif self._is_killed:
            return outcome.shared_process(job, "its process was killed to stop another job", is_likely=False)
        else:
            why = f"its process {ending(code)}"
        # In a blocked process all jobs are late, and only a run alone shows which one blocks.
        if is_alone or attempt.stuck:
            return outcome.ended_process(job, why)
        return outcome.shared_process(job, why, is_likely=is_overdue)


def ending(code: int) -> str:
    if code >= 0:
        return f"exited with code {code}"
    name = next((f" ({each.name})" for each in signal.Signals if each == -code), "")
    return f"was killed by signal {-code}{name}" + (", perhaps for lack of memory" if -code == signal.SIGKILL else "")
