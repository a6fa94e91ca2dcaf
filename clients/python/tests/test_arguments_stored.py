"""Bodies and headers that releases have stored. Add rows, but never change one."""

from decimal import Decimal
from uuid import UUID

import pytest
import samples as s
from samples import ID, TYPED, Cat, Dog, picture, received, task_for

from ftqueue import NewItem

WITHOUT_NOTES = [
    (Cat | Dog, Cat(1), '{"x":{"n":1}}', '["x"]'),
    (dict[int, set[UUID]], {1: {ID}}, '{"x":{"1":["00000000-0000-0000-0000-000000000007"]}}', '["x"]'),
    (tuple[s.Tone, Decimal], (s.Tone.LOW, Decimal("NaN")), '{"x":["low","NaN"]}', '["x"]'),
    (s.Locked, s.Locked(1), '{"x":{"n":1}}', '["x"]'),
    (s.Price, s.Price(0), '{"x":{"cents":0}}', '["x"]'),
    (s.Patch, s.Patch(name="ä", age=18), '{"x":{"name":"ä","age":18}}', '["x"]'),
]
# A reader that ignores notes takes those whose header is an array, and leaves the others.
WITH_NOTES = [
    (
        s.Patch,
        s.Patch(name=None),
        '{"x":{"name":null,"age":18}}',
        '["x",{"notes":{"x":{"is":"object","class":"samples:Patch","unset":["age"]}}}]',
    ),
    (
        Cat | Dog,
        Dog(1),
        '{"x":{"n":1}}',
        '{"names":["x"],"notes":{"x":{"is":"object","class":"samples:Dog","fields":{}}}}',
    ),
    (
        list[Dog],
        [Dog(1), s.Puppy(2)],
        '{"x":[{"n":1},{"n":2,"toy":""}]}',
        '{"names":["x"],"notes":{"x":{"is":"list","items":[[{"is":"object","class":"samples:Dog","fields":{}},{"is":"object","class":"samples:Puppy","fields":{}}],[0,1]]}}}',
    ),
    (
        dict[int, s.Corner],
        {1: s.Corner.TOP},
        '{"x":{"1":[0,1]}}',
        '{"names":["x"],"notes":{"x":{"is":"dict","items":[[{"is":"enum","class":"samples:Corner","value":{"is":"tuple"}}],[]],"keys":[[[null]],[]]}}}',
    ),
    (
        s.Ticket,
        s.Ticket.model_construct(set(), id=ID),
        '{"x":{"id":"00000000-0000-0000-0000-000000000007","patches":[]}}',
        '["x",{"notes":{"x":{"is":"object","class":"samples:Ticket","unset":["id","patches"]}}}]',
    ),
]


@pytest.mark.parametrize(("hint", "value", "body", "header"), WITHOUT_NOTES + WITH_NOTES)
def test_the_stored_form_is_written_and_read(hint, value, body, header):
    task = task_for(hint)
    item = task.item(value)
    assert (item.body.decode(), item.headers) == (body, {TYPED: header, "task": "function"})
    assert picture(received(task, item)) == picture(value)


def test_results_and_events_keep_all_fields_and_an_array_as_their_header():
    note = '{"is":"object","class":"samples:Patch","unset":["age","name"]}'
    body, headers = task_for(s.Patch)._return_codec.encode({"value": s.Patch()})
    assert body == b'{"value":{"name":null,"age":18}}'
    assert headers == {TYPED: '["value",{"notes":{"value":' + note + "}}]"}
    event = s.new_event("topic", {"x": s.Patch()}, {})
    assert event.body == b'{"x":{"name":null,"age":18}}'
    assert event.headers == {TYPED: '["x",{"notes":{"x":' + note + '},"event":true}]'}


def test_an_event_that_needs_its_notes_has_an_object_as_its_header():
    assert s.new_event("topic", {"x": [s.Box(ID)]}, {}).headers[TYPED].startswith("{")


def test_a_body_of_another_language_goes_through_the_constructor():
    body = '{"x": {"cents": 5}}'
    assert received(task_for(s.Price), NewItem(body, headers={TYPED: '["x"]'})).cents == 500
    assert received(task_for(s.Price), NewItem(body)).cents == 500
