"""Arguments on their way through JSON, without a cluster."""

import dataclasses
import enum
import functools
import json
import subprocess
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Annotated, Any, Literal, NewType
from uuid import UUID

import pydantic
import pytest

from ftqueue._tasks.arguments import TYPED, Codec

ID = UUID(int=7)
NOON = datetime(2030, 1, 2, 12, 0, 0, 5, tzinfo=UTC)
OrderId = NewType("OrderId", UUID)


class Color(enum.Enum):
    RED = "red"


class Size(enum.IntEnum):
    LARGE = 3


@dataclasses.dataclass(frozen=True)
class Line:
    price: Decimal
    place: tuple[int, int] = (0, 0)


@dataclasses.dataclass(frozen=True)
class Discount(Line):
    code: str = ""


@dataclasses.dataclass
class Refund:
    price: Decimal
    place: tuple[int, int] = (0, 0)


@dataclasses.dataclass
class Tree:
    id: "UUID"
    children: list["Tree"]
    size: int = dataclasses.field(init=False, default=1)


class Order(pydantic.BaseModel, strict=True):
    id: UUID = pydantic.Field(alias="orderId")
    at: datetime
    count: pydantic.PositiveInt = 1


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


ORDER = Order(orderId=ID, at=NOON, count=1)


def codec(hint):
    def task(job, x): ...

    task.__annotations__["x"] = hint
    return Codec(task)


def arrives(hint, value):
    body, headers = codec(hint).encode({"x": value})
    return codec(hint).decode(json.loads(body), headers)["x"]


@pytest.mark.parametrize(
    ("hint", "value", "plain"),
    [
        (UUID, ID, str(ID)),
        (OrderId, ID, str(ID)),
        (Annotated[UUID, {"any": "note"}], ID, str(ID)),
        ("list[UUID | None]", [ID, None], [str(ID), None]),
        (Decimal, Decimal("0.10"), "0.10"),
        (datetime, NOON, "2030-01-02T12:00:00.000005+00:00"),
        (datetime, None, None),
        (datetime | date, date(2030, 1, 2), "2030-01-02"),
        (date | datetime, NOON, "2030-01-02T12:00:00.000005+00:00"),
        (time, time(1, 2), "01:02:00"),
        (timedelta, timedelta(days=1, microseconds=1), 86400.000001),
        (Color, Color.RED, "red"),
        (set[int], {8, 1}, [1, 8]),
        (Sequence[Color], [Color.RED], ["red"]),
        (tuple[Size, Color], (Size.LARGE, Color.RED), [3, "red"]),
        (tuple[Color, ...], (Color.RED, Color.RED), ["red", "red"]),
        (dict[UUID, Decimal], {ID: Decimal(1)}, {str(ID): "1"}),
        (Mapping[int, Color], {1: Color.RED}, {"1": "red"}),
        (dict[Size, Color], {Size.LARGE: Color.RED}, {"3": "red"}),
        (Line | None, Line(Decimal(2), (1, 2)), {"price": "2", "place": [1, 2]}),
        (Line | Discount, Discount(Decimal(2)), {"price": "2", "place": [0, 0], "code": ""}),
        (Tree, Tree(ID, [Tree(ID, [])]), {"id": str(ID), "children": [{"id": str(ID), "children": []}]}),
        (list[Order] | None, [ORDER], [{"orderId": str(ID), "at": "2030-01-02T12:00:00.000005Z", "count": 1}]),
        (UUID | Literal["all"], "all", "all"),
        (UUID | Literal["all"], ID, str(ID)),
        (UUID | str, str(ID), str(ID)),
        (Decimal | float, 1, 1),
        (Line, Discount(Decimal(1)), {"price": "1", "place": [0, 0], "code": ""}),
        (Line | Refund, Refund(Decimal(1)), {"price": "1", "place": [0, 0]}),
        (UUID | str, ID, str(ID)),
    ],
)
def test_a_value_arrives_as_it_was_sent(hint, value, plain):
    assert json.loads(codec(hint).encode({"x": value})[0]) == {"x": plain}
    assert (arrives(hint, value), type(arrives(hint, value))) == (value, type(value))


@pytest.mark.parametrize("hint", [Any, "Unknown", "a note", [1]])
def test_json_without_a_usable_annotation_keeps_its_bytes(hint):
    body, headers = codec(hint).encode({"x": {1: ("ä\udc80", 1.5, None)}})
    assert body == '{"x":{"1":["ä\\udc80",1.5,null]}}'.encode()
    assert codec(hint).decode(json.loads(body), headers) == json.loads(body)


@pytest.mark.parametrize("header", ["x", '"x"', "{}", "[" * 4000], ids=lambda header: header[:3])
def test_a_malformed_header_is_named(header):
    with pytest.raises(ValueError, match=TYPED):
        codec(UUID).decode({"x": str(ID)}, {TYPED: header})


@pytest.mark.parametrize(
    ("hint", "value", "message"),
    [
        (Any, ID, "UUID is not JSON"),
        (str, NOON, "datetime fits no type"),
        (float, float("nan"), "Out of range"),
        (list[UUID], [ID, "seven"], "argument 'x'"),
        (UUID | None, NOON, "fits no type"),
        (date, NOON, "argument 'x'"),
        (tuple[UUID, UUID], (ID,), "expected 2 values"),
        (Line, Refund(Decimal(1)), "Refund fits no type"),
        (Line, {"price": Decimal(1)}, "dict fits no type"),
        (list[int], {1}, "set fits no type"),
        (Login, Login(password="secret"), "would change"),
    ],
)
def test_what_would_not_arrive_is_not_sent(hint, value, message):
    with pytest.raises(TypeError, match=message):
        codec(hint).encode({"x": value})


@pytest.mark.parametrize(
    ("hint", "plain"),
    [
        (UUID, 7),
        (UUID | None, "seven"),
        (Decimal, "much"),
        (Decimal, True),
        (timedelta, 1e300),
        (Color, "blue"),
        (list[UUID], {}),
        (set[Any], [[]]),
        (Line, {}),
        (Line, {"price": 1, "unknown": 2}),
        (Order, {"orderId": str(ID), "at": NOON.isoformat(), "count": 0}),
        (Tree, functools.reduce(lambda tree, _: {"id": str(ID), "children": [tree]}, range(2000), None)),
    ],
)
def test_a_body_that_does_not_fit_names_the_argument(hint, plain):
    with pytest.raises(ValueError, match="argument 'x'"):
        codec(hint).decode({"x": plain}, {TYPED: '["x"]'})


def test_each_annotation_counts_by_itself_also_behind_wrappers():
    def task(job: "Unknown", id: "UUID", note: "Unknown", **prices: Decimal): ...  # noqa: F821

    for function in (task, functools.cache(task), functools.partial(task)):
        plain = {"id": str(ID), "note": "1", "tea": "1", "milk": "1"}
        decoded = Codec(function).decode(plain, {TYPED: '["id", "note", "tea", "absent", []]'})
        assert decoded == {"id": ID, "note": "1", "tea": Decimal(1), "milk": Decimal(1)}


def test_pydantic_is_not_imported():
    program = "import sys, ftqueue._tasks.arguments; sys.exit('pydantic' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)
