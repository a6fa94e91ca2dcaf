"""Generated annotations and values: each arrives equal and of its class. Only those that `can_raise` names need not.

FTQ_FULL=1 runs ten times the seeds.
"""

import collections
import dataclasses
import itertools
import json
import os
import random
import types
from collections.abc import Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Literal, Union, get_args, get_origin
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
# Their constructors or validators change their own output.
CHANGING = set()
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
            code = rng.choice([{}, {}, {"__post_init__": lambda self: setattr(self, "n", self.n + 1)}])
            fields = [("a", a), ("n", int, 0)]
            base = dataclasses.make_dataclass(next(NAMES), fields, namespace=code, eq=rng.random() < 0.8)
            sub = dataclasses.make_dataclass(next(NAMES), [("b", b)], bases=(base,), kw_only=True)
        case _:
            code = rng.choice([{}, {}, {"more": pydantic.field_validator("n")(lambda n: n + 1)}])
            base = pydantic.create_model(next(NAMES), a=(a, ...), n=(int, 0), __validators__=code)
            sub = pydantic.create_model(next(NAMES), b=(b, ...), __base__=base)
    if code:
        CHANGING.update([base, sub])
    return base, lambda: rng.choice([base(a=make_a()), base(a=make_a(), n=1), sub(a=make_a(), b=make_b())])


def case(seed):
    rng = random.Random(seed)
    hint, make = generate(rng, rng.randint(1, 3))
    return hint, make()


def is_ambiguous(hint):
    """Whether Pydantic has to guess a class from JSON."""
    if get_origin(hint) in (types.UnionType, Union, Sequence):
        return True
    return any(map(is_ambiguous, get_args(hint)))


def can_raise(value, event, in_field=False, in_model=False):
    kind = type(value)
    if kind in CHANGING or (kind is s.Price and value.cents):
        return True
    if isinstance(value, pydantic.BaseModel):
        hints = {name: field.annotation for name, field in kind.model_fields.items()}
    elif dataclasses.is_dataclass(value):
        hints = {field.name: field.type for field in dataclasses.fields(value)}
    else:
        members = value.values() if kind is dict else value if kind in (list, tuple, set, frozenset) else ()
        # Pydantic does not read back an enum whose value is a tuple.
        is_unreadable = in_model and value is s.Corner.TOP
        return is_unreadable or any(can_raise(each, event, in_field, in_model) for each in members)
    if kind.__base__ not in (object, pydantic.BaseModel) and (in_model or (event and in_field)):
        return True
    in_model |= isinstance(value, pydantic.BaseModel)
    if in_model and kind.__module__ != "samples" and any(map(is_ambiguous, hints.values())):
        return True
    return any(can_raise(getattr(value, name), event, True, in_model) for name in hints)


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
def test_each_value_arrives_as_it_was_sent():
    counts = collections.Counter()
    for seed in range(SEEDS):
        hint, value = case(seed)
        task, sent = s.task_for(hint), s.picture(value)
        try:
            json.dumps(value)
        except TypeError:
            expected = dict.fromkeys(s.WAYS, sent)
        else:
            expected = {s.as_argument: sent, s.as_result: sent}
        for way, wanted in expected.items():
            try:
                try:
                    assert s.picture(way(task, value)) == wanted
                    counts["arrived"] += 1
                except TypeError:
                    # This is the sender's error. A receiver raises ValueError.
                    assert can_raise(value, way is s.as_event)
                    counts["raised"] += 1
                assert s.picture(value) == sent
            except Exception as error:
                error.add_note(f"seed {seed}, {way.__name__}: {value!r} for {hint}")
                raise
    assert counts["arrived"] > 3 * counts["raised"] > 0
