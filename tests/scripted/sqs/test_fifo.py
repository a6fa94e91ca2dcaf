"""FIFO queues."""

import functools
import hashlib

import pytest
from door import bodies, refused


@pytest.fixture
def fifo(create):
    return functools.partial(create, FifoQueue="true", ContentBasedDeduplication="true")


def send(queue, *messages):
    """The first letter of each is its group."""
    entries = [{"Id": body, "MessageBody": body, "MessageGroupId": body[0]} for body in messages]
    return queue.send_message_batch(Entries=entries)["Successful"]


def test_a_group_comes_in_order_and_with_its_attributes(fifo):
    queue = fifo()
    sent = send(queue, *(f"a{number}" for number in range(10)))
    numbers = [entry["SequenceNumber"] for entry in sent]
    assert sorted(set(numbers), key=int) == numbers
    messages = queue.poll()
    assert bodies(messages) == [f"a{number}" for number in range(10)]
    assert [message["Attributes"]["SequenceNumber"] for message in messages] == numbers
    assert messages[0]["Attributes"]["MessageGroupId"] == "a"
    assert messages[0]["Attributes"]["MessageDeduplicationId"] == hashlib.sha256(b"a0").hexdigest()


def test_a_group_waits_for_all_its_messages_in_flight(fifo):
    queue = fifo()
    send(queue, "a1", "a2", "a3", "b1")
    first, second = queue.poll(MaxNumberOfMessages=2)
    assert bodies([first, second]) == ["a1", "a2"]
    assert bodies(queue.poll()) == ["b1"]
    queue.delete(first)
    assert queue.poll() == []
    queue.delete(second)
    assert bodies(queue.poll()) == ["a3"]


def test_messages_that_time_out_keep_their_place(fifo):
    queue = fifo()
    send(queue, "a1", "a2", "a3")
    old, _ = queue.poll(MaxNumberOfMessages=2, VisibilityTimeout=1)
    assert bodies(queue.take(3)) == ["a1", "a2", "a3"]
    with refused("InvalidParameterValue"):
        queue.delete(old)
    assert queue.counts() == (0, 3, 0)


def test_a_duplicate_is_dropped_even_after_the_first_was_deleted(fifo):
    queue = fifo()
    first = queue.send("first", MessageGroupId="a", MessageDeduplicationId="once")
    queue.delete(queue.take_one())
    second = queue.send("second", MessageGroupId="b", MessageDeduplicationId="once")
    assert (second["MessageId"], second["SequenceNumber"]) == (first["MessageId"], first["SequenceNumber"])
    assert queue.counts() == (0, 0, 0)


@pytest.mark.parametrize(("scope", "kept"), [("queue", 1), ("messageGroup", 2)])
def test_the_scope_of_deduplication(fifo, scope, kept):
    queue = fifo(DeduplicationScope=scope)
    for group in "aab":
        queue.send("same", MessageGroupId=group)
    assert queue.counts() == (kept, 0, 0)


def test_a_deduplication_id_holds_across_tasks(fifo):
    queue = fifo()
    for task in ("charge", "receipt"):
        attributes = {"task": {"DataType": "String", "StringValue": task}}
        queue.send(task, MessageGroupId="a", MessageDeduplicationId="order-7", MessageAttributes=attributes)
    assert queue.counts() == (1, 0, 0)


def test_long_ids_stay_apart_and_come_back(fifo):
    queue = fifo()
    ids = ["x" * 127 + end for end in "12"]
    for name in ids:
        queue.send("same", MessageGroupId=name, MessageDeduplicationId=name)
    found = [queue.take_one()["Attributes"] for _ in ids]
    assert [(it["MessageGroupId"], it["MessageDeduplicationId"]) for it in found] == [(name, name) for name in ids]


def test_what_a_fifo_queue_demands(fifo):
    queue = fifo(ContentBasedDeduplication="false")
    with refused("MissingParameter"):
        queue.send("x", MessageDeduplicationId="1")
    for fields in [{}, {"MessageDeduplicationId": "x" * 129}, {"MessageDeduplicationId": "1", "DelaySeconds": 5}]:
        with refused("InvalidParameterValue"):
            queue.send("x", MessageGroupId="a", **fields)
    queue.send("x", MessageGroupId="a", MessageDeduplicationId="1", DelaySeconds=0)
    assert queue.counts() == (1, 0, 0)
