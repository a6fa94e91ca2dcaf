"""What JSON alone would change: it arrives as it was sent, or the send raises."""

import collections
import dataclasses
import functools
import json
import sys
import threading
from datetime import date, timedelta
from decimal import Decimal
from typing import Annotated, Any, Literal
from uuid import UUID

import pydantic
import pytest
import samples as s
from samples import ID, TYPED, WAYS, Cat, Dog, Tone, as_argument, as_event, as_result, picture, received, task_for

from ftqueue import NewItem


def model(hint, default=..., **config):
    return pydantic.create_model("Model", it=(hint, default), __config__=config)


def changed(value, **attributes):
    for name, each in attributes.items():
        setattr(value, name, each)
    return value


Doubled = Annotated[int, pydantic.AfterValidator(lambda n: n * 2)]


@pydantic.dataclasses.dataclass
class Validated:
    n: Doubled


class Frozen(s.Patch, frozen=True):
    pass


class Cached(s.Price):
    @functools.cached_property
    def lock(self):
        return threading.Lock()


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    "value",
    [
        model(Cat | s.Patch)(it=s.Patch()),
        model(s.Patch | s.AdminPatch)(it=s.AdminPatch(level=3)),
        model(set[Frozen])(it={Frozen(), Frozen(age=1), Frozen(name="a")}),
        model(collections.deque[s.Patch])(it=[s.Patch()]),
        pydantic.RootModel[list[s.Patch]]([s.Patch()]),
        Validated(0),
        s.Patch(name=None),
        s.Ticket(patches=[s.Patch(), s.Patch(age=18)]),
        s.Charge(Cents=-5, more=[1]),
        s.Price(0),
        changed(Cached(0), lock=threading.Lock()),
        s.Box({(1, 2): ID, None: 1}),
    ],
    ids=lambda value: type(value).__name__,
)
def test_an_object_arrives_as_it_was_sent(way, value):
    sent = picture(value)
    assert picture(way(task_for(type(value)), value)) == sent == picture(value)


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    "value",
    [
        Decimal("NaN"),
        Decimal("sNaN"),
        s.Locked(1),
        model(float, ser_json_inf_nan="strings")(it=float("nan")),
        model(str, pydantic.Field("", exclude=True))(),
    ],
    ids=repr,
)
def test_what_is_hard_to_compare_is_still_sent(way, value):
    assert picture(way(task_for(type(value)), value)) == picture(value)


@dataclasses.dataclass(eq=False)
class Node:
    children: list["Node"]
    parent: Any = dataclasses.field(init=False, default=None)

    def __post_init__(self):
        for child in self.children:
            child.parent = self


@pytest.mark.parametrize("way", WAYS)
def test_a_constructor_can_link_children_to_their_parent(way):
    sent = Node([Node([])])
    got = way(task_for(Node), sent)
    assert (got.children[0].parent, sent.children[0].parent) == (got, sent)


@pytest.mark.parametrize("way", WAYS)
def test_a_generic_dataclass_follows_its_parameter(way):
    assert way(task_for(s.Box[Cat | Dog]), s.Box(Dog(1))) == s.Box(Dog(1))


def test_sets_match_members_that_are_not_equal_to_themselves():
    value = {Decimal("NaN"), s.Locked(1), s.Locked(2)}
    assert picture(as_argument(task_for(set[Decimal | s.Locked]), value)) == picture(value)


def test_a_subclass_of_a_built_in_class_arrives_as_that_class_unless_it_is_annotated():
    value = s.Box(collections.OrderedDict(a=Tone.LOW))
    assert picture(as_argument(task_for(s.Box), value)) == picture(s.Box({"a": "low"}))
    assert picture(as_argument(task_for(s.Box[collections.OrderedDict[str, Tone]]), value)) == picture(value)


def test_a_default_that_can_differ_in_the_worker_travels():
    today = [1]
    kind = model(int, pydantic.Field(default_factory=lambda: today[0]))
    item = task_for(kind).item(kind())
    today[0] = 2
    got = received(task_for(kind), item)
    assert (got.it, got.model_fields_set) == (1, set())


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    ("value", "message"),
    [
        (model(str, pydantic.Field("", exclude=True))(it="secret"), "Model.it would change.*exclude"),
        (model(Any)(it=s.Patch()), "Model.it .*a Patch would arrive as a dict"),
        (model(Cat | Dog)(it=Dog(1)), "Model.it .*a Dog would arrive as a Cat.*discriminator"),
        (model(s.Patch)(it=s.AdminPatch(level=3)), "Model.it .*AdminPatch would arrive as a Patch"),
        (model(Any)(it={1: (ID,)}), "Model.it would change"),
        (model(int, pydantic.Field(0, serialization_alias="other"))(it=1), "Model.it would change"),
        (model(s.Price)(it=s.Price(5)), "Price.cents would change"),
        (pydantic.RootModel[Doubled](1), "root would change"),
        (Validated(1), "Validated.n would change"),
        (s.Charge(Cents=5, more=(1,)), "Charge.more would change"),
        (s.Price(5), "Price.cents would change.*convert the value before"),
        (s.Stamped([], by="ada"), "Stamped.log would change"),
        (s.Tags("a,b"), "Tags.names: a set fits no type"),
        (s.Box(threading.Lock()), "Box.content: a lock cannot be written"),
        (s.Box({1: "a", "1": "b"}), "two keys"),
        (timedelta(days=10**6, microseconds=1), "microseconds"),
    ],
)
def test_what_cannot_arrive_is_not_sent(way, value, message):
    with pytest.raises(TypeError, match=message):
        way(task_for(type(value)), value)


AGAINST_JSON = [
    (Tone, Tone.LOW),
    (Literal[Tone.LOW], Tone.LOW),
    (dict[int, int] | None, {1: 2}),
    (tuple[int, int] | None, (1, 2)),
    (list[s.Point], [s.Point(1, Tone.LOW)]),
    (s.Row, {"at": (1, 2)}),
]


@pytest.mark.parametrize(("hint", "value"), AGAINST_JSON)
def test_json_follows_the_annotation_with_and_without_a_note(hint, value):
    for item in (task_for(hint).item(value), NewItem(json.dumps({"x": value}))):
        assert picture(received(task_for(hint), item)) == picture(value)


@pytest.mark.parametrize("way", [as_argument, as_result])
@pytest.mark.parametrize(("hint", "value"), [(UUID, str(ID)), (int, "7"), (set[UUID], [ID]), (Cat, Cat("7"))])
def test_a_send_must_fit_its_annotation(way, hint, value):
    with pytest.raises(TypeError, match="fits no type"):
        way(task_for(hint), value)


def test_a_handler_needs_none_of_the_publishers_classes():
    value = {"id": ID, "patch": s.Patch(), "price": s.Price(0), 1: {2}}
    plain = {"id": str(ID), "patch": {"name": None, "age": 18}, "price": {"cents": 0}, "1": [2]}
    for hint in (Any, dict, dict[str, Any]):
        assert picture(as_event(task_for(hint), value)) == picture(plain)
    assert as_event(task_for(list[Cat]), (Dog(1),)) == [Cat(1)]
    assert as_event(task_for(str), ID) == str(ID)
    assert picture(as_event(task_for(s.AdminPatch), s.Patch(age=1))) == picture(s.AdminPatch(age=1))


def test_an_event_without_room_for_its_notes_is_still_published(caplog):
    value = ["a" * 1_020_000, *[date(2030, 1, 2), 1] * 1800]
    assert s.new_event("topic", {"x": value}, {}).headers == {TYPED: '["x"]'}
    assert "no room" in caplog.text


def test_a_handler_can_have_a_dataclass_for_a_model():
    kind = dataclasses.make_dataclass("Own", [("it", s.Patch)])
    assert picture(as_event(task_for(kind), model(s.Patch)(it=s.Patch()))) == picture(kind(s.Patch()))


@pytest.mark.parametrize(
    "note",
    [
        {"is": "object", "class": "this:Wolf"},
        {"is": "object", "class": "samples:Cat"},
        {"is": "object", "class": "samples:Dog", "unset": [], "fields": []},
        {"is": "object", "class": 1},
        {"class": "samples:Dog"},
        [1],
    ],
)
def test_a_note_gets_nothing_that_the_annotation_does_not_allow(note):
    item = NewItem('{"x":{"n":1}}', headers={TYPED: json.dumps({"names": ["x"], "notes": {"x": note}})})
    with pytest.raises(ValueError, match="argument 'x'"):
        received(task_for(Dog), item)
    assert "this" not in sys.modules
