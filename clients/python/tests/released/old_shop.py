"""An application of 0.6.0 without `defaults`. Many of its values go against their annotations, as that allowed.

`record.py` has left its work half done in `r0`. Its kept keys and results end 366 days after that, on 2028-01-09.
"""

import enum
import operator
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from uuid import UUID

import ftqueue

YEAR = 366 * 86_400
ID = UUID(int=0xAB)
LEAP_DAY = "0 3 29 2 *"
# What has run in this process, and what each flow has ended with.
ran, ended = [], {}


class Size(enum.StrEnum):
    BIG = "big"


@dataclass
class Parcel:
    grams: int


def build(*, upgraded):
    """The upgrade steps are a name for the app, and `"TASK:…"` for a scoped key."""
    app = ftqueue.App(name="shop" if upgraded else None)
    app.queue("invoices", keep_keys=YEAR)

    def flow(before, after=lambda job, value: value):
        """`before` runs up to a wait for the signal `go`, and `after` gets its value."""

        def run(job):
            value = before(job)
            job.wait_for("go")
            ended[before.__name__] = after(job, value)

        app.task(run, name=before.__name__, key="flow:" + before.__name__)
        return before

    def step(job, hint, value):
        def function():
            ran.append(job.task)
            return value

        function.__annotations__["return"] = hint
        return job.step("step", function)

    @app.task
    def price(job, n: int) -> Decimal:
        ran.append(f"price {n}")
        return n + 0.5

    @app.task
    def pack(job, box: tuple[int, int], size: Size) -> int:
        return box[0] * box[1]

    @app.task
    def remind(job, when: datetime):
        ran.append("remind")

    @app.task(key="{filters}")
    def search(job, filters: dict):
        ran.append("search")

    @flow
    def number_for_a_time(job):
        return step(job, datetime, 1_700_000_000) + 1

    @flow
    def text_for_a_uuid(job):
        return step(job, UUID, str(ID)).upper()

    @flow
    def dict_for_a_dataclass(job):
        return step(job, Parcel, {"grams": 5})["grams"]

    @flow
    def list_for_a_set(job):
        return step(job, set[int], [2, 1, 2])[0]

    @flow
    def typed_values(job):
        return step(job, tuple[UUID, Parcel], (ID, Parcel(5)))

    def tuple_for_a_later_child(job):
        return step(job, tuple[int, int], (2, 3))

    flow(tuple_for_a_later_child, lambda job, box: job.join(job.spawn("pack", [pack.child(box, Size.BIG)]))[0])

    def step_after_the_upgrade(job):
        job.step("first", int)

    flow(step_after_the_upgrade, lambda job, _: step(job, datetime, 7))

    @flow
    def floats_for_decimals(job):
        return sum(job.join(job.spawn("prices", [price.child(n) for n in (1, 2)]))) * 0.5

    @flow
    def folded_floats(job):
        def add(total, part) -> Decimal:
            return total + part

        return job.fold("prices", [price.child(n) for n in (3, 4)], 0, add)

    @flow
    def children_that_a_send_refuses(job):
        job.spawn("unfit", [remind.child(1_700_000_000)])
        job.spawn("unsound key", [search.child({"a": 1})])
        job.spawn("template", [search.using(key="search-{filters}").child({})])
        return len(job.join())

    @flow
    def skipped_child(job):
        twins = [pack.using(key="same").child((1, 1), Size.BIG)] * 2
        return job.join(job.spawn("twins", twins), allow_failures=True).failed

    @app.task(key="flow:unfit_argument")
    def unfit_argument(job, day: date, id: UUID):
        job.wait_for("go")
        ended["unfit_argument"] = day, id

    @app.task(queue="later")
    def slow(job, n: int) -> int:
        return n

    @app.task
    def batch(job, results, size: Size):
        ended["batch"] = sum(results), size

    @app.task
    def half_folded(job):
        ended["half_folded"] = job.fold("sum", [slow.child(n) for n in range(4)], 0, operator.add, window=2)

    @app.task(queue="later", name="plain")
    def plain(job, id: UUID, size: Size, counts: dict[int, int]):
        ended["plain"] = id, size, counts

    @app.task(queue="later", key="ship-{n}")
    def ship(job, n: int, day: date):
        ended["ship"] = day

    @app.task(queue="invoices", key="invoice:{n}" if upgraded else ftqueue.Scoped("{n}"), keep_result=YEAR)
    def invoice(job, n: int) -> datetime:
        ran.append("invoice")
        return 1_700_000_000

    @app.task(queue="invoices", key="receipt-{n}", keep_result=YEAR)
    def receipt(job, n: int) -> tuple[int, Size]:
        ran.append("receipt")
        return n, Size.BIG

    app.task(lambda job: None, name="report", cron=LEAP_DAY, key="report")
    return app


def build_named(schedule):
    app = ftqueue.App(name="books", queue="books")
    app.task(lambda job: None, name=schedule, cron=LEAP_DAY)
    return app


def begin():
    app = build(upgraded=False)
    tasks = app.tasks
    app.declare()
    for task in tasks.values():
        if task.function.__name__ == "run":
            task.send()
    tasks["unfit_argument"].send("tomorrow", str(ID))
    tasks["batch"].after([tasks["slow"].child(n) for n in (1, 2)]).send(Size.BIG)
    tasks["half_folded"].send()
    tasks["plain"].send(str(ID), Size.BIG, {7: 2})
    tasks["ship"].send(1, "tomorrow")
    tasks["invoice"].send(1)
    tasks["receipt"].send(1)
    app.run(until_empty=True, queues=["default", "invoices"], raise_errors=True)
    tasks["invoice"].using(delay=YEAR).send(2)

    named = build_named("monthly")
    named.queue("books", max_leased=3)
    named.run(until_empty=True)
