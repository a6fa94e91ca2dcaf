"""Fires schedules for the time that a test has let pass."""

import calendar
import contextlib
import itertools
import math
import time
from collections.abc import Iterator
from datetime import date, datetime, timedelta

from .._plain import pb
from .._tasks.cron import Timetable, check_cron, zone_named
from .._tasks.schedules import MARK
from ..errors import Full
from . import checks
from .pushes import Pushes
from .store import Store, scope_of

# A test that skips a month must not drown in the jobs of a schedule for each minute.
_MOST_FIRINGS = 100


class Calendar:
    def __init__(self, store: Store, pushes: Pushes) -> None:
        self._store, self._pushes = store, pushes
        # The time at which the fake's clock showed 0.
        self._origin = time.time()
        # Each advance of the clock, and by schedule how many of them it has had.
        self._spans: list[tuple[float, float]] = []
        self._had: dict[tuple[str, str], int] = {}

    def set(self, schedule: pb.Schedule) -> None:
        checks.schedule(schedule)
        schedules = self._store.queue(schedule.queue).schedules
        if not (before := schedules.get(schedule.name)):
            # In production the workers have declared long ago, but a test moves the clock first and runs them afterwards.
            self._had[schedule.queue, schedule.name] = 0 if MARK in schedule.item.headers else len(self._spans)
        else:
            schedule.skipped = before.skipped
        schedules[schedule.name] = schedule

    def passed(self, start: float, end: float) -> None:
        self._spans.append((self._origin + start, self._origin + end))
        self.fire()

    def fire(self) -> None:
        due: list[tuple[float, pb.Schedule]] = []
        for queue in self._store.queues.values():
            for schedule in queue.schedules.values():
                place, table = (schedule.queue, schedule.name), check_cron(schedule.cron, schedule.time_zone)
                for span in self._spans[self._had[place] :]:
                    due += [(at, schedule) for at in itertools.islice(times(table, *span), _MOST_FIRINGS)]
                self._had[place] = len(self._spans)
        for at, schedule in sorted(due, key=lambda each: each[0]):
            self._push(schedule, at)

    def _push(self, schedule: pb.Schedule, at: float) -> None:
        store, last_id = self._store, self._store.queues[schedule.queue].last_id
        key, scope = schedule.item.key, scope_of(schedule.item)
        live = [it for it in store.with_key(schedule.queue, key, scope) if it.status != "dead"] if key else []
        if not live:
            store.queues[schedule.queue].free(key, scope)
        if not any(it.has_begun_flow for it in live):
            with contextlib.suppress(Full):
                self._pushes.push([pb.Batch(queue=schedule.queue, items=[schedule.item])])
        if store.queues[schedule.queue].last_id == last_id:
            schedule.skipped += 1
        else:
            store.entries[-1].item.due_time.FromSeconds(int(at))


def times(table: Timetable, after: float, until: float) -> Iterator[float]:
    """Those within a span, the latest first."""
    if table.every:
        yield from range(int(until // table.every) * table.every, math.floor(after), -table.every)
        return
    zone = zone_named(table.zone)
    day, first = (datetime.fromtimestamp(it, zone).date() for it in (until, after))
    # When clocks go back, only a cron for all hours fires in both passes.
    clock = list(itertools.product(table.hours, table.minutes, (0, 1) if len(table.hours) == 24 else (0,)))
    while day >= first:
        if _has(table, day):
            local = (datetime(day.year, day.month, day.day, h, m, tzinfo=zone, fold=fold) for h, m, fold in clock)
            yield from sorted((at for at in {it.timestamp() for it in local} if after < at <= until), reverse=True)
        day -= timedelta(days=1)


def _has(table: Timetable, day: date) -> bool:
    left = calendar.monthrange(day.year, day.month)[1] - day.day
    by_number = day.day in table.days or ("L" in table.days and not left)
    weeks = ("", str((day.day + 6) // 7), "L" if left < 7 else "")
    by_weekday = any((day.isoweekday() % 7, week) in table.weekdays for week in weeks)
    return day.month in table.months and (by_number and by_weekday if table.needs_both else by_number or by_weekday)
