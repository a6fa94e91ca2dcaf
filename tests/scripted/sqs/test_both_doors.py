"""One queue, used through SQS and through the command line."""

import base64
import json
import urllib.request
from pathlib import Path

from door import Queue, new_name, refused


def test_a_native_worker_gets_what_sqs_sent(cluster, create):
    queue = create()
    colour = {"colour": {"DataType": "String", "StringValue": "red"}}
    queue.send("from SQS", MessageAttributes=colour, MessageGroupId="customer-7")
    [item] = cluster.records("receive", queue.name)
    assert (item["body"], item["headers"], item["group"]) == ("from SQS", {"colour": "red"}, "customer-7")
    queue.wait_for_counts(0, 1, 0)
    cluster.command("ack", str(item["lease"]))
    queue.wait_for_counts(0, 0, 0)


def test_sqs_works_on_a_native_queue(cluster, sqs):
    name = new_name()
    cluster.command("set", name, "--create", "--lease", "20m")
    cluster.command("send", name, "later")
    cluster.command("send", name, "urgent", "--priority", "5", "--header", "colour=red")
    queue = Queue(sqs, sqs.get_queue_url(QueueName=name)["QueueUrl"])
    attributes = queue.attributes()
    assert (attributes["VisibilityTimeout"], attributes["MessageRetentionPeriod"]) == ("1200", "1209600")
    message = queue.take_one()
    assert message["Body"] == "urgent"
    assert message["MessageAttributes"] == {"colour": {"DataType": "String", "StringValue": "red"}}
    queue.delete(message)
    assert [item["body"] for item in cluster.records("peek", name)] == ["later"]


def test_a_body_that_sqs_forbids_comes_in_base64(cluster, create):
    queue = create()
    cluster.command("send", queue.name, "bell \a")
    message = queue.take_one()
    assert base64.b64decode(message["Body"]) == b"bell \a"
    assert message["MessageAttributes"]["ftqueue.encoding"]["StringValue"] == "base64"


def test_a_parent_is_deleted_only_after_its_children(cluster, create):
    queue, parts = create(), create()
    queue.send("parent")
    [job] = cluster.records("receive", queue.name)
    save = {"lease": job["lease"], "version": 1, "children": [{"queue": parts.name, "items": [{"body": "MQ=="}]}]}
    token = Path(cluster.environment["FTQUEUE_TOKEN_FILE"]).read_text().strip()
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {token}"}
    url = f"http://{cluster.endpoints[0]}/ftqueue.v1.Queues/Save"
    urllib.request.urlopen(urllib.request.Request(url, json.dumps(save).encode(), headers), timeout=30).close()
    cluster.command("release", str(job["lease"]), "--delay", "0s")
    message = queue.take_one()
    with refused("InvalidParameterValue"):
        queue.delete(message)
    parts.delete(parts.take_one())
    queue.delete(message)
    queue.wait_for_counts(0, 0, 0)
