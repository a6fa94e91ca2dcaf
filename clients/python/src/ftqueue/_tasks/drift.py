"""`--declare --check`: how the cluster differs from what an app declares. It only reads."""

import contextlib
import math
import shlex
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from .._plain import convert, queues, topics
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, NotFound
from ..values import NewItem, Queue, QueueSettings, Schedule
from . import neighbours
from .cron import check_cron
from .declared import Declared, names_of
from .host import TaskFacts
from .register import Note, Register
from .renames import Renames
from .rules import rules_of
from .schedules import MARK, NewSchedule
from .undo import RATES, rate_value, values_of


class Difference(NamedTuple):
    """`is_drift` says whether it needs mending, by `--declare` unless the text says how."""

    queue: str
    text: str
    is_drift: bool = True

    def __str__(self) -> str:
        return f"{'drift' if self.is_drift else 'note'}: queue {self.queue!r}: {self.text}"


def differences(
    session: Session, declared: Declared, tasks: Mapping[str, TaskFacts], all_queues: list[str], served: list[str]
) -> Steps[list[Difference]]:
    found: list[Difference] = []
    noted: list[Note] = []
    with contextlib.suppress(Denied, NotFound):
        noted = (yield from Register(session, declared.app).read())["stored"] if declared.app else []
    for name in all_queues:
        if not (queue := (yield from _queue(session, name))):
            found += [Difference(name, "it does not exist")] if name in declared.queue_names() else []
            continue
        found += _of_settings(queue, declared.settings.get(name, {}))
        if (target := declared.implied_dead_queue(name)) and not (yield from _queue(session, target)):
            found.append(Difference(name, f"its dead-letter queue {target!r} does not exist"))
        found += yield from _of_schedules(session, name, declared)
        earlier = {it for note in noted if note.fields["queue"] == name for it in note.fields.get("patterns", ())}
        found += yield from _of_subscriptions(session, name, declared.subscriptions(name), earlier)
    found += [Difference(*each) for each in (yield from Renames(session, declared, tasks, served).find())]
    found += [Difference(*each) for each in (yield from neighbours.shared(session, declared, served))]
    for name, pattern, is_idle in (yield from neighbours.left_behind(session, declared, all_queues)):
        cure = f"if its task has moved, run `ftqueue unsubscribe {shlex.join([name, pattern])}`, or this queue fills up"
        found.append(Difference(name, f"subscription {pattern!r}: only another release has it; {cure}", is_idle))
    for rule in rules_of(session, tasks, served):
        for name, changes in (yield from rule.changes()).items():
            found += [Difference(name, f"{rule.field} of the task {task!r} differs") for task in sorted(changes)]
    return found


def _queue(session: Session, name: str) -> Steps[Queue | None]:
    try:
        return (yield from queues.get_queue(session, name))
    except NotFound:
        return None


def _of_settings(queue: Queue, settings: QueueSettings) -> Iterator[Difference]:
    plain, in_force = values_of(queue), values_of(queue, in_force=True)
    given: dict[str, Any] = {**settings, "rate": settings.get("rate") or (settings.get("max_per_hour", 0), 3_600)}
    for name in sorted(names_of(settings)):
        wanted = given[name]
        if name in RATES:
            wanted = rate_value(wanted)
        elif isinstance(plain[name], float):
            # The cluster rounds times up.
            wanted = math.ceil(convert.seconds(wanted))
        if plain[name] != wanted:
            yield Difference(queue.name, _versus(name, plain[name], wanted))
    for name in queue.overrides.settings if queue.overrides else ():
        text = f"{name} is overridden with {_shown(in_force.get(name))}, and returns to {_shown(plain.get(name))}"
        yield Difference(queue.name, text, is_drift=False)


def _of_schedules(session: Session, queue: str, declared: Declared) -> Steps[list[Difference]]:
    stored = {each.name: each for each in (yield from queues.list_schedules(session, queue))}
    found = []
    for name, wanted in declared.schedules(queue).items():
        item, _ = yield from wanted.item_to_store(session, declared.tasks)
        texts = _changes(stored.pop(name), wanted, item) if name in stored else ["it is missing in the cluster"]
        found += [Difference(queue, f"schedule {name!r}: {text}") for text in texts]
    for name, other in stored.items():
        is_pruned = MARK in other.item.headers
        why = "the code no longer has it" if is_pruned else "it was set by hand"
        found.append(Difference(queue, f"schedule {name!r}: {why}", is_pruned))
    return found


def _changes(stored: Schedule, wanted: NewSchedule, item: NewItem) -> list[str]:
    there, here = check_cron(stored.cron, stored.time_zone), check_cron(wanted.cron, wanted.time_zone)
    texts = [] if there == here else [_versus("cron", stored.cron, wanted.cron)]
    texts += [] if there.zone.lower() == here.zone.lower() else [_versus("time_zone", there.zone, here.zone)]
    old, new = convert.new_item(stored.item), convert.new_item(item)
    fields = [it.name for it in new.DESCRIPTOR.fields if getattr(old, it.name) != getattr(new, it.name)]
    return texts + ([f"its job differs in {', '.join(fields)}"] if fields else [])


def _of_subscriptions(
    session: Session, queue: str, wanted: dict[str, bool], earlier: set[str]
) -> Steps[list[Difference]]:
    """`earlier` are the patterns that the app's workers have stored."""
    stored = {each.pattern: each.lossy for each in (yield from topics.list_subscriptions(session, queue))}
    found = []
    for pattern in {**wanted, **stored}:
        if pattern not in wanted and pattern in earlier:
            # `--declare` leaves it. So as drift, it would keep that worker's deploy from passing the check.
            text = f"subscription {pattern!r}: a worker of this code will unsubscribe it"
            found.append(Difference(queue, text, is_drift=False))
        elif pattern not in wanted:
            found.append(Difference(queue, f"subscription {pattern!r}: the code does not have it", is_drift=False))
        elif pattern not in stored:
            found.append(Difference(queue, f"subscription {pattern!r}: it is missing in the cluster"))
        elif stored[pattern] != wanted[pattern]:
            text = _versus("lossy", stored[pattern], wanted[pattern])
            found.append(Difference(queue, f"subscription {pattern!r}: {text}"))
    return found


def _versus(name: str, stored: object, wanted: object) -> str:
    return f"{name} is {_shown(stored)} in the cluster, and {_shown(wanted)} in the code"


def _shown(value: object) -> str:
    match value:
        case [0, *_]:
            return "off"
        case [count, period, *burst]:
            return f"{count} in {period:.0f} s" + "".join(f" with a burst of {it}" for it in burst)
        case float():
            return f"{value:.0f}"
    return repr(value)
