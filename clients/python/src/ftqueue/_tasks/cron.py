"""Finds mistakes in a cron expression without a cluster. It refuses nothing that the cluster accepts."""

import calendar
import re
from typing import NamedTuple

_MACROS = ("@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly", "@annually")


class _Field(NamedTuple):
    name: str
    least: int
    most: int
    longest_step: int
    names: tuple[str, ...] = ()

    def values(self, text: str) -> set[int]:
        try:
            return {value for entry in text.split(",") for value in self._entry(entry)}
        except ValueError:
            forms = "*, a list (1,3), a rising range (1-5) or a step (*/2)"
            raise ValueError(f"has an invalid {self.name}: use {self.least} to {self.most}, {forms}") from None

    def _entry(self, entry: str) -> range:
        if not entry or (self is _DAY and entry == "L"):
            return range(self.least, self.most + 1)
        if self is _WEEKDAY and (nth := re.fullmatch(r"(\w+)(#[1-5L]|L)", entry)):
            entry = nth[1]
        if not (parts := re.fullmatch(r"(?:\*|(\w+)(?:-(\w+))?)?(?:/(\d+))?", entry)):
            raise ValueError
        first = self._number(parts[1]) if parts[1] else self.least
        last = self._number(parts[2]) if parts[2] else first if parts[1] and not parts[3] else self.most
        if self is _WEEKDAY:
            # Sunday is 0 or 7, whichever makes a range rise.
            first, last = first % 7, last or 7
        step = int(parts[3] or 1)
        if first > last or not 1 <= step <= self.longest_step:
            raise ValueError
        return range(first, last + 1, step)

    def _number(self, word: str) -> int:
        number = self.least + self.names.index(word) if word in self.names else int(word)
        if not self.least <= number <= self.most:
            raise ValueError
        return number


_DAY = _Field("day of month", 1, 31, 31)
_MONTH = _Field("month", 1, 12, 12, tuple(re.findall("...", "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC")))
_WEEKDAY = _Field("day of week", 0, 7, 7, ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"))
_FIELDS = (_Field("minute", 0, 59, 60), _Field("hour", 0, 23, 24), _DAY, _MONTH, _WEEKDAY)


def check_cron(cron: str) -> None:
    """Raises `ValueError`. Only the cluster checks the time zone, because it has its own database of them."""
    try:
        _check(re.sub(r"^\s*(CRON_)?TZ=\S*", "", cron))
    except ValueError as error:
        raise ValueError(f"the cron {cron!r} {error}") from None


def _check(cron: str) -> None:
    if cron.strip().lower() in _MACROS:
        return
    texts = cron.upper().split()
    if len(texts) != len(_FIELDS):
        raise ValueError("needs 5 fields: minute, hour, day of month, month and day of week; or a macro such as @daily")
    texts[2::2] = ["*" if text == "?" else text for text in texts[2::2]]
    _, _, days, months, _ = (field.values(text) for field, text in zip(_FIELDS, texts, strict=True))
    # With a day of week, a day needs to match only one of the two fields.
    if texts[4].startswith("*") and all(min(days) > calendar.monthrange(2024, month)[1] for month in months):
        raise ValueError("never occurs: none of its months has such a day")
