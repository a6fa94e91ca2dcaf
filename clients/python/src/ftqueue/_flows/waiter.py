"""A run's waits for signals and for times."""

import math
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from .._json.hints import without_unknown
from .._logger import log
from .._plain import clock, convert
from .._plain.steps import Steps
from .._tasks.job import FlowError, Job, WaitTimeout
from .._tasks.task import Task
from ..values import Saved, Seconds, Signal
from .checkpoint import Entry, Mismatch, title
from .flow import Flow
from .signals import converted, parsed
from .values import Ending

# In seconds: the longest wait, and how long a signal waits for a worker that can read it.
_LONGEST = 366 * 86_400
_PATIENCE = 3600
_MOST_NAMES = 8


class Waiter(Flow):
    def __init__(self, task: Task[Any], job: Job) -> None:
        super().__init__(task, job)
        saved = job.item.saved or Saved(version=0)
        self._unread = list(saved.signals)
        self._begun = saved.wait_for
        self._timed_out = saved.wait_for.name if saved.wait_for and saved.wait_for.state == "timed_out" else None

    def wait(self, call: str, signals: Sequence[tuple[str, Any]], timeout: Seconds | None) -> Steps[tuple[str, Any]]:
        """Takes the name and the annotation of each signal. Returns the name and the value of the first that comes."""
        first = signals[0][0] if signals else ""
        late = f"the signal {' or '.join(repr(name) for name, _ in signals)} has not come in time"
        yield from self._recover(call, first)
        with self._calling(call, first) as entry:
            died_of = self._job.item.last_error.removeprefix("cancelled; last error: ")
            if "timed_out" in entry and not self._log.is_behind and died_of == late and self._job.attempts == 1:
                # The job has died of this timeout, and was retried. The same outcome would only kill it again.
                self._log.reopen()
                del entry["timed_out"]
                entry.pop("until", None)
                self._timed_out = None
                yield from self._save(entry)
            yield from self._decide(entry, hints := dict(signals), timeout)
            if "value" in entry:
                self._job.signal_sender = entry.get("sender", "")
                got = entry["value"] if call == "any" else {"signal": first, "value": entry["value"]}
                if got["signal"] not in hints:
                    raise Mismatch(f"{title(entry)} got the signal {got['signal']!r}, for which this run does not wait")
                try:
                    return got["signal"], converted(got["value"], hints[got["signal"]])
                except TypeError as error:
                    raise Mismatch(f"the value of {title(entry)} does not fit its type: {error}") from None
        raise WaitTimeout(late)

    def sleep(self, length: Seconds) -> Steps[None]:
        yield from self._recover("sleep", "")
        with self._calling("sleep", "") as entry:
            yield from self._decide(entry, {}, convert.seconds(length))

    def sleep_until(self, time: datetime) -> Steps[None]:
        yield from self._recover("sleep", "")
        with self._calling("sleep", "") as entry:
            if not isinstance(time, datetime) or time.utcoffset() is None:
                raise FlowError(f"sleep_until needs a datetime with a time zone, as in datetime.now(UTC): {time!r}")
            if not self._log.has(entry):
                entry["until"] = max(math.ceil(time.timestamp() * 1000), 1)
            yield from self._decide(entry, {}, time - clock.now())

    def _decide(self, entry: Entry, hints: dict[str, Any], timeout: Seconds | None) -> Steps[None]:
        """Returns only if the entry has an outcome."""
        if "value" in entry or "timed_out" in entry:
            return
        name, is_saved = entry["name"], self._log.has(entry)
        seconds = None if timeout is None else max(convert.seconds(timeout), 0)
        are_names = all(isinstance(it, str) and 0 < len(it.encode(errors="replace")) <= 100 for it in hints)
        if not are_names or len(hints) > _MOST_NAMES or not (seconds or 0) <= _LONGEST:
            raise FlowError(f"{title(entry)} can have 8 names of 1 to 100 bytes, and can last for up to 366 days")
        if is_saved and self._timed_out == name:
            entry["timed_out"] = True
            return (yield from self._save_step(entry))
        misfits = []
        for signal in [it for it in self._unread if it.name in hints]:
            try:
                converted(value := parsed(signal.body), hint := hints[signal.name])
            except TypeError as error:
                sender = signal.sender and f" from {signal.sender}"
                misfits.append((signal, f"the signal {signal.name!r}{sender} does not fit: {error}"))
                continue
            if without_unknown(value, hint) != value:
                message = "%r ignores fields of the signal %r, because its class lacks them"
                self._task._warn(message, self._job, signal.name)
            self._unread.remove(signal)
            value = {"signal": signal.name, "value": value} if entry["call"] == "any" else value
            entry.update(value=value, sender=signal.sender)
            return (yield from self._save_step(entry, read_signal=signal.number))
        # The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
        if is_saved and self._begun:
            yield from self._hold_or_drop(misfits, self._begun.end_time)
        if not is_saved:
            yield from self._save(entry)
        ending = Ending(wait_for=name, other_names=list(hints)[1:], timeout=seconds)
        if type(until := entry.get("until")) is int and 0 < until < 1 << 47:
            ending.timeout, ending.end_time = None, datetime.fromtimestamp(until / 1000, UTC)
        yield from self._wait(ending)

    def _hold_or_drop(self, misfits: list[tuple[Signal, str]], deadline: datetime | None) -> Steps[None]:
        """Ends the run if a worker of another deploy can still come for one of these signals."""
        held, now = None, datetime.now(UTC)
        for signal, why in misfits:
            is_recent = signal.send_time and (now - signal.send_time).total_seconds() < _PATIENCE
            if is_recent and not (deadline and deadline <= now):
                held = why
            else:
                log.error("%r drops a signal, and goes on waiting: %r", self._job, why)
                # Without a checkpoint, the wait keeps its deadline.
                yield from self._judged(self.saver.save(self._patience, read_signal=signal.number))
        if held:
            raise Mismatch(held)
