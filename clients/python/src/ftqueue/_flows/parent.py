"""A run's children: how they are sent, and how their results come back."""

import bisect
import dataclasses
import functools
import re
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from typing import Any, cast

from .._logger import log
from .._plain import pb
from .._plain.steps import Steps
from .._tasks.arguments import ReturnCodec
from .._tasks.hooks import Send, around_send
from .._tasks.job import FlowError, Job, Reject
from .._tasks.task import Task
from ..errors import Denied
from ..values import Children, ChildResult, NewItem, ResultPage
from .checkpoint import Entry, Mismatch, keep, title, unpack
from .inputs import Child, Input, counted
from .labels import Labels
from .protocols import NewChild, Spawnable, Spawned
from .values import LABEL, Ending, Joined, SpawnOptions, to_object
from .waiter import Waiter

_WINDOW = 10_000
# No result has a higher number. A page after it has only the counts of the children, and needs no further permission.
_PAST_ALL = 1 << 62
_LABELS = re.compile(r"([0-9]{1,19})(\+?)")


class ChildrenFailed(FlowError, Reject):
    """The fault is not in the parent's code, so the log has no traceback, and its task is not slowed down."""


class Parent(Waiter):
    def __init__(self, task: Task[Any], job: Job) -> None:
        super().__init__(task, job)
        # The labels that the next join covers, and the names of their spawns.
        self._labels = Labels()
        self._spawns: list[str] = []
        self._next_label = 0
        # From which label on the children have each task. It is None if the app lacks it.
        self._tasks: list[tuple[int, Task[Any] | None]] = []
        # The last join before the first of those spawns, and then the joins that the run has passed over.
        self._joins: list[Entry] = [{"through": 0, "bad": 0}]
        self._needs_results = False

    def send(self, name: str, job: NewChild[Any]) -> Steps[None]:
        yield from self._recover("send", name)
        with self._calling("send", name) as entry:
            if "value" not in entry:
                children = self._prepare([self._child(job)], None)
                entry["value"] = None
                yield from self._save_step(entry, children=children, detached=True)

    def spawn(self, name: str, task: Spawnable | None, inputs: Any, options: SpawnOptions) -> Steps[None]:
        yield from self._recover("spawn", name)
        with self._calling("spawn", name) as entry:
            yield from self._send(entry, self._input_of(task, entry, inputs, options), options)

    def spawn_children(self, name: str, children: list[Child], options: SpawnOptions) -> Steps[None]:
        """`spawn` for jobs of any tasks."""
        with self._calling("spawn", name) as entry:
            self._tasks += enumerate((self._task._app.tasks.get(it.task) for it in children), self._next_label)
            yield from self._send(entry, self._input(entry, children, lambda child: child, options), options)

    def join(self, allow_failures: bool, spawns: Sequence[Spawned[Any]] = (), *, is_read: bool = True) -> Steps[Joined]:
        """Without `is_read` it is the join at the function's end. No call follows that, so it needs no entry."""
        yield from self._recover("join", "")
        with self._calling("join", "", anywhere=not is_read) as entry:
            if spawns and [getattr(it, "name", None) for it in spawns] != self._spawns:
                raise FlowError(f"this join covers the spawns {self._spawns}: give it all of them in order, or none")
            yield from self._reconsider(entry)
            is_new, labels = "failed" not in entry, self._labels
            if is_new and self.saver.children.live:
                yield from self._wait(Ending(wait=0))
            through, got, lost = self._joins[0]["through"], 0, 0
            judged = sum(it["failed"] for it in self._joins[1:])
            found: dict[int, Any] = {}
            of_siblings: list[Any] = []
            # The worker may lack the permission for results that the function does not get.
            lists = is_read and bool(labels)
            while is_new or (lists and through < entry["through"]):
                page = yield from self._results(through if lists else _PAST_ALL)
                results = [each for each in page.results if is_new or each.number <= entry["through"]]
                lost += _lost(results)
                for label, value, siblings in self._read(results, labels):
                    got += 1 - siblings
                    if label is None:
                        of_siblings.append(value)
                    else:
                        found[label] = value
                through = page.results[-1].number if page.results else through
                if not page.more:
                    break
            if not lists:
                got = len(labels)
            if is_new:
                # Without a list, the count of finished children is a bound for the numbers of their results.
                entry["through"] = through if lists or not labels else max(through, page.children.done)
                gaps = sum(self._promises_result(label) for label in labels if is_read and label not in found)
                if is_read and any(self._promises_result(first) for first, _ in self._tasks if first in labels):
                    missing_siblings = len(found) - got
                    gaps += max(missing_siblings - self._newly_skipped(page.children.skipped), 0)
                unjudged, needed = max(len(labels) - got - judged, 0), max(gaps - judged, 0)
                join = pb.Join(missing=unjudged, needed=needed, lost=lost, allow_failures=allow_failures)
                yield from self._judge(entry, page.children, through if lists else _PAST_ALL, join)
                if is_read or self._log.has(entry):
                    yield from self._save(entry)
            if len(labels) - got > entry["failed"] + judged:
                raise FlowError("results that an earlier run has joined are lost: see `ftqueue check-bodies`")
            self._needs_results |= bool(labels)
            skipped = self._newly_skipped(entry.get("skipped", 0))
            failed = sum(map(_failures, [*self._joins[1:], entry]))
            self._joined(entry)
            missing = [at for at, label in enumerate(labels) if label not in found]
            return Joined([*map(found.get, labels), *of_siblings], failed=failed, missing=missing, skipped=skipped)

    def fold(
        self,
        name: str,
        task: Spawnable | None,
        inputs: Any,
        initial: Any,
        function: Callable[[Any, Any], Any],
        allow_failures: bool,
        options: SpawnOptions,
    ) -> Steps[Any]:
        yield from self._recover("fold", name)
        with self._calling("fold", name) as entry:
            if self._spawns or not options.get("results", True):
                raise FlowError(f"{title(entry)} needs results, and a join of all earlier spawns")
            codec = ReturnCodec(function)
            if "through" not in entry:
                keep(entry, codec, initial)
                entry.update(through=self._previous["through"], got=0)
                if self._needs_results:
                    log.warning("%r keeps all results of %s, because it follows a join", self._job, title(entry))
            first, source = self._next_label, self._input_of(task, entry, inputs, options)
            yield from self._reconsider(entry)
            last = None if "failed" in entry else (yield from self._absorb(entry, codec, function))
            sent = entry["sent"]
            yield from self._send(entry, source, options)
            if entry["sent"] > sent:
                yield from self._wait(Ending(wait=0))
            if last:
                missing = max(sent - entry["got"], 0)
                needed = missing if missing and self._promises_result(first) else 0
                join = pb.Join(missing=missing, needed=needed, lost=entry.get("lost", 0), allow_failures=allow_failures)
                join.has_siblings = options.get("siblings", False)
                yield from self._judge(entry, last.children, entry["through"], join)
                yield from self._save(entry)
            self._joined(entry)
            return self._value(codec, entry)

    def finish(self) -> Steps[None]:
        """The function has returned."""
        self._check_verdict()
        if self._current:
            raise FlowError(f"the function returned during {title(self._current)}: an await is missing")
        if self._failed and self._failed["call"] != "step":
            raise self._went_on(self._failed)
        # The log of a dead letter can be another task's.
        if self._log.has_begun or not self._job.item.source:
            with self._judging():
                self._log.check_return(bool(self._begun and self._begun.state == "signalled"))
        if self._spawns:
            yield from self.join(allow_failures=False, is_read=False)
        self._step_error = None
        if self.saver.children.total:
            yield from self._hand_over()

    @property
    def _previous(self) -> Entry:
        return self._joins[-1]

    def _pass_over(self, entry: Entry) -> None:
        if entry["call"] in ("spawn", "fold") and entry.get("results", True):
            self._next_label += entry["sent"]
        if entry["call"] in ("join", "fold"):
            self._joins = [*self._joins, entry] if self._spawns else [entry]
            # A rollback would read them again.
            self._needs_results |= entry["call"] == "join"

    def _input_of(self, task: Spawnable | None, entry: Entry, given: Any, options: SpawnOptions) -> Input:
        """For children of one task. That tells how to read their results, also in a run that reads no input."""
        tasks = self._task._app.tasks

        def make(element: Any) -> Child:
            child = NewChild(task, (), element) if task else element
            if not isinstance(child, NewChild):
                raise FlowError(f"expected what task.child(…) returns, not a {type(element).__name__}")
            if not seen:
                seen.append(child._task)
            if child._task.name != seen[0].name:
                raise FlowError(f"one spawn cannot start both {seen[0].name} and {child._task.name}: make two")
            return self._child(child)

        seen = [task] if task else []
        source = self._input(entry, given, make, options)
        if not seen and entry["sent"] and entry.get("task") not in tasks:
            # Only the input can name a task of another app, or that of an entry of 0.6.0.
            next(map(make, given if isinstance(given, Iterable) else given(0)), None)
        known = cast(Task[Any], seen[0]) if seen else tasks.get(entry.get("task", ""))
        if known and known._app is self._task._app:
            entry["task"] = known.name
        self._tasks.append((self._next_label, known))
        return source

    def _child(self, new: NewChild[Any]) -> Child:
        try:
            return Child.of(new, self._log.is_checked)
        except (TypeError, ValueError) as error:
            raise FlowError(str(error)) from None

    def _input(self, entry: Entry, given: Any, make: Callable[[Any], Child], options: SpawnOptions) -> Input:
        if unknown := options.keys() - SpawnOptions.__annotations__.keys():
            raise FlowError(f"{title(entry)} has no option {min(unknown)!r}")
        window, results = options.get("window", _WINDOW), options.get("results", True)
        if not isinstance(window, int) or window < 1:
            raise FlowError(f"the window of {title(entry)} must be at least 1, not {window!r}")
        if entry.setdefault("results", results) != results:
            raise Mismatch(f"the code changed: an earlier run called {title(entry)} with results={not results}")
        return Input(entry, given, make, window)

    def _send(self, entry: Entry, source: Input, options: SpawnOptions) -> Steps[None]:
        window, first = options.get("window", _WINDOW), self._next_label
        # Children that end meanwhile make no more room, so that each run is short.
        most = entry["sent"] + window - self.saver.children.live
        while not entry["ended"]:
            if source.next and entry["sent"] >= most:
                yield from self._wait(Ending(wait=window // 2))
            label = first + entry["sent"] if entry["results"] else None
            before, taken = entry.copy(), source.take(most - entry["sent"])
            fields: Entry = {"children": self._prepare(taken, label), "allow_siblings": options.get("siblings", False)}
            fewer = functools.partial(self._fewer, entry, before, taken, fields)
            yield from self._save(entry, fewer=fewer, **fields)
        self._labels.add(first, count := entry["sent"] if entry["results"] else 0)
        self._next_label += count
        self._spawns.append(entry["name"])

    def _fewer(self, entry: Entry, before: Entry, taken: list[Child], fields: Entry, count: int) -> Entry:
        """The fields of a save with only the first of these children."""
        if count < len(taken):
            entry.update(counted(before, taken[:count]))
        children = {queue: items[:count] for queue, items in fields["children"].items()}
        return fields | self._log.write(can_archive=False) | {"children": children}

    def _prepare(self, children: list[Child], label: int | None) -> dict[str, list[NewItem]]:
        """Adds labels, and the headers of hooks."""
        if not children:
            return {}
        items = [child.item for child in children]
        if label is not None:
            items = [
                dataclasses.replace(it, headers={**it.headers, LABEL: str(n)}) for n, it in enumerate(items, label)
            ]
        queue, task, *_ = children[0]
        send = Send(task=task, queue=queue, items=items, follow_up=True, endpoints=self._job.endpoints)
        with around_send(self._task._app._hooks, send) as whole:
            return {queue: whole}

    def _absorb(self, entry: Entry, codec: ReturnCodec, function: Callable[[Any, Any], Any]) -> Steps[ResultPage]:
        """Folds the results that have arrived. Returns the last page."""
        labels = range(self._next_label, self._next_label + entry["sent"])
        while True:
            page = yield from self._results(entry["through"])
            if page.results:
                total = self._value(codec, entry)
                with self._without_follow_ups(entry):
                    for _, value, siblings in self._read(page.results, labels):
                        total = function(total, value)
                        entry["got"] += 1 - siblings
                keep(entry, codec, total)
                if lost := _lost(page.results):
                    entry["lost"] = entry.get("lost", 0) + lost
                entry["through"] = page.results[-1].number
                yield from self._save(entry, drop_results_through=0 if self._needs_results else entry["through"])
            if not page.more:
                return page

    def _results(self, after: int) -> Steps[ResultPage]:
        """Without the permission for a child's queue, the job waits until the worker has it."""

        page: ResultPage | Denied = yield from self._judged(self.saver.results(after))
        if isinstance(page, Denied):
            self._await_other_code(page.message)
        self.saver.children = page.children
        return page

    def _read(self, results: Iterable[ChildResult], labels: Container[int]) -> Iterator[tuple[int | None, Any, int]]:
        """For each result of these children: its label or None for a sibling, its value, and its count of siblings."""
        for result in results:
            fields = to_object(result.body)
            match, siblings = _LABELS.fullmatch(str(fields.get("child"))), fields.get("siblings", 0)
            if not match or (label := int(match[1])) not in labels or type(siblings) is not int or siblings < 0:
                continue
            task = self._task._app.tasks.get(str(fields.get("task"))) if match[2] else self._task_at(label)
            # Another program writes no notes, so its JSON always follows the annotation.
            is_checked = self._log.is_checked or not task or task.external
            codec = task._return_codec if task else None
            # The child can belong to another program, whose new field no deploy of this one would bring.
            value = unpack(codec, fields, f"child {match[0]}", is_checked=is_checked, drops_unknown=True)
            yield None if match[2] else label, value, siblings

    def _task_at(self, label: int) -> Task[Any] | None:
        return self._tasks[bisect.bisect_right(self._tasks, label, key=lambda it: it[0]) - 1][1]

    def _promises_result(self, label: int) -> bool:
        """A batch can have a task that this app lacks. Nothing says that its result can be None."""
        return not (task := self._task_at(label)) or not task._return_codec.admits_none

    def _reconsider(self, entry: Entry) -> Steps[None]:
        """Forgets a verdict if failed children were retried since."""
        counts = self.saver.children
        is_outdated = _failures(entry) and (counts.live or counts.failed < entry["bad"])
        if is_outdated and self._log.reopen():
            for name in ("failed", "excused", "bad", "skipped"):
                entry.pop(name, None)
            # Otherwise a child that dies again, beside one that succeeds, could bring the old verdict back.
            yield from self._save(entry)

    def _judge(self, entry: Entry, counts: Children, after: int, join: pb.Join) -> Steps[None]:
        """The cluster judges. This run has read the results through the number `after`, and then got these counts."""
        join.bad_before = self._previous["bad"]
        join.skipped_before = counts.skipped - self._newly_skipped(counts.skipped)
        verdict: pb.Verdict | None = pb.Verdict()
        if counts.live or counts.failed or join.missing:
            verdict = yield from self._judged(self.saver.verdict(after, join))
        if verdict is None:
            yield from self._wait(Ending(wait=0))
        elif verdict.error:
            raise ChildrenFailed(verdict.error)
        else:
            entry.update(bad=verdict.bad, skipped=verdict.skipped, failed=verdict.failed)
            if verdict.excused:
                entry["excused"] = verdict.excused

    def _newly_skipped(self, skipped: int) -> int:
        before = self._previous["skipped"] if "skipped" in self._previous else min(skipped, self._previous["bad"])
        return max(skipped - int(before), 0)

    def _joined(self, entry: Entry) -> None:
        self._joins, self._spawns, self._labels = [entry], [], Labels()
        self._tasks.clear()


def _failures(entry: Entry) -> int:
    """The saved `failed` includes all children without a result, because any further gap is a lost result."""
    return int(entry.get("failed", 0) - entry.get("excused", 0))


def _lost(results: Iterable[ChildResult]) -> int:
    """How many have no body, because it is damaged at all replicas. That must not pass for a plain ack."""
    return sum(not result.body for result in results)
