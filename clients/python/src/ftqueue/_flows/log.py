"""The log of a job's calls. Its end is in the checkpoint, and the rest in the job's archive."""

import bisect
from collections import defaultdict
from typing import Any

from .._plain.convert import MAX_BYTES
from .._tasks.arguments import TYPED, without_defaults
from .._tasks.job import FlowError
from .checkpoint import NOTE, Entry, Mismatch, title, to_bytes
from .values import CHECKED, MAX_SAVED, to_object

_FORMAT = 1
_ARCHIVE = {"call": "archive", "name": ""}
# In bytes: a longer checkpoint goes to the archive, and one save can append this much.
_SHORT = 16 << 10
_MOST_APPENDED = MAX_BYTES + (4 << 10)
_REMOVED = '`if not job.added("without {}"):`'
_KEEP_VALUES = ("step", "send")
# Other calls can repeat.
WITH_OWN_NAME = ("step", "send", "spawn", "fold")


class Log:
    """The entries of earlier runs, and how far this run has come in them.

    Attributes:
        size: The bytes of the latest save.
        is_checked: False for a flow that `unchecked` describes.
        has_step: A step has finished, in this run or an earlier one.
    """

    def __init__(self, checkpoint: bytes, archive: bytes = b"") -> None:
        whole = to_object(checkpoint) if checkpoint else {"flow": _FORMAT, CHECKED: True, "log": []}
        self.size, self.is_checked, self.has_step = len(checkpoint), CHECKED in whole, False
        tail: Any = whole.get("log")
        earlier = [to_object(line) for line in archive.splitlines()]
        self._is_foreign = whole.get("flow") != _FORMAT or not (_are_entries(tail) and _are_entries(earlier))
        earlier, tail = ([], []) if self._is_foreign else (earlier, tail)
        self._has_archive = tail[:1] == [_ARCHIVE]
        self._is_foreign |= self._has_archive != bool(archive)
        # What the checkpoint holds.
        self._tail: list[Entry] = tail[self._has_archive :]
        kept: Any = whole.get("kept")
        if tail and kept and _are_entries(kept):
            self._tail[-1:-1] = [*kept, _again(len(tail) - 1)]
        self._entries: list[Entry] = []
        # The steps and sends that were taken back.
        self._kept: dict[str, Entry] = {}
        for entry in (*earlier, *self._tail):
            self._read(entry)
        self._cursor = 0
        self._passed: set[str] = set()
        self._places = defaultdict[str, list[int]](list)
        for place, entry in enumerate(self._entries):
            self._places[_key(entry)].append(place)

    @property
    def is_behind(self) -> bool:
        return self._is_foreign or self._cursor < len(self._entries)

    @property
    def has_begun(self) -> bool:
        return self._cursor > 0

    def steps(self) -> list[Entry]:
        return [it for it in (*self._entries, *self._kept.values()) if it["call"] == "step" and "value" in it]

    def take(self, new: Entry) -> tuple[Entry | None, list[Entry]]:
        """The next entry of this call, if it has one, and the entries that it passes over."""
        if self._is_foreign:
            raise Mismatch("the checkpoint has another format")
        places = self._places.get(key := _key(new), [])
        if (at := bisect.bisect_left(places, self._cursor)) == len(places):
            return self._kept.get(key), []
        passed, self._cursor = self._entries[self._cursor : places[at]], places[at] + 1
        self._passed.update(_key(it) for it in passed if it["name"])
        return self._entries[places[at]], passed

    def check_place(self, new: Entry) -> None:
        """Raises `Mismatch` unless this call, which has no entry, can run here."""
        if _key(new) in self._passed:
            raise Mismatch(f"this run calls {title(new)} later than an earlier run: restore the order")
        if not self.is_behind:
            return
        saved = self._entries[self._cursor]
        name, old = (it["name"] or it["call"] for it in (new, saved))
        cure = f'put a new call inside `if job.added("{name}"):`, or a removed one inside {_REMOVED.format(old)}'
        if saved["call"] == "added":
            cure = "deploy code that has this guard again"
        raise Mismatch(f"this run calls {title(new)} where an earlier run called {title(saved)}: {cure}")

    def check_return(self, is_signalled: bool) -> None:
        """Raises `Mismatch` if a return here would lose a signal."""
        for it in self._entries[self._cursor :]:
            if it["call"] in ("wait", "any") and ("value" in it or (is_signalled and "timed_out" not in it)):
                cure = f"restore that call, with its guard or inside {_REMOVED.format(it['name'])}"
                raise Mismatch(f"this run returns before {title(it)}, which has got a signal: {cure}")

    def is_ahead(self, name: str) -> bool:
        keys = (_key({"call": call, "name": name}) for call in WITH_OWN_NAME)
        return any(at >= self._cursor for key in keys for at in self._places.get(key, ()))

    def has(self, entry: Entry) -> bool:
        return bool(self._cursor) and self._entries[self._cursor - 1] is entry

    def append(self, entry: Entry) -> None:
        self._tail.append(entry)
        self._read(entry)
        self._cursor = len(self._entries)

    def reopen(self) -> bool:
        """Takes back the present entry and appends it again, so that it can change. Only steps can follow it."""
        entry, *later = self._entries[self._cursor - 1 :]
        if any(it["call"] not in (*_KEEP_VALUES, "added") for it in later):
            return False
        self._tail = [it.copy() if it is entry else it for it in self._tail]
        for it in later:
            self._places[_key(it)] = [at for at in self._places[_key(it)] if at < self._cursor]
        self.append(_again(self._cursor - 1))
        self.append(entry)
        return True

    def make_room(self, new: Entry) -> dict[str, bytes] | None:
        """The fields of a save that must come before this entry is appended, if any."""
        if len(to_bytes(new)) >= _MOST_APPENDED:
            _drop_notes(new)
        if len(to_bytes(new.get("value"))) > MAX_BYTES or len(to_bytes(new)) >= _MOST_APPENDED:
            cure = "put large data into object storage or a database, and return its name"
            raise FlowError(f"the value of {title(new)} has over 1 MiB: {cure}")
        return self._fields(len(self._tail)) if self._tail and len(self._checkpoint(new)) > _SHORT else None

    def write(self, *, is_finished: bool = False, can_archive: bool = True, least: int = 0) -> dict[str, bytes]:
        """The fields of a save, whose checkpoint is padded to `least` bytes. `is_finished` is about the last entry."""
        # A worker of 0.6.0 would use the entries before an `again`. It stops at an archive.
        is_due = len(self._checkpoint()) > _SHORT or any(it["call"] == "again" for it in self._tail)
        if not (can_archive and is_due):
            return self._fields(0, least)
        is_too_long = is_finished and len(to_bytes(self._tail[-1])) > _SHORT
        return self._fields(len(self._tail) - (not is_too_long), least)

    def _fields(self, archived: int, least: int = 0) -> dict[str, bytes]:
        archive = b"".join(to_bytes(entry) + b"\n" for entry in self._tail[:archived])
        del self._tail[:archived]
        self._has_archive |= bool(archive)
        if len(checkpoint := self._checkpoint()) > MAX_SAVED:
            _drop_notes(self._tail[-1])
            checkpoint = self._checkpoint()
        if len(checkpoint) > MAX_SAVED:
            why = f"with {title(self._tail[-1])} the checkpoint has {len(checkpoint):,} bytes, but it can have 64 KiB"
            raise FlowError(f"{why}: keep less in it")
        checkpoint = checkpoint.ljust(min(least, MAX_SAVED))
        self.size = len(checkpoint) + len(archive)
        return {"checkpoint": checkpoint, "archive": archive}

    def _checkpoint(self, *more: Entry) -> bytes:
        checked = {CHECKED: True} if self.is_checked else {}
        return to_bytes({"flow": _FORMAT, **checked, "log": [_ARCHIVE] * self._has_archive + [*self._tail, *more]})

    def _read(self, entry: Entry) -> None:
        self.has_step |= entry["call"] == "step"
        if entry["call"] != "again":
            self._entries.append(entry)
        elif type(count := entry.get("value")) is int and count >= 0:
            self._kept |= {_key(it): it for it in self._entries[count:] if it["call"] in _KEEP_VALUES}
            del self._entries[count:]
        else:
            self._is_foreign = True


def _key(entry: Entry) -> str:
    """The same for a call and its entry."""
    call = "step" if entry["call"] == "failed" else entry["call"]
    return f"{call} {entry.get('value') if call == 'added' else ''} {entry['name']}"


def _again(count: int) -> Entry:
    return {"call": "again", "name": "", "value": count}


def _are_entries(entries: object) -> bool:
    return type(entries) is list and all(
        type(it) is dict and type(it.get("call")) is type(it.get("name")) is str for it in entries
    )


def _drop_notes(entry: Entry) -> None:
    """They only help after a rollback or a death, so they must not kill the job."""
    entry.pop(NOTE, None)
    if isinstance(typed := entry.get("typed"), str):
        entry["typed"] = without_defaults({TYPED: typed})[TYPED]
