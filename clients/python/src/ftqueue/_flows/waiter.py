"""A run's waits for signals and for times."""

import json
import logging
from typing import Any

from .._json.notes import to_text
from .._json.read import Reader
from .._json.write import write
from .._plain import convert
from .._plain.steps import Steps
from .._tasks.job import FlowError, Job, WaitTimeout
from .._tasks.task import Task
from ..values import Saved, Seconds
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
        self._timed_out = saved.wait_for.name if saved.wait_for and saved.wait_for.state == "timed_out" else None

    def wait_for(self, name: str, timeout: Seconds | None, hint: Any) -> Steps[Any]:
        with self._calling("wait", name) as entry:
            yield from self._decide(entry, timeout, hint)
            if "value" in entry:
                self._job.signal_sender = entry.get("sender", "")
                return _converted(entry["value"], hint, title(entry))
        raise WaitTimeout(f"the signal {name!r} has not come in time")

    def sleep(self, time: Seconds) -> Steps[None]:
        with self._calling("sleep", "") as entry:
            yield from self._decide(entry, convert.seconds(time), Any)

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
        for signal in [it for it in self._unread if it.name == name]:
            self._unread.remove(signal)
            try:
                _converted(value := _parsed(signal.body), hint, f"signal {name!r} from {signal.sender or 'a caller'}")
            except Mismatch as error:
                log.error("%r drops a signal, and goes on waiting: %r", self._job, str(error))
                # Without a checkpoint, the wait keeps its deadline.
                yield from self._judged(self.saver.save(self._patience, read_signal=signal.number))
            else:
                entry.update(value=value, sender=signal.sender)
                return (yield from self._save_step(entry, read_signal=signal.number))
        if not is_saved:
            yield from self._save(entry)
        yield from self._wait(Ending(wait_for=name, timeout=seconds))


def _parsed(body: bytes) -> Any:
    try:
        # Python also reads what a checkpoint cannot hold, such as NaN.
        to_text(value := json.loads(body or "null"))
    except (ValueError, RecursionError):
        return body.decode(errors="replace")
    return value


def _converted(plain: Any, hint: Any, of: str) -> Any:
    # A copy, so that a change that the function makes does not reach the next checkpoint.
    plain = json.loads(to_text(plain))
    if hint is Any:
        return plain
    try:
        value = Reader(follow=True).read(plain, [hint], None)
        # That converts what it can. This refuses the rest.
        plain, note = write(value)
        if value is None and not isinstance(None, hint):
            raise TypeError("it is null")
        Reader(exact=True).read(plain, [hint], note)
    except Exception as error:  # noqa: BLE001 - a constructor can raise anything
        raise Mismatch(f"the value of {of} does not fit its type: {error}") from None
    return value
