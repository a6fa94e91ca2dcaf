"""Dead-letter queues, and the way back from them."""

import json
import time

from door import LONG, bodies, refused
from processes import wait_for


def policy(arn, receives=1):
    return json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": receives})


def test_a_message_moves_after_its_last_receive(create):
    dead = create()
    queue = create(RedrivePolicy=policy(dead.arn(), 2))
    assert json.loads(queue.attributes()["RedrivePolicy"]) == json.loads(policy(dead.arn(), 2))
    assert dead.list_dead_letter_source_queues()["queueUrls"] == [queue.url]
    attributes = {"size": {"DataType": "Number", "StringValue": "7"}}
    queue.send("poison", MessageAttributes=attributes)
    first = queue.take_one()
    queue.hide(first, 0)
    assert dead.counts() == (0, 0, 0)
    queue.take_one(VisibilityTimeout=1)

    moved = dead.take_one()
    assert (moved["Body"], moved["MessageId"], moved["MessageAttributes"]) == ("poison", first["MessageId"], attributes)
    assert moved["Attributes"]["SentTimestamp"] == first["Attributes"]["SentTimestamp"]
    assert moved["Attributes"]["ApproximateReceiveCount"] == "3"
    assert moved["Attributes"]["DeadLetterQueueSourceArn"] == queue.arn()
    assert queue.counts() == (0, 0, 0)


def test_a_dead_letter_frees_its_fifo_group(create):
    dead = create(FifoQueue="true")
    queue = create(FifoQueue="true", ContentBasedDeduplication="true", RedrivePolicy=policy(dead.arn()))
    for body in ("poison", "next"):
        queue.send(body, MessageGroupId="a")
    queue.hide(queue.take_one(), 0)
    assert queue.take_one()["Body"] == "next"
    moved = dead.take_one()
    assert (moved["Body"], moved["Attributes"]["MessageGroupId"]) == ("poison", "a")


def test_without_its_policy_a_queue_keeps_its_messages(create):
    dead = create()
    queue = create(RedrivePolicy=policy(dead.arn()))
    queue.set_queue_attributes(Attributes={"RedrivePolicy": ""})
    assert "RedrivePolicy" not in queue.attributes()
    assert dead.list_dead_letter_source_queues().get("queueUrls", []) == []
    queue.send("x")
    queue.hide(queue.take_one(), 0)
    assert bodies(queue.take(1)) == ["x"]


def test_the_target_must_exist_and_be_of_the_same_kind(create):
    arn = create().arn()
    for wrong in (policy(f"{arn}-absent"), policy(create(FifoQueue="true").arn()), policy(arn, 0), "{"):
        with refused("InvalidParameterValue"):
            create(RedrivePolicy=wrong)


def test_a_move_task_returns_each_message_to_its_source(sqs, create):
    dead = create()
    sources = [create(RedrivePolicy=policy(dead.arn())) for _ in range(2)]
    for source in sources:
        source.send(source.name)
        source.hide(source.take_one(), 0)
    dead.wait_for_counts(2, 0, 0)

    sqs.start_message_move_task(SourceArn=dead.arn())
    for source in sources:
        message = source.take_one()
        assert (message["Body"], message["Attributes"]["ApproximateReceiveCount"]) == (source.name, "1")
    [task] = sqs.list_message_move_tasks(SourceArn=dead.arn())["Results"]
    assert (task["Status"], task["ApproximateNumberOfMessagesMoved"]) == ("COMPLETED", 2)
    assert dead.counts() == (0, 0, 0)


def test_a_move_task_can_name_another_queue(sqs, create):
    dead, other = create(), create()
    source = create(RedrivePolicy=policy(dead.arn()))
    source.send("x")
    source.hide(source.take_one(), 0)
    dead.wait_for_counts(1, 0, 0)
    with refused("InvalidParameterValue"):
        sqs.start_message_move_task(SourceArn=dead.arn(), MaxNumberOfMessagesPerSecond=501)
    sqs.start_message_move_task(SourceArn=dead.arn(), DestinationArn=other.arn())
    assert other.take_one()["Body"] == "x"
    assert source.counts() == dead.counts() == (0, 0, 0)


def test_a_tool_sends_fifo_dead_letters_back_in_their_order(create):
    dead = create(FifoQueue="true")
    queue = create(FifoQueue="true", RedrivePolicy=policy(dead.arn()))
    for body in "abc":
        queue.send(body, MessageGroupId="g", MessageDeduplicationId=body)
    for message in reversed(queue.take(3, VisibilityTimeout=LONG)):
        queue.hide(message, 0)
    dead.wait_for_counts(3, 0, 0)
    for letter in dead.take(3, VisibilityTimeout=LONG):
        ids = {name: letter["Attributes"][name] for name in ("MessageGroupId", "MessageDeduplicationId")}
        assert ids["MessageDeduplicationId"] == letter["MessageId"]
        queue.send(letter["Body"], **ids)
    assert [message["Body"] for message in queue.take(3)] == ["a", "b", "c"]


def test_a_move_task_keeps_its_rate_and_any_replica_cancels_it(sqs, client_of, create):
    dead, elsewhere = create(), client_of("owner", 1)
    target = create(RedrivePolicy=policy(dead.arn()))
    for _ in range(10):
        dead.send_message_batch(Entries=[{"Id": f"m{at}", "MessageBody": "x"} for at in range(10)])
    ends = {"SourceArn": dead.arn(), "DestinationArn": target.arn()}

    def task():
        return elsewhere.list_message_move_tasks(SourceArn=ends["SourceArn"])["Results"][0]

    began = time.monotonic()
    handle = sqs.start_message_move_task(**ends, MaxNumberOfMessagesPerSecond=1)["TaskHandle"]
    assert task().items() >= {"Status": "RUNNING", "TaskHandle": handle, "MaxNumberOfMessagesPerSecond": 1}.items()
    with refused("InvalidParameterValue"):
        elsewhere.start_message_move_task(**ends)
    wait_for("a second step", lambda: task()["ApproximateNumberOfMessagesMoved"] >= 2)
    moved = elsewhere.cancel_message_move_task(TaskHandle=handle)["ApproximateNumberOfMessagesMoved"]
    assert 2 <= moved <= time.monotonic() - began + 1
    assert task()["Status"] == "CANCELLED"

    # Another task takes two seconds, in which the cancelled one must not go on.
    other = create()
    create(RedrivePolicy=policy(other.arn()))
    other.send_message_batch(Entries=[{"Id": f"m{at}", "MessageBody": "x"} for at in range(5)])
    left, ends["SourceArn"] = dead.counts()[0], other.arn()
    sqs.start_message_move_task(**ends, MaxNumberOfMessagesPerSecond=2)
    wait_for("its end", lambda: task()["Status"] == "COMPLETED")
    assert task()["ApproximateNumberOfMessagesMoved"] == 5
    assert dead.counts()[0] >= left - 1, "only a step in flight can follow"
