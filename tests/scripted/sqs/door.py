"""Three replicas with callers and the SQS port, and boto3 as their client."""

import contextlib
import os
import re
import subprocess
import urllib.request
import uuid
from typing import NamedTuple

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from processes import wait_for
from serving import Replicas

REGION = "us-east-1"
# A lease or delay that no test outlasts.
LONG = 900
RIGHTS = {
    "owner": 'push = ["*"]\nwork = ["*"]\nmanage = ["*"]',
    "sender": 'push = ["shop-*"]',
    "worker": 'work = ["shop-*"]',
    "manager": 'manage = ["shop-*"]',
}


class Keys(NamedTuple):
    access: str
    secret: str


def is_healthy(address):
    try:
        with urllib.request.urlopen(f"http://{address}/health", timeout=5):
            return True
    except OSError:
        return False


class SqsReplicas(Replicas):
    def _prepare_secrets(self):
        super()._prepare_secrets()
        self.doors = [self._reserve_tcp_port() for _ in self.endpoints]
        self._certs = self.folder / "sqs"
        subprocess.run([self.program, "certs", self._certs], capture_output=True, check=True)
        self.keys = {name: self._add_caller(name, rights) for name, rights in RIGHTS.items()}
        self._flags += ["--sqs-key-file", self._certs / "sqs.key", "--callers", self._certs / "callers.toml"]
        self.environment["FTQUEUE_TOKEN_FILE"] = str(self._certs / "admin.token")

    def _add_caller(self, name, rights):
        command = [self.program, "token", name, "--sqs", "--sqs-key-file", self._certs / "sqs.key"]
        printed = subprocess.run(command, capture_output=True, text=True, check=True)
        with (self._certs / "callers.toml").open("a") as callers:
            callers.write(f"\n{printed.stderr}{rights}\n")
        variables = dict(re.findall(r"(AWS_\w+)=(\S+)", printed.stdout))
        return Keys(variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"])

    def start(self, replica):
        super().start(replica, "--sqs", self.doors[replica])

    def wait(self):
        wait_for("the replicas", lambda: all(is_healthy(self.doors[replica]) for replica in self.running()))

    def aws_environment(self):
        """What leads a program to this cluster, as the caller `owner`."""
        return {
            "AWS_ENDPOINT_URL": f"http://{self.doors[0]}",
            "AWS_ACCESS_KEY_ID": self.keys["owner"].access,
            "AWS_SECRET_ACCESS_KEY": self.keys["owner"].secret,
            "AWS_REGION": REGION,
        }


def connect(address, keys, **settings):
    client = boto3.client(
        "sqs",
        endpoint_url=f"http://{address}",
        region_name=REGION,
        aws_access_key_id=keys.access,
        aws_secret_access_key=keys.secret,
        config=Config(retries={"mode": "standard", "max_attempts": 10}, **settings),
    )
    assert client.meta.service_model.protocol == os.environ.get("PROTOCOL", "json")
    return client


class UnknownOutcome(Exception):
    """The SDK gave up, or repeated a call that can count twice. The test no longer knows what the queue holds."""


def notice_repeats(client):
    """Makes such a call raise UnknownOutcome. A repeated send does not: it must count once."""
    repeatable = ("Get", "List", "Send", "Create", "Set", "Tag", "Untag")

    def check(parsed, model, **_):
        answer = parsed["ResponseMetadata"]
        if answer["HTTPStatusCode"] == 503 or (answer.get("RetryAttempts") and not model.name.startswith(repeatable)):
            raise UnknownOutcome(model.name, parsed.get("Error"))

    client.meta.events.register("after-call", check)
    return client


def new_name(prefix="test"):
    return f"{prefix}-{uuid.uuid4().hex[:12]}"


@contextlib.contextmanager
def refused(code, status=400):
    with pytest.raises(ClientError) as raised:
        yield
    answer = raised.value.response
    assert (answer["Error"]["Code"], answer["ResponseMetadata"]["HTTPStatusCode"]) == (code, status), answer


def bodies(messages):
    return [message["Body"] for message in messages]


def outcomes(answer):
    """For each entry of a batch, "ok" or the code of its error."""
    failed = {entry["Id"]: entry["Code"] for entry in answer.get("Failed", [])}
    return {entry["Id"]: "ok" for entry in answer.get("Successful", [])} | failed


class Queue:
    """Each action of the client is also a method here, with the queue's URL filled in."""

    def __init__(self, client, url):
        self.client, self.url = client, url
        self.name = url.rpartition("/")[2]

    @classmethod
    def create(cls, client, name=None, **attributes):
        attributes = {key: str(value) for key, value in ({"VisibilityTimeout": LONG} | attributes).items()}
        name = name or new_name() + (".fifo" if "FifoQueue" in attributes else "")
        return cls(client, client.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"])

    def __getattr__(self, action):
        return lambda **fields: getattr(self.client, action)(QueueUrl=self.url, **fields)

    def through(self, client):
        return Queue(client, self.url)

    def attributes(self):
        return self.get_queue_attributes(AttributeNames=["All"])["Attributes"]

    def arn(self):
        return self.attributes()["QueueArn"]

    def counts(self):
        """Ready, in flight and delayed."""
        attributes = self.attributes()
        return tuple(int(attributes[f"ApproximateNumberOfMessages{kind}"]) for kind in ("", "NotVisible", "Delayed"))

    def wait_for_counts(self, *counts):
        wait_for(f"the counts {counts} in {self.name}", lambda: self.counts() == counts)

    def send(self, body, **fields):
        return self.send_message(MessageBody=body, **fields)

    def poll(self, **fields):
        everything = {"MaxNumberOfMessages": 10, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]}
        return self.receive_message(**everything | fields).get("Messages", [])

    def take(self, count, **fields):
        """Waits for that many messages."""
        messages = []

        def has_all():
            messages.extend(self.poll(MaxNumberOfMessages=min(10, count - len(messages)), WaitTimeSeconds=5, **fields))
            return len(messages) >= count

        wait_for(f"{count} messages from {self.name}", has_all)
        return messages

    def take_one(self, **fields):
        [message] = self.take(1, **fields)
        return message

    def delete(self, message):
        self.delete_message(ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message, seconds):
        self.change_message_visibility(ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=seconds)
