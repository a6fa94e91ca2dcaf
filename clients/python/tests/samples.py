"""Classes that JSON alone cannot carry, and the ways in which a value travels."""

import dataclasses
import enum
import json
import threading
from dataclasses import InitVar, dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any, Generic, NamedTuple, TypeVar
from uuid import UUID, uuid4

import pydantic
from typing_extensions import TypedDict

import ftqueue
from ftqueue._tasks.events import new_event

T = TypeVar("T")
TYPED = "ftqueue-typed"
ID = UUID(int=7)


class Tone(enum.StrEnum):
    LOW = "low"


class Corner(enum.Enum):
    LOW = "low"
    TOP = (0, 1)
    NONE = None


class Point(NamedTuple):
    x: int
    tone: Tone


class Row(TypedDict):
    at: tuple[int, int]


@dataclass(frozen=True)
class Cat:
    n: int


@dataclass(frozen=True)
class Dog:
    n: int


@dataclass(frozen=True, slots=True)
class Puppy(Dog):
    toy: str = ""


@dataclass
class Box(Generic[T]):
    content: T


@dataclass
class Price:
    cents: int

    def __post_init__(self):
        self.cents *= 100
        self.text = f"{self.cents} cents"


@dataclass(slots=True)
class Stamped:
    log: list[str]
    by: InitVar[str] = "nobody"
    id: UUID = field(init=False, default_factory=uuid4)

    def __post_init__(self, by):
        self.log.append(by)


@dataclass
class Tags:
    names: str

    def __post_init__(self):
        self.names = set(self.names.split(","))


@dataclass(eq=False)
class Locked:
    n: int
    lock: Any = field(init=False, default_factory=threading.Lock, repr=False)


class Patch(pydantic.BaseModel):
    name: str | None = None
    age: int = 18


class AdminPatch(Patch):
    level: int = 0


class Ticket(pydantic.BaseModel):
    id: UUID = pydantic.Field(default_factory=uuid4)
    patches: list[Patch] = []


class Charge(pydantic.BaseModel, extra="allow"):
    cents: int = pydantic.Field(alias="Cents")
    file: Path = Path("a")
    url: pydantic.HttpUrl = pydantic.HttpUrl("https://example.com")
    data: bytes = b"a"
    _tone: Tone = Tone.LOW

    @pydantic.field_validator("cents")
    @classmethod
    def clamp(cls, cents):
        return max(cents, 0)


def picture(value):
    """All that must survive, in a form for `==`. It shares no code with the sender's own comparison."""
    if isinstance(value, pydantic.BaseModel):
        inner = picture([dict(value), value.model_fields_set, value.__pydantic_private__])
    elif dataclasses.is_dataclass(value):
        names = {each.name for each in dataclasses.fields(value)} | set(getattr(value, "__dict__", ()))
        inner = picture({name: getattr(value, name) for name in names - {"lock"}})
    elif isinstance(value, dict | set | frozenset):
        inner = sorted(map(picture, value.items() if isinstance(value, dict) else value), key=repr)
    elif isinstance(value, list | tuple):
        inner = [picture(each) for each in value]
    else:
        inner = value.isoformat() if isinstance(value, datetime) else repr(value)
    return type(value), inner


def task_for(hint, **options):
    def function(job, x): ...

    function.__annotations__ = {"x": hint, "return": hint}
    return ftqueue.App(**options).task(function, keep_result=60)


def received(task, item):
    return task._codec.decode(json.loads(item.body), item.headers)["x"]


def as_argument(task, value):
    return received(task, task.item(value))


def as_event(task, value):
    return received(task, new_event("topic", {"x": value}, {}))


def as_result(task, value):
    body, headers = task._return_codec.encode({"value": value})
    return task._return_codec.decode(json.loads(body), headers)["value"]


WAYS = [as_argument, as_event, as_result]
