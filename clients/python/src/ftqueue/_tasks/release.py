"""Rolling deploys and rollbacks: each queue has the declarations of the newest release that has a running worker.

A release is what a worker declares, and the queues that it works on. It claims both kinds of queue. Releases are ranked
by when the cluster first saw them. All workers apply this rule to the same notes, so they need no lock, and any mistake
in a race is corrected by the next round.
"""

import asyncio
import contextlib
import functools
import itertools
import logging
import random
from collections.abc import Iterable
from datetime import datetime, timedelta

from .._plain import queues, topics
from .._plain.session import Session
from .._plain.steps import Steps, run_async
from ..errors import Denied, Error, Full, InvalidRequest, NotFound
from . import events, neighbours, undo
from .declared import Declared, names_of
from .missing import Missing
from .orphans import Orphans
from .register import Note, Register, key_of, new_note

log = logging.getLogger("ftqueue")
# Seconds between two rounds of a worker.
ROUND = 10.0
# After this silence a worker counts as gone.
SILENCE = timedelta(seconds=60)
# Further workers share notes, so that a round costs the same with any number of workers.
_WORKER_NOTES = 64
_REMEMBERED = 100
# Begins the id of a release. A stored id without a dash names no language.
_LANGUAGE = "py-"
_TWICE = (
    "queue %r also has the %s %r, from another release. If that task has moved to %r, its jobs are sent twice: "
    "keep the old queue in the app, with app.queue"
)

_Notes = dict[str, list[Note]]
_Held = dict[str, set[str]]


class Release:
    """One worker's part in this. `works_on` are its queues. `of_tasks` are those in which its code can run a task."""

    def __init__(
        self, session: Session, declared: Declared, works_on: Iterable[str], missing: Missing, of_tasks: Iterable[str]
    ) -> None:
        self._session = session
        self._missing = missing
        self._declared = declared
        self._register = Register(session, declared.app)
        self._orphans = Orphans(session, declared.app, declared.tasks)
        self._works_on, self._of_tasks = list(works_on), set(of_tasks)
        self._claims = sorted({*self._works_on, *declared.queue_names()})
        self._id = _LANGUAGE + declared.digest(self._claims)
        self._code = declared.digest(())
        self._worker = ""
        # The cluster's time at the last round.
        self._last: datetime | None = None
        # Queues to store in the next round, whatever their notes say.
        self._pending = set(self._claims)
        # The notes of the last round.
        self._seen: set[int] = set()
        # The notes that were undone. They can stay for another round, which the log must not repeat.
        self._undone: set[int] = set()
        # The queues that workers with other declarations serve.
        self._shared: set[str] = set()
        self._is_alone = False
        # Why the last round has failed, if it has.
        self._reason = ""

    @property
    def has_failed(self) -> bool:
        """Whether the last round could not use the register."""
        return bool(self._reason)

    def begin(self) -> Steps[None]:
        """The first round. If the cluster takes no notes, it only stores the declarations."""
        try:
            yield from self._apply((yield from self._announce()))
        except Error as error:
            if not isinstance(error, Denied | Full) and error.reason != "CLOCKS_DIFFER":
                raise
            self._is_alone, self._reason = not error.temporary, error.reason
            yield from self._missing.declare(self._declared.all(self._session))
            message = "a deploy can leave old schedules and settings behind: cannot use the queue %r: %s"
            level = logging.WARNING if self._declared.queue_names() else logging.INFO
            log.log(level, message, self._register.queue, error)

    async def keep(self) -> None:
        """Does further rounds until it is cancelled. It finishes writing its notes, unless it is cancelled again."""
        while not self._is_alone:
            await asyncio.sleep(ROUND)
            announcing = asyncio.create_task(run_async(self._announce()))
            try:
                await run_async(self._apply(await asyncio.shield(announcing)))
                if self._reason:
                    log.info("schedules and settings are kept up to date again")
                self._reason = ""
            except asyncio.CancelledError:
                # A note that arrived after `leave` would count as a running worker.
                with contextlib.suppress(Error):
                    await announcing
                raise
            except Error as error:
                if error.reason != self._reason:
                    log.warning("cannot keep schedules and settings up to date: %s; trying again", error)
                self._reason = error.reason
            # Right after a round, which has shown which queues a newer release has taken over.
            await run_async(self._missing.renew())

    def leave(self, session: Session) -> Steps[None]:
        """Lets an older release take over without waiting for this worker's silence."""
        if self._worker and not self._is_alone:
            yield from queues.remove_items(session, self._register.queue, key=key_of("worker", self._worker))

    def _announce(self) -> Steps[_Notes]:
        if not self._worker:
            taken: set[str] = set()
            with contextlib.suppress(NotFound):
                taken = {note.key for note in (yield from self._register.read())["worker"]}
            yield from self._register.check_right_to_remove()
            names = [f"{self._id}/{number}" for number in range(_WORKER_NOTES)]
            self._worker = random.choice([name for name in names if key_of("worker", name) not in taken] or names)
        release = new_note("release", self._id, {"release": self._id, "queues": self._claims, "code": self._code})
        worker = new_note("worker", self._worker, {"release": self._id, "queues": self._works_on}, replace=True)
        yield from self._register.write([release, worker])
        return (yield from self._register.read())

    def _apply(self, notes: _Notes) -> Steps[None]:
        workers = yield from self._living(notes["worker"])
        running = {self._id, *(note.fields["release"] for note in workers)}
        claims = {note.fields["release"]: note.fields["queues"] for note in notes["release"]}
        # Later releases overwrite earlier ones.
        newest = {queue: release for release in claims if release in running for queue in claims[release]}
        same = {it.fields["release"] for it in notes["release"] if it.fields.get("code") == self._code}
        self._shared = _served((it for it in workers if it.fields["release"] not in same), claims)
        for queue in (it for it in newest if newest[it] == self._id):
            yield from self._settle(queue, notes)
        stored: dict[str, list[Note]] = {queue: [] for queue in self._claims}
        for note in notes["stored"]:
            stored.setdefault(note.fields["queue"], []).append(note)
        held = self._held(claims, workers, stored)

        due = []
        for queue, of_queue in stored.items():
            releases = {note.fields["release"] for note in of_queue}
            if queue not in newest:
                is_due = all(self._is_kin(release, claims.get(release, ())) for release in releases)
            else:
                is_due = newest[queue] == self._id and (queue in self._pending or releases != {self._id})
            if newest.get(queue) != self._id:
                self._missing.forget(queue)
            # A note that stays only for a held subscription must not repeat the takeover.
            others = [it for it in of_queue if it.fields["release"] != self._id]
            is_done = others and all(it.id in self._undone and held[queue] & _patterns([it]) for it in others)
            if is_due and (queue in self._pending or not is_done):
                self._pending.add(queue)
                due.append(queue)
            elif queue in self._pending:
                log.info("queue %r keeps the settings and schedules of a newer release that runs", queue)
                self._pending.discard(queue)
        # A task can have moved to a queue that another release has yet to store.
        last = {note.fields["queue"]: note.fields["release"] for note in notes["stored"]}
        is_early = any(newest.get(queue) not in (self._id, last.get(queue)) for queue in self._claims)
        alike = self._alike(notes["release"], running)
        yield from self._take_over(due, stored, notes["setting"], alike, held, is_early)

        self._seen = {note.id for note in notes["stored"] + notes["setting"]}
        self._undone &= self._seen
        needed = running | {note.fields["release"] for note in notes["stored"]}
        unneeded = [note for note in notes["release"] if note.fields["release"] not in needed]
        yield from self._register.remove(unneeded[:-_REMEMBERED])

    def _settle(self, queue: str, notes: _Notes) -> Steps[None]:
        if queue not in self._shared:
            yield from self._orphans.settle(queue, notes["deleted"], self._declared.schedules(queue))

    def _held(self, claims: dict[str, list[str]], workers: list[Note], stored: _Notes) -> _Held:
        """For each queue without workers, the subscriptions that newer releases have added to this code's.

        Where workers are split by queue, such a release may only be restarting. So they stay until the queues of this
        code's tasks have workers again.
        """
        served = _served(workers, claims).union(self._works_on)
        held: _Held = {queue: set() for queue in stored}
        if self._of_tasks <= served:
            return held
        newer = set(itertools.dropwhile(lambda release: release != self._id, claims)) - {self._id}
        theirs = [note for notes in stored.values() for note in notes if note.fields["release"] in newer]
        # A subscriber that has moved returns at once.
        moved = {
            pattern
            for queue in self._claims
            for pattern in self._declared.patterns(queue)
            for it in theirs
            if queue not in claims[it.fields["release"]]
            or (it.fields["queue"] == queue and pattern not in _patterns([it]))
        }
        for note in theirs:
            if (queue := note.fields["queue"]) not in served:
                held[queue] |= _patterns([note]).difference(moved, self._declared.patterns(queue))
        return held

    def _alike(self, releases: list[Note], running: set[str]) -> set[str]:
        """Adds the releases that declare the same as another running one. Only one of them has a note of each queue."""
        codes = {it.fields["release"]: it.fields.get("code") for it in releases}
        in_use = [codes.get(release) for release in running - {self._id}]
        return running | {release for release, code in codes.items() if code and code in in_use}

    def _is_kin(self, release: str, claims: Iterable[str]) -> bool:
        """A release in another language, or with no queue of this one, may be another program with the same name."""
        return ("-" not in release or release.startswith(_LANGUAGE)) and not set(self._claims).isdisjoint(claims)

    def _living(self, workers: list[Note]) -> Steps[list[Note]]:
        now = max((note.time for note in workers), default=None)
        # Counted from this worker's last round, so that an outage of the cluster makes no worker look silent.
        since, self._last = self._last or now, now
        silent = [note for note in workers if since and note.time < since - SILENCE]
        yield from self._register.remove(silent)
        return [note for note in workers if note not in silent]

    def _take_over(
        self, due: list[str], stored: _Notes, earlier: list[Note], running: set[str], held: _Held, is_early: bool
    ) -> Steps[None]:
        """Makes the queues as this release declares them, which can be not at all.

        A task can have moved between two. Its events would be lost if the old one unsubscribed first, and are doubled
        until it has. So the queues that change are stored last, and undone first. If it `is_early`, none is undone.
        """

        def before(queue: str, field: str) -> set[str]:
            return {
                name for it in stored[queue] if it.fields["release"] != self._id for name in it.fields.get(field, ())
            }

        def changes(queue: str) -> bool:
            names = before(queue, "schedules") | before(queue, "patterns")
            return names != {*self._declared.schedules(queue), *self._declared.patterns(queue)}

        # A subscriber can have moved to one of these.
        gained = [it for queue in due for it in self._declared.patterns(queue) if it not in before(queue, "patterns")]
        due = sorted(due, key=changes)
        staying = [note for queue in stored.keys() - {*due, *self._claims} for note in stored[queue]]
        for queue in due:
            # The newer release's note stays, so only a note of this one shows it that its queue was undone.
            if queue in self._claims or held[queue]:
                yield from self._store(queue, earlier, staying)
        for queue in () if is_early else reversed(due):
            successors = [*self._declared.patterns(queue), *gained]
            spared = self._missing.patterns() | held[queue] | self._renamed(queue, stored[queue], running, successors)
            undone = yield from self._undo(queue, stored[queue], earlier, spared)
            self._undone.update(note.id for note in undone)
            # A subscription stays while it is held, its successor is refused, or its old name is in use. So does its note.
            over = [it for it in undone if spared.isdisjoint(it.fields.get("patterns", ()))]
            # A worker of another release may be storing at this moment. So its notes stay for one more round.
            yield from self._register.remove(it for it in over if len(running) == 1 or it.id in self._seen)
            self._pending.discard(queue)
            if undone and changes(queue):
                # That can have made room.
                yield from self._missing.retry()

    def _store(self, queue: str, earlier: list[Note], staying: list[Note]) -> Steps[None]:
        """Stores what this release declares for the queue. `staying` are the notes of queues that it leaves alone."""
        names = {"schedules": list(self._declared.schedules(queue)), "patterns": self._declared.patterns(queue)}
        noted = {note.fields["setting"] for note in earlier if note.fields["queue"] == queue}
        unnoted = names_of(self._declared.settings.get(queue, {})) - noted
        # The notes come first, so that whatever is stored can be undone after a crash.
        fields = {"queue": queue, "release": self._id, **names}
        yield from self._register.write([new_note("stored", f"{self._id}/{queue}", fields, replace=True)])
        remember = functools.partial(undo.remember, self._session, self._register, queue, unnoted)
        yield from self._missing.declare(self._declared.of_queue(self._session, queue, remember))
        for note in staying:
            for kind, field in (("schedule", "schedules"), ("subscription", "patterns")):
                for name in set(names[field]).intersection(note.fields.get(field, ())):
                    log.warning(_TWICE, note.fields["queue"], kind, name, queue)

    def _undo(self, queue: str, stored: list[Note], earlier: list[Note], spared: set[str]) -> Steps[list[Note]]:
        """Removes what only other releases have declared for the queue. Returns the notes that it has undone."""
        session, schedules = self._session, list(self._declared.schedules(queue))
        patterns = {*self._declared.patterns(queue), *spared}
        settings = names_of(self._declared.settings.get(queue, {}))
        noted = {note.fields["setting"]: note for note in earlier if note.fields["queue"] == queue}
        others = [note for note in stored if note.fields["release"] != self._id]
        fresh = [note.fields for note in others if note.id not in self._undone]
        app = self._declared.app
        # The release that returns to an unused queue needs its keys, and freed keys never come back.
        staying = settings if queue in self._claims else undo.KEEP_KEYS
        outdated = [note for name, note in noted.items() if name not in staying]
        try:
            removed = {name for note in others for name in note.fields["schedules"]}.difference(schedules)
            if removed:
                yield from self._orphans.note(queue, removed, schedules)
            for name in removed:
                yield from queues.delete_schedule(session, queue, name)
                if any(name in it["schedules"] for it in fresh):
                    log.info("deleted schedule %r of queue %r: app %r no longer has it", name, queue, app)
            if removed:
                yield from self._settle(queue, (yield from self._register.read()))
                yield from self._missing.store(*self._declared.keyed_schedules(session, queue))
            lost = _patterns(others) - patterns
            for other in (yield from neighbours.of_other_apps(session, app)) if lost else ():
                if other.queue == queue and other.pattern in lost:
                    lost.remove(other.pattern)
                    log.warning("queue %r stays subscribed to %r for the app %r", queue, other.pattern, other.app)
            # The events stay: an app without a name can handle them, and it leaves no notes.
            for pattern in lost:
                if (yield from topics.unsubscribe(session, queue, pattern)):
                    log.info("unsubscribed queue %r from %r: app %r no longer handles it", queue, pattern, app)
            for note in outdated:
                yield from undo.restore(session, note)
        except (Denied, InvalidRequest) as error:
            log.warning("queue %r can keep old schedules and settings: %s", queue, error)
        return others + outdated

    def _renamed(self, queue: str, stored: list[Note], running: set[str], successors: list[str]) -> set[str]:
        """The patterns of running releases in whose place the queue gains another. Those releases can still publish there."""
        own = set(self._declared.patterns(queue))
        before = _patterns(it for it in stored if it.fields["release"] in running and own - _patterns([it]))
        return {lost for lost in before if not any(events.matches(it, lost) for it in successors)}


def _served(workers: Iterable[Note], claims: dict[str, list[str]]) -> set[str]:
    # A stored note can lack its queues.
    return {queue for it in workers for queue in it.fields.get("queues") or claims.get(it.fields["release"], ())}


def _patterns(notes: Iterable[Note]) -> set[str]:
    return {pattern for note in notes for pattern in note.fields.get("patterns", ())}
