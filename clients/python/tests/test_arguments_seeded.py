"""Generated annotations and values: each value arrives equal and of its class. FTQ_FULL=1 runs ten times the seeds."""

import dataclasses
import itertools
import json
import os
import random
from collections.abc import Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Literal
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest
import samples as s

SEEDS = 3000 if os.environ.get("FTQ_FULL") else 300
# Many of these share their JSON, so that unions are ambiguous.
KEYS = {
    int: [0, 1, 2**70],
    str: ["", "low", "1", "2030-01-02", str(s.ID)],
    UUID: [s.ID],
    date: [date(2030, 1, 2)],
    s.Tone: list(s.Tone),
}
HASHABLE = KEYS | {
    bool: [True, False],
    float: [1.0, -0.5],
    type(None): [None],
    Literal["low"]: ["low"],
    Decimal: [Decimal(1), Decimal("0.10")],
    datetime: [datetime(2030, 10, 27, 2, 30, fold=fold, tzinfo=ZoneInfo("Europe/Berlin")) for fold in (0, 1)],
    time: [time(1, 2)],
    timedelta: [timedelta(seconds=1), timedelta(microseconds=-1)],
    s.Corner: list(s.Corner),
    s.Point: [s.Point(1, s.Tone.LOW)],
    s.Cat: [s.Cat(1)],
    s.Dog: [s.Dog(1), s.Puppy(1, "ball")],
}
LEAVES = HASHABLE | {
    s.Price: [s.Price(0), s.Price(5)],
    s.Patch: [s.Patch(), s.Patch(name=None), s.AdminPatch(level=1)],
    s.Ticket: [s.Ticket(patches=[s.Patch(age=18)])],
    s.Charge: [s.Charge(Cents=5)],
}
NAMES = (f"Class{number}" for number in itertools.count())


def leaf(rng, table):
    hint = rng.choice(list(table))
    return hint, lambda: rng.choice(table[hint])


def generate(rng, depth):
    """An annotation, and a function that makes values for it."""
    if not depth or rng.random() < 0.15:
        return leaf(rng, LEAVES)
    (a, make_a), (b, make_b) = generate(rng, depth - 1), generate(rng, depth - 1)
    (key, make_key), (member, make_member) = leaf(rng, KEYS), leaf(rng, HASHABLE)

    def some(make):
        return [make() for _ in range(rng.randrange(3))]

    match rng.randrange(10):
        case 0 | 1 | 2:
            return a | b, lambda: rng.choice([make_a, make_b])()
        case 3:
            hint, kind = rng.choice([(list[a], list), (tuple[a, ...], tuple), (Sequence[a], tuple)])
            return hint, lambda: kind(some(make_a))
        case 4:
            return tuple[a, b], lambda: (make_a(), make_b())
        case 5:
            kind = rng.choice([set, frozenset])
            return kind[member], lambda: kind(some(make_member))
        case 6:
            return rng.choice([dict, Mapping])[key, a], lambda: {each: make_a() for each in some(make_key)}
        case 7 | 8:
            code = rng.choice([{}, {"__post_init__": lambda self: setattr(self, "n", self.n + 1)}])
            fields = [("a", a), ("n", int, 0)]
            base = dataclasses.make_dataclass(next(NAMES), fields, namespace=code, eq=rng.random() < 0.8)
            sub = dataclasses.make_dataclass(next(NAMES), [("b", b)], bases=(base,), kw_only=True)
        case _:
            code = rng.choice([{}, {"more": pydantic.field_validator("n")(lambda n: n + 1)}])
            base = pydantic.create_model(next(NAMES), a=(a, ...), n=(int, 0), __validators__=code)
            sub = pydantic.create_model(next(NAMES), b=(b, ...), __base__=base)
    return base, lambda: rng.choice([base(a=make_a()), base(a=make_a(), n=1), sub(a=make_a(), b=make_b())])


def case(seed):
    rng = random.Random(seed)
    hint, make = generate(rng, rng.randint(1, 3))
    return hint, make()


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
@pytest.mark.parametrize("options", [{}, {"strict": True}], ids=["default", "strict"])
def test_each_value_arrives_as_it_was_sent(options):
    for seed in range(SEEDS):
        hint, value = case(seed)
        task, sent = s.task_for(hint, **options), s.picture(value)
        try:
            plain = s.picture(json.loads(json.dumps(value)))
        except TypeError:
            expected = dict.fromkeys(s.WAYS, sent)
        else:
            expected = {s.as_argument: sent, s.as_result: sent} if options else dict.fromkeys(s.WAYS, plain)
        for way, wanted in expected.items():
            try:
                assert s.picture(way(task, value)) == wanted
                assert s.picture(value) == sent
            except Exception as error:
                error.add_note(f"seed {seed}, {way.__name__}: {value!r} for {hint}")
                raise
