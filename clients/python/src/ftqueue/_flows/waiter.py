"""A run's waits for signals and for times."""

import json
import logging
import time
from datetime import datetime
from types import NoneType
from typing import Any, Literal

from .._json.hints import choices, split, without_unknown
from .._json.notes import parse, to_text
from .._json.read import Reader
from .._json.write import write
from .._plain import convert
from .._plain.steps import Steps
from .._tasks.job import FlowError, Job, WaitTimeout
from .._tasks.misfit import next_offer_of_signal
from .._tasks.task import Task
from ..values import Saved, Seconds, Signal
from .checkpoint import Entry, Mismatch, title
from .flow import Flow
from .values import Ending

log = logging.getLogger("ftqueue")
_LONGEST = 366 * 86_400


class Waiter(Flow):
    def __init__(self, task: Task[Any], job: Job) -> None:
        super().__init__(task, job)
        saved = job.item.saved or Saved(version=0)
        self._unread = list(saved.signals)
        self._begun = saved.wait_for
        self._timed_out = saved.wait_for.name if saved.wait_for and saved.wait_for.state == "timed_out" else None

    def wait_for(self, name: str, timeout: Seconds | None, hint: Any) -> Steps[Any]:
        late = f"the signal {name!r} has not come in time"
        with self._calling("wait", name) as entry:
            died_of = self._job.item.last_error.removeprefix("cancelled; last error: ")
            if "timed_out" in entry and not self._log.is_behind and died_of == late:
                # The job has died of this timeout, and was retried. The same outcome would only kill it again.
                del entry["timed_out"]
                entry.pop("until", None)
                self._timed_out = None
                yield from self._save(entry)
            yield from self._decide(entry, timeout, hint)
            if "value" in entry:
                self._job.signal_sender = entry.get("sender", "")
                return _converted(entry["value"], hint, title(entry))
        raise WaitTimeout(late)

    def sleep(self, length: Seconds) -> Steps[None]:
        with self._calling("sleep", "") as entry:
            yield from self._decide(entry, convert.seconds(length), Any)

    def _decide(self, entry: Entry, timeout: Seconds | None, hint: Any) -> Steps[None]:
        """Returns only if the entry has an outcome."""
        if "value" in entry or "timed_out" in entry:
            return
        name, is_saved = entry["name"], self._log.has(entry)
        seconds = None if timeout is None else max(convert.seconds(timeout), 0)
        if len(name.encode(errors="replace")) > 100 or not (seconds or 0) <= _LONGEST:
            raise FlowError(f"{title(entry)} can have a name of up to 100 bytes, and can last for up to 366 days")
        if is_saved and self._timed_out == name:
            entry["timed_out"] = True
            return (yield from self._save_step(entry))
        misfits = []
        for signal in [it for it in self._unread if it.name == name]:
            try:
                _converted(value := _parsed(signal.body), hint, title(entry))
            except Mismatch as error:
                sender = signal.sender and f" from {signal.sender}"
                misfits.append((signal, f"the signal {name!r}{sender} does not fit: {error.__context__}"))
            else:
                if without_unknown(value, hint) != value:
                    self._task._warn(
                        "%r ignores fields of the signal %r, because its class lacks them", self._job, name
                    )
                self._unread.remove(signal)
                entry.update(value=value, sender=signal.sender)
                return (yield from self._save_step(entry, read_signal=signal.number))
        # The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
        if is_saved and self._begun:
            yield from self._hold_or_drop(misfits, self._begun.end_time)
        if not is_saved:
            yield from self._save(entry)
        if type(until := entry.get("until")) is int and 0 < until < 1 << 53:
            seconds = min(max(until / 1000 - time.time(), 0), _LONGEST)
        yield from self._wait(Ending(wait_for=name, timeout=seconds))

    def _hold_or_drop(self, misfits: list[tuple[Signal, str]], deadline: datetime | None) -> Steps[None]:
        """Ends the run if a worker of another deploy can still come for one of these signals."""
        held = None
        for signal, why in misfits:
            if delay := next_offer_of_signal(signal.send_time, deadline):
                held = why, delay
            else:
                log.error("%r drops a signal, and goes on waiting: %r", self._job, why)
                # Without a checkpoint, the wait keeps its deadline.
                yield from self._judged(self.saver.save(self._patience, read_signal=signal.number))
        if held:
            self._await_other_code(*held)


def _parsed(body: bytes) -> Any:
    try:
        # Python also reads what a checkpoint cannot hold, such as NaN.
        to_text(value := json.loads(body or "null"))
    except (ValueError, RecursionError):
        return body.decode(errors="replace")
    return value


def _takes_null(choice: Any) -> bool:
    kind, parts = split(choice)
    return kind in (Any, NoneType) or (kind is Literal and None in parts)


def _converted(plain: Any, hint: Any, of: str) -> Any:
    # A copy, so that a change that the function makes does not reach the next checkpoint.
    plain = json.loads(to_text(plain))
    hint = NoneType if hint is None else hint
    if hint is Any:
        return plain
    try:
        value = Reader(follow=True).read(without_unknown(plain, hint), [hint], None)
        # That converts what it can. This refuses the rest.
        plain, note = write(value)
        if value is None and not any(map(_takes_null, choices([hint]))):
            raise TypeError("it is null")
        Reader(exact=True).read(plain, [hint], parse(to_text(note)))
    except Exception as error:  # noqa: BLE001 - a constructor can raise anything
        raise Mismatch(f"the value of {of} does not fit its type: {error}") from None
    return value
