"""A deploy adds a field with a default, and a worker of the release before gets the job."""

import itertools
import json
from dataclasses import field, make_dataclass

import pydantic
import pytest
from samples import TYPED, received, task_for

import ftqueue
from ftqueue._flows import batch


def dataclass(name, **fields):
    return make_dataclass(name, [(key, *each) for key, each in fields.items()], kw_only=True)


def model(name, **fields):
    fields = {key: each if each[1:] else (*each, ...) for key, each in fields.items()}
    return pydantic.create_model(name, __config__=pydantic.ConfigDict(extra="forbid"), **fields)


Old = dataclass("Line", cents=(int,))
New = dataclass("Line", cents=(int,), currency=(str, "EUR"))


def task(hint):
    return task_for(hint)


def across(old, new, value):
    return received(task(old), task(new).item(value))


@pytest.mark.ftqueue(replicas=1)
def test_an_old_worker_runs_the_jobs_whose_new_field_has_its_default(cluster):
    def release(kind):
        app = ftqueue.App()

        @app.task
        def charge(job, line: kind, note: str = ""):
            got.append(line)

        return app, charge

    got = []
    (old, _), (_, charge) = release(Old), release(New)
    charge.send(New(cents=1))
    waiting = charge.send(New(cents=2, currency="USD"))
    old.run(until_empty=True)
    assert got == [Old(cents=1)]
    assert "unexpected keyword argument 'currency'" in old.client.get_item("default", id=waiting).last_error


@pytest.mark.parametrize(("outer", "inner"), list(itertools.product([dataclass, model], repeat=2)))
def test_nested_classes_lose_only_fields_that_have_their_default_everywhere(outer, inner):
    def order(line):
        return outer("Order", currency=(str,), lines=(dict[str, list[line | None]],))

    old_line, line = inner("Line", cents=(int,)), inner("Line", cents=(int,), currency=(str, "EUR"))
    old, new = order(old_line), order(line)
    got = across(old, new, new(currency="USD", lines={"a": [line(cents=1), None]}))
    assert got == old(currency="USD", lines={"a": [old_line(cents=1), None]})
    with pytest.raises(ValueError, match="currency"):
        across(old, new, new(currency="EUR", lines={"a": [line(cents=1)], "b": [line(cents=1, currency="USD")]}))


def test_a_default_is_an_empty_container_or_a_default_object_but_not_what_another_factory_makes():
    options = dataclass("Options", fast=(bool, False))
    new = dataclass("Line", cents=(int,), tags=(list[str], field(default_factory=list)))
    assert across(Old, new, new(cents=1)) == Old(cents=1)
    nested = dataclass("Line", cents=(int,), options=(options, field(default_factory=options)))
    assert across(Old, nested, nested(cents=1)) == Old(cents=1)
    numbered = dataclass("Line", cents=(int,), n=(int, field(default_factory=(numbers := itertools.count(1)).__next__)))
    for value in new(cents=1, tags=["a"]), nested(cents=1, options=options(fast=True)), numbered(cents=1):
        with pytest.raises(ValueError, match="unexpected keyword"):
            across(Old, type(value), value)
    assert next(numbers) == 2


def test_a_model_goes_by_aliases_and_values():
    new = model("Line", cents=(int,), tags=(list[str], pydantic.Field([], alias="Tags")))
    old, value = model("Line", cents=(int,)), new(cents=1)
    assert across(old, new, value) == old(cents=1)
    value.tags.append("still unset")
    with pytest.raises(ValueError, match="Tags"):
        across(old, new, value)


def test_a_new_class_does_not_become_an_old_one():
    refund = dataclass("Refund", cents=(int,), reason=(str, "unknown"))
    for value in [refund(cents=1)], [Old(cents=1), refund(cents=1)]:
        with pytest.raises(ValueError, match="reason"):
            across(list[Old], list[Old | refund], value)


def test_a_later_default_changes_no_job():
    later = dataclass("Line", cents=(int,), currency=(str, "USD"))
    new = dataclass("Line", cents=(int,), currency=(str, "EUR"), more=(int, 0))
    assert across(later, new, new(cents=1)).currency == "EUR"


def test_the_stored_form():
    item = task(New).item(New(cents=1))
    assert item.body == b'{"x":{"cents":1,"currency":"EUR"}}'
    assert item.headers[TYPED] == '[{"defaults":["x/Line.currency"]},"x"]'


def test_other_jobs_do_not_grow():
    value, lenient = New(cents=1), pydantic.create_model("Line", cents=(int, 1))
    items = [
        task(Old).item(Old(cents=1)),
        task(New).item(New(cents=1, currency="USD")),
        task(New).using(headers={"long": "x" * 4050}).item(value),
        task(lenient).item(lenient(cents=1)),
    ]
    assert [item.headers[TYPED] for item in items] == ['["x"]'] * 4


def end_of_batch():
    return ftqueue.App().task(lambda job, results: None, name="end")


def test_a_repeat_with_an_idempotency_key_is_the_same_request_after_the_default_has_changed():
    def items(kind):
        value = kind(cents=1, currency="EUR")
        whole = end_of_batch().after([task(kind).child(value)])
        return task(kind).using(request_id="a").item(value), whole.using(request_id="b").item()

    assert items(New) == items(dataclass("Line", cents=(int,), currency=(str, "USD")))


def test_a_batch_notes_defaults_if_it_has_room():
    def first_child(count):
        values = itertools.islice(itertools.cycle([New(cents=1), New(cents=1, currency="USD")]), count)
        body = end_of_batch().after(map(task(New).child, values)).item().body
        return batch.read(json.loads(body))[0].children[0].item

    assert received(task(Old), first_child(2)) == Old(cents=1)
    assert first_child(10_000).headers[TYPED] == '["x"]'


def test_old_code_resumes_the_steps_whose_new_field_has_its_default(ftqueue_fake):
    def release(kind):
        app = ftqueue.App()

        def reserve(fields) -> kind:
            return kind(**fields)

        @app.task
        def order(job, fields):
            line = job.step("reserve", reserve, fields)
            job.sleep(60)
            got.append(line)

        return app, order

    got = []
    (old, _), (new, order) = release(Old), release(New)
    order.send({"cents": 1})
    waiting = order.send({"cents": 2, "currency": "USD"})
    ftqueue_fake.run(new)
    ftqueue_fake.advance(61)
    ftqueue_fake.run(old, raise_errors=False)
    assert got == [Old(cents=1)]
    assert "'currency'" in old.client.get_item("default", id=waiting).last_error


@pytest.mark.parametrize("line", [New(cents=1, currency="USD"), {"cents": 1, "currency": "USD"}])
def test_a_subscriber_ignores_a_new_field_inside_an_event(ftqueue_fake, line):
    app, got = ftqueue.App(name="audit"), []

    @app.task(topics="paid")
    def audit(job, lines: list[Old]):
        got.extend(lines)

    app.declare()
    for publisher in (ftqueue.App(), app):
        publisher.publish("paid", {"lines": [line]})
    ftqueue_fake.run(app, raise_errors=False)
    assert got == [Old(cents=1)] * 2


def test_the_notes_of_defaults_never_fill_a_checkpoint(ftqueue_fake):
    app = ftqueue.App()
    row = dataclass("Row" * 30, **{name: (int, 0) for name in "abcde"})

    def load() -> row:
        return row()

    @app.task
    def rows(job):
        got.extend([job.step(str(n), load) for n in range(200)])

    got = []
    rows.send()
    ftqueue_fake.run(app)
    assert got == [row()] * 200


@pytest.mark.parametrize("kind", [dataclass, model])
@pytest.mark.parametrize("extra", [None, False, 0, "", [], {}, True, 1, "x", [0], {"a": None}])
def test_an_unknown_field_from_any_sender_is_ignored_only_if_it_is_empty(ftqueue_fake, kind, extra):
    app, got = ftqueue.App(), []
    line, other = kind("Line", cents=(int, 5)), kind("Other", text=(str,))

    @app.task
    def charge(job, lines: list[other | line], count=1):
        got.append((lines, count))

    for body in ({"lines": [{"cents": 0}], "gift": extra}, {"lines": [{"cents": 0, "gift": extra}]}):
        app.client.send("default", json.dumps(body | {"count": 0}), headers={"task": "charge"})
    ftqueue_fake.run(app, raise_errors=False)
    assert got == ([] if extra else [([line(cents=0)], 0)] * 2)
    assert [(it.state, it.attempts) for it in app.client.list_items("default")] == [("delayed", 0)] * 2 * bool(extra)
