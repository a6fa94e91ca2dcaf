"""How the jobs of a declared schedule get their time."""

import dataclasses
import functools
import zoneinfo
from datetime import tzinfo

from .._logger import log
from ..values import Item
from .arguments import ZONE


def in_its_zone(item: Item) -> Item:
    """The job with its due time in its schedule's zone. In UTC, Berlin's run of 1 February would say January."""
    if ZONE in item.headers and item.due_time and (zone := _known_zone(item.headers[ZONE])):
        return dataclasses.replace(item, due_time=item.due_time.astimezone(zone))
    return item


@functools.lru_cache(100)
def _known_zone(name: str) -> tzinfo | None:
    try:
        return _zone_named(name)
    except (LookupError, ValueError, OSError):
        log.error("due times stay in UTC, because this machine lacks the time zone %r: install tzdata", name)
        return None


def _zone_named(name: str) -> tzinfo:
    """Ignores case, as the cluster does."""
    try:
        return zoneinfo.ZoneInfo(name)
    except zoneinfo.ZoneInfoNotFoundError:
        same = (it for it in zoneinfo.available_timezones() if it.lower() == name.lower())
        return zoneinfo.ZoneInfo(next(same, name))
