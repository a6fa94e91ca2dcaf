"""A note carries no values, turns off no validator, and multiplies no work."""

import dataclasses
import json
import threading
import time
from typing import Any, ClassVar

import pydantic
import pytest
import samples as s
from samples import TYPED, WAYS, as_argument, as_event, as_result, received, task_for

from ftqueue import NewItem


class Card(pydantic.BaseModel):
    number: str

    @pydantic.field_serializer("number")
    def mask(self, number):
        return "*" + number[-2:]


class PublicUser(pydantic.BaseModel):
    name: str


class DbUser(PublicUser):
    pw: str


class Order(pydantic.BaseModel):
    LIMIT: ClassVar[int] = 10
    a: int = pydantic.Field(gt=0)
    n: int = 1
    _client: Any = "default"


class Tree(pydantic.BaseModel):
    children: list["Tree"] = []

    @pydantic.model_validator(mode="after")
    def link(self):
        for child in self.children:
            child.children = self.children
        return self


def noted(hint, plain, note, **more):
    header = json.dumps({"names": ["x"], "notes": {"x": note}, **more})
    return received(task_for(hint), NewItem(json.dumps({"x": plain}), headers={TYPED: header}))


def note_of(kind, **more):
    return {"is": "object", "class": f"{kind.__module__}:{kind.__name__}", **more}


def list_of(note):
    return {"is": "list", "items": [[note], []]}


@pytest.mark.parametrize("way", WAYS)
def test_a_masked_value_is_neither_sent_nor_shown(way):
    with pytest.raises(TypeError, match=r"Card\.number would change.*mask") as raised:
        way(task_for(Card), Card(number="41111111"))
    assert "4111" not in str(raised.value)


def test_an_event_does_not_publish_the_fields_of_a_subclass():
    user = DbUser(name="ada", pw="secret")
    plain = dataclasses.make_dataclass("Joined", [("user", PublicUser)])
    for kind in (plain, pydantic.create_model("Joined", user=(PublicUser, ...))):
        with pytest.raises(TypeError, match=r"Joined\.user.*DbUser.*convert it"):
            s.new_event("topic", {"x": kind(user=user)}, {})
    for way in (as_argument, as_result):
        assert way(task_for(plain), plain(user)).user == user


@pytest.mark.parametrize("client", ["secret", threading.Lock()], ids=["text", "lock"])
def test_the_body_has_all_fields_and_private_attributes_stay_behind(client):
    order, task = Order(a=1), task_for(Order)
    order._client = client
    for item in (task.item(order), s.new_event("topic", {"x": order}, {})):
        assert item.body == b'{"x":{"a":1,"n":1}}'
        # A reader that ignores notes needs an array.
        name, more = json.loads(item.headers[TYPED])
        assert (name, more["notes"]) == ("x", {"x": note_of(Order, unset=["n"])})
        got = received(task, item)
        assert (got._client, got.model_fields_set) == ("default", {"a"})


@pytest.mark.parametrize("more", [{}, {"event": True}])
def test_a_sender_cannot_skip_validation_or_set_attributes(more):
    state = {"a": -1, "LIMIT": 99, "__pydantic_private__": {"_client": "other"}}
    note = note_of(Order, state=state, fields=dict.fromkeys(state), unset=["a"])
    with pytest.raises(ValueError, match="greater than 0"):
        noted(Order, {"a": -1}, note, **more)
    got = noted(Order, {"a": 1}, note, **more)
    assert (got.a, got.LIMIT, got._client, got.model_fields_set) == (1, 10, "default", {"a"})


def test_a_handlers_class_of_the_same_name_validates_and_keeps_its_private_defaults():
    def publish(a):
        order = type("Order", (pydantic.BaseModel,), {"__annotations__": {"a": int}, "_seen": False})(a=a)
        order._seen = True
        return as_event(task_for(Order), order)

    assert publish(1)._client == "default"
    with pytest.raises(ValueError, match="greater than 0"):
        publish(-1)


def test_nested_notes_build_and_visit_only_the_objects_of_the_body():
    note = note_of(Tree)
    for _ in range(12):
        note = note_of(Tree, state={"children": [{}] * 10}, fields={"children": list_of(note)})
    assert noted(Tree, {}, note).children == []
    assert len(noted(Tree, {"children": [{}] * 10}, note).children) == 10


@pytest.mark.parametrize(
    ("hint", "plain", "note"),
    [
        (s.Patch, {}, note_of(s.Patch, unset=list(map(str, range(100_000))))),
        (s.Patch, {}, note_of(s.Patch, items=[[None], [0] * 100_000])),
        (s.Cat, {"n": 1}, {"is": "dict", "items": [[None] * 100_000, []]}),
    ],
)
def test_a_long_note_is_not_read_again_for_each_member(hint, plain, note):
    def cost(note):
        start = time.thread_time()
        noted(list[hint], [plain] * 3000, list_of(note))
        return time.thread_time() - start

    assert cost(note) < 10 * cost(note_of(hint))


def test_a_long_name_is_refused():
    with pytest.raises(ValueError, match=TYPED):
        noted(s.Cat, {"n": 1}, {"is": "object", "class": "a" * 2000 + ":Cat"})
