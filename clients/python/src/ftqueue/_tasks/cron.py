"""Reads a cron expression without a cluster. It refuses nothing that the cluster accepts."""

import calendar
import math
import re
import zoneinfo
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, tzinfo
from fractions import Fraction
from typing import NamedTuple

_MACROS = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
# The units of the program's durations, such as those of `--delay`, in seconds.
_UNITS = {
    name: Fraction(seconds)
    for names, seconds in {
        "ns nsec nanos": "1e-9",
        "us µs usec": "1e-6",
        "ms msec millis": "1e-3",
        "s sec secs second seconds": "1",
        "m min mins minute minutes": "60",
        "h hr hrs hour hours": "3600",
        "d day days": "86400",
        "w wk wks week weeks": "604800",
        "month months": "2630016",
        "y yr yrs year years": "31557600",
    }.items()
    for name in names.split()
}
_PART = r"([0-9]+(?:\.[0-9]+)?)([a-zA-Zµ]+)"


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
        if self is _WEEKDAY and first != last:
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


@dataclass(frozen=True)
class Timetable:
    """What a cron means. Two that the cluster stores alike are equal.

    Attributes:
        zone: As it was typed; `UTC` by default.
        every: The seconds of an interval. The other fields are then empty.
        days: Days of the month, and `L`.
        weekdays: Each day of the week from Sunday as 0, with the week that it must be in: empty, `1` to `5`, or `L`.
        needs_both: A day must match both of these fields. Otherwise one is enough.
    """

    zone: str = field(compare=False)
    every: int = 0
    minutes: frozenset[int] = frozenset()
    hours: frozenset[int] = frozenset()
    days: frozenset[int | str] = frozenset()
    months: frozenset[int] = frozenset()
    weekdays: frozenset[tuple[int, str]] = frozenset()
    needs_both: bool = True


def check_cron(cron: str, time_zone: str = "") -> Timetable:
    """Raises `ValueError`. Only the cluster checks the time zone, because it has its own database of them."""
    prefix = re.match(r"\s*(?:CRON_)?TZ=(\S*)", cron)
    rest, zone = (cron[prefix.end() :], prefix[1]) if prefix else (cron, time_zone)
    try:
        return _parse(rest.strip(), zone or "UTC")
    except ValueError as error:
        raise ValueError(f"the cron {cron!r} {error}") from None


def zone_named(name: str) -> tzinfo:
    """Ignores case, as the cluster does. Raises `LookupError` if this machine lacks the zone."""
    if name.upper() == "UTC":
        return UTC
    try:
        return zoneinfo.ZoneInfo(name)
    except zoneinfo.ZoneInfoNotFoundError:
        return zoneinfo.ZoneInfo(
            next((it for it in zoneinfo.available_timezones() if it.lower() == name.lower()), name)
        )


def lacks_summer_time(zone: str) -> bool:
    """Whether its name suggests a place, although its clocks never change."""
    return bool(re.fullmatch(r"EST|MST|GMT|(ETC/)?GMT[+-][1-9]\d?", zone.upper()))


def _parse(cron: str, zone: str) -> Timetable:
    if cron.lower().startswith("@every"):
        return Timetable(zone, every=_interval(cron[len("@every") :]))
    texts = _MACROS.get(cron.lower(), cron).upper().split()
    if len(texts) != len(_FIELDS):
        others = "a macro such as @daily; or an interval such as @every 10s"
        raise ValueError(f"needs 5 fields: minute, hour, day of month, month and day of week; {others}")
    texts[2::2] = ["*" if text == "?" else text for text in texts[2::2]]
    minutes, hours, days, months, _ = (frozenset(it.values(text)) for it, text in zip(_FIELDS, texts, strict=True))
    # With a day of week, a day needs to match only one of the two fields.
    if texts[4].startswith("*") and all(min(days) > calendar.monthrange(2024, month)[1] for month in months):
        raise ValueError("never occurs: none of its months has such a day")
    return Timetable(
        zone,
        minutes=minutes,
        hours=hours,
        days=frozenset(day for entry in texts[2].split(",") for day in _days(entry)),
        months=months,
        weekdays=frozenset((day % 7, _week(entry)) for entry in texts[4].split(",") for day in _WEEKDAY.values(entry)),
        needs_both=texts[2].startswith("*") or texts[4].startswith("*"),
    )


def _days(entry: str) -> Iterable[int | str]:
    return ["L"] if entry == "L" else _DAY.values(entry)


def _week(entry: str) -> str:
    return entry[-1] if "#" in entry or entry.endswith("L") else ""


def _unit(name: str) -> Fraction | float:
    # `M` could mean minutes or months.
    return math.inf if name == "M" else _UNITS.get(name.lower(), math.inf)


def _interval(text: str) -> int:
    text = "".join(text.split())
    parts = re.findall(_PART, text) if re.fullmatch(f"({_PART})+", text) else []
    lengths = [Fraction(count) * _unit(unit) for count, unit in parts]
    if not 1 <= (seconds := sum(lengths)) <= 366 * 86_400 or seconds % 1:
        raise ValueError("needs an interval of whole seconds, from 1 s to 366 days, as in @every 90s or @every 1d12h")
    return int(seconds)
