"""Values whose text makes no sound key or group."""

import re
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest

import ftqueue

NEW_YEAR = datetime(2027, 1, 1, tzinfo=UTC)
BERLIN = NEW_YEAR.astimezone(ZoneInfo("Europe/Berlin"))


@dataclass
class Mail:
    template: str
    to: str = field(repr=False)


@dataclass
class Traced:
    id: int
    trace: str = field(compare=False)


@dataclass(repr=False)
class Bare:
    id: int


@dataclass
class Order:
    id: int
    more: Any = None


@dataclass
class Address:
    text: str = field(repr=False)

    def __str__(self):
        return self.text


class Login(pydantic.BaseModel):
    site: str
    user: str = pydantic.Field(repr=False)


class Page(pydantic.BaseModel):
    number: int


def task_for(value, **options):
    def run(job, x): ...

    run.__annotations__["x"] = list[Mail] if isinstance(value, list) else type(value)
    return ftqueue.App(name="shop").task(run, **options)


UNSOUND = [
    ({"ada", "bob"}, "order"),
    ({"a": 1, "b": 2}, "order"),
    (Order(1, {"a": 1}), "order"),
    (BERLIN, "time zone"),
    # Otherwise the first refusal would come with summer time.
    (datetime(2027, 1, 1, tzinfo=ZoneInfo("Europe/London")), "time zone"),
    (Mail("welcome", "ada"), "Mail.to"),
    ([Mail("welcome", "ada")], "Mail.to"),
    (Traced(1, "a"), "Traced.trace"),
    (Login(site="a", user="ada"), "Login.user"),
    (Bare(1), "address"),
]


@pytest.mark.parametrize("option", ["key", "group"])
@pytest.mark.parametrize(("value", "why"), UNSOUND)
def test_an_unsound_value_is_refused(option, value, why):
    task = task_for(value, **{option: "a-{x}"})
    with pytest.raises(
        TypeError, match=rf"cannot send run: its {option} has {{x}}.*{re.escape(why)}.*using\({option}="
    ):
        task.item(value)
    assert getattr(task.using(**{option: "own"}).item(value), option) == "own"


@pytest.mark.parametrize(
    ("template", "value"),
    [
        *[("{x}", it) for it in (7, "None", UUID(int=1), date(2027, 1, 1), NEW_YEAR, Order(1), Page(number=1))],
        ("{x}", Address("ada")),
        ("{x.to}", Mail("welcome", "ada")),
        ("{x[a]}", {"a": 1}),
        ("{x:%F}", BERLIN),
        ("{x!s}", BERLIN),
        ("{x!s}", None),
    ],
)
def test_a_sound_or_chosen_text_passes_in_silence(template, value, caplog):
    assert task_for(value, key=template).item(value).key == template.format(x=value)
    assert not caplog.messages


def test_none_is_refused_only_where_it_cannot_be_meant(caplog):
    with pytest.raises(TypeError, match="its key has {x}, which is None"):
        task_for(None, key="{x}").item(None)
    app = ftqueue.App(name="shop")
    hook = app.task(lambda job, id=None: None, name="hook", key="{id}")
    report = app.task(lambda job, region, day: None, name="report", key="{region}-{day}", group="{region}")
    for _ in range(2):
        assert (hook.item().key, hook.item(None).key) == ("None", "None")
        assert (report.item(None, None).key, report.item(None, 1).group) == ("None-None", "None")
    told = ["key of the task hook has {id}", "report has {region}", "report has {day}", "group of the task report"]
    assert all(part in message for part, message in zip(told, caplog.messages, strict=True))
