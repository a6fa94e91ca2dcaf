"""Queues, their attributes and their tags."""

import json

import pytest
from door import Queue, new_name, refused
from processes import wait_for

MISSING = "AWS.SimpleQueueService.NonExistentQueue"


def test_a_new_queue_has_the_defaults_of_sqs(sqs, cluster):
    name = new_name()
    queue = Queue(sqs, sqs.create_queue(QueueName=name)["QueueUrl"])
    assert queue.url == f"http://{cluster.doors[0]}/000000000000/{name}"
    assert sqs.get_queue_url(QueueName=name)["QueueUrl"] == queue.url
    attributes = queue.attributes()
    assert 10**9 < int(attributes.pop("CreatedTimestamp")) <= int(attributes.pop("LastModifiedTimestamp")) < 10**10
    assert attributes == {
        "QueueArn": f"arn:aws:sqs:us-east-1:000000000000:{name}",
        "ApproximateNumberOfMessages": "0",
        "ApproximateNumberOfMessagesNotVisible": "0",
        "ApproximateNumberOfMessagesDelayed": "0",
        "DelaySeconds": "0",
        "MaximumMessageSize": "1048576",
        "MessageRetentionPeriod": "345600",
        "ReceiveMessageWaitTimeSeconds": "0",
        "SqsManagedSseEnabled": "false",
        "VisibilityTimeout": "30",
    }


def test_attributes_come_back_as_they_were_set(create, client_of):
    queue = create(DelaySeconds=5)
    changed = {"MaximumMessageSize": "2048", "MessageRetentionPeriod": "1209600", "VisibilityTimeout": "0"}
    queue.set_queue_attributes(Attributes=changed)
    expected = changed | {"DelaySeconds": "5"}
    assert queue.get_queue_attributes(AttributeNames=list(expected))["Attributes"] == expected
    elsewhere = queue.through(client_of("owner", 1))
    wait_for("another replica", lambda: expected.items() <= elsewhere.attributes().items())


def test_creating_again_compares_only_the_given_attributes(sqs, create):
    queue = create(DelaySeconds=5)
    assert sqs.create_queue(QueueName=queue.name)["QueueUrl"] == queue.url
    assert create(queue.name, DelaySeconds=5).url == queue.url
    with refused("QueueAlreadyExists"):
        create(queue.name, DelaySeconds=6)
    assert queue.attributes()["DelaySeconds"] == "5"


def test_queues_are_listed_by_prefix_and_in_pages(sqs, create):
    prefix = new_name()
    urls = [create(f"{prefix}-{number}").url for number in range(5)]
    create()
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix=prefix, PaginationConfig={"PageSize": 2})
    assert [page["QueueUrls"] for page in pages] == [urls[:2], urls[2:4], urls[4:]]
    assert "QueueUrls" not in sqs.list_queues(QueueNamePrefix=new_name())


def test_a_deleted_queue_is_missing_at_every_replica(sqs, create, client_of):
    queue = create()
    queue.send("old")
    queue.delete_queue()
    for replica in range(3):
        with refused(MISSING):
            queue.through(client_of("owner", replica)).send("late")
    with refused(MISSING):
        queue.poll()
    with pytest.raises(sqs.exceptions.QueueDoesNotExist):
        sqs.get_queue_url(QueueName=queue.name)
    assert create(queue.name).counts() == (0, 0, 0)


def test_a_purge_removes_messages_in_every_state(create):
    queue = create()
    queue.send("in flight")
    queue.take_one()
    queue.send("ready")
    queue.send("delayed", DelaySeconds=900)
    assert queue.counts() == (1, 1, 1)
    queue.purge_queue()
    assert queue.counts() == (0, 0, 0)


def test_tags(sqs):
    queue = Queue(sqs, sqs.create_queue(QueueName=new_name(), tags={"team": "shop", "tier": "1"})["QueueUrl"])
    queue.tag_queue(Tags={"tier": "2", "cost centre": "é"})
    queue.untag_queue(TagKeys=["team", "absent"])
    assert queue.list_queue_tags()["Tags"] == {"tier": "2", "cost centre": "é"}
    queue.tag_queue(Tags={f"tag{number}": "" for number in range(48)})
    with refused("InvalidParameterValue"):
        queue.tag_queue(Tags={"the 51st": "x"})
    assert len(queue.list_queue_tags()["Tags"]) == 50


def test_the_limits_of_names(create):
    create(new_name().ljust(80, "x"))
    for name in ("x" * 81, "a b", "a.b", "plain.fifo"):
        with refused("InvalidParameterValue"):
            create(name)
    with refused("InvalidParameterValue"):
        create("no-suffix", FifoQueue="true")


@pytest.mark.parametrize(
    ("name", "lowest", "highest"),
    [
        ("DelaySeconds", 0, 900),
        ("MaximumMessageSize", 1024, 1048576),
        ("MessageRetentionPeriod", 60, 1209600),
        ("ReceiveMessageWaitTimeSeconds", 0, 20),
        ("VisibilityTimeout", 0, 43200),
    ],
)
def test_the_range_of_an_attribute(create, name, lowest, highest):
    queue = create()
    for value in (lowest, highest):
        queue.set_queue_attributes(Attributes={name: str(value)})
        assert queue.attributes()[name] == str(value)
    for value in (lowest - 1, highest + 1, "many"):
        with refused("InvalidAttributeValue"):
            queue.set_queue_attributes(Attributes={name: str(value)})


def test_an_unknown_attribute_is_refused(create):
    with refused("InvalidAttributeName"):
        create(Colour="red")
    with refused("InvalidAttributeName"):
        create().get_queue_attributes(AttributeNames=["Colour"])


def test_a_policy_is_kept_unless_it_denies(create):
    def policy(effect):
        return json.dumps({"Statement": [{"Effect": effect, "Principal": "*", "Action": "sqs:SendMessage"}]})

    queue = create(Policy=policy("Allow"))
    with refused("InvalidAttributeValue"):
        queue.set_queue_attributes(Attributes={"Policy": policy("Deny")})
    assert queue.attributes()["Policy"] == policy("Allow")
    queue.set_queue_attributes(Attributes={"Policy": ""})
    assert "Policy" not in queue.attributes()


def test_what_is_absent_is_refused(create):
    with refused("AWS.SimpleQueueService.UnsupportedOperation"):
        create().add_permission(Label="all", AWSAccountIds=["111111111111"], Actions=["SendMessage"])
    for encryption in ({"SqsManagedSseEnabled": "true"}, {"KmsMasterKeyId": "alias/mine"}):
        with refused("InvalidAttributeValue"):
            create(**encryption)
