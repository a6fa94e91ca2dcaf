"""Senders and a FIFO worker behind HAProxy, while each replica is killed and paused, and answers get lost."""

import collections
import contextlib
import itertools
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from door import Queue, connect, is_healthy
from ports import reserve_port
from processes import wait_for
from relay import Relay

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/sqs.md"
GROUPS = "abc"
# Short, because a receive whose answer is lost holds its messages for that long. All checks allow it to end at any time.
LEASE = 2


@pytest.fixture
def haproxy(cluster, tmp_path):
    """With the configuration that the manual shows."""
    [configuration] = re.findall(r"^```haproxy\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    with contextlib.ExitStack() as cleanup:
        address = reserve_port(cleanup)
        for shown, real in zip(("127.0.0.1", "q0", "q1", "q2"), (address, *cluster.doors), strict=True):
            configuration, count = re.subn(rf" {shown}:\d+", f" {real}", configuration)
            assert count == 1, shown
        (tmp_path / "haproxy.cfg").write_text(configuration)
        process = cleanup.enter_context(subprocess.Popen(["haproxy", "-db", "-q", "-f", tmp_path / "haproxy.cfg"]))
        cleanup.callback(process.kill)
        wait_for("HAProxy", lambda: is_healthy(address))
        yield address


@contextlib.contextmanager
def unless_the_sdk_gives_up():
    try:
        yield
    except BotoCoreError:
        pass
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
            raise


class Load:
    def __init__(self):
        self.stopped = threading.Event()
        # How many calls of each kind were answered.
        self.progress = dict.fromkeys(["single", "batch", "worker", *GROUPS], 0)
        # Of the standard queue: all bodies that were tried, and the message id of each that was answered.
        self.tried, self.answered = set(), {}
        # The ids of the messages that had each body in the end.
        self.stored = collections.defaultdict(set)
        # Of each FIFO group: how many messages the worker has tried to delete, and how many it knows to be deleted.
        self.worked, self.deleted = collections.Counter(), collections.Counter()

    def turns(self):
        # The pause leaves the cores to the other tests.
        return itertools.takewhile(lambda _: not self.stopped.wait(0.1), itertools.count())

    def send_singly(self, queue):
        for turn in self.turns():
            body = f"single-{turn}"
            self.tried.add(body)
            with unless_the_sdk_gives_up():
                self.answered[body] = queue.send(body)["MessageId"]
                self.progress["single"] += 1

    def send_batches(self, queue):
        for turn in self.turns():
            batch = [f"batch-{turn}-{number}" for number in range(3)]
            self.tried.update(batch)
            with unless_the_sdk_gives_up():
                sent = queue.send_message_batch(Entries=[{"Id": body, "MessageBody": body} for body in batch])
                assert len(sent["Successful"]) == len(batch), sent
                self.answered.update({entry["Id"]: entry["MessageId"] for entry in sent["Successful"]})
                self.progress["batch"] += 1

    def send_in_order(self, queue, group):
        def send_next():
            number = self.progress[group]
            with unless_the_sdk_gives_up():
                queue.send(str(number), MessageGroupId=group, MessageDeduplicationId=f"{group}{number}")
                self.progress[group] += 1
            return self.progress[group] > number

        for _ in self.turns():
            wait_for("a FIFO send", send_next)

    def work(self, queue):
        for _ in self.turns():
            self.work_once(queue)

    def work_once(self, queue):
        runs = collections.defaultdict(list)
        with unless_the_sdk_gives_up():
            for message in queue.poll(WaitTimeSeconds=1):
                runs[message["Attributes"]["MessageGroupId"]].append(message)
        for group, run in runs.items():
            numbers = [int(message["Body"]) for message in run]
            assert self.deleted[group] <= numbers[0] <= self.worked[group], f"group {group} is out of order"
            assert numbers == list(range(numbers[0], numbers[0] + len(run))), f"group {group} is out of order"
            with unless_the_sdk_gives_up(), unless_the_lease_is_lost():
                for number, message in zip(numbers, run, strict=True):
                    self.worked[group] = max(self.worked[group], number + 1)
                    queue.delete(message)
                    self.deleted[group] = number + 1
                    self.progress["worker"] += 1
        return runs

    def collect(self, queue):
        messages = queue.poll(WaitTimeSeconds=1)
        for message in messages:
            self.stored[message["Body"]].add(message["MessageId"])
        if messages:
            handles = [{"Id": str(at), "ReceiptHandle": it["ReceiptHandle"]} for at, it in enumerate(messages)]
            queue.delete_message_batch(Entries=handles)
        return messages


@contextlib.contextmanager
def unless_the_lease_is_lost():
    try:
        yield
    except ClientError as error:
        if error.response["Error"]["Code"] != "InvalidParameterValue":
            raise


def until_empty(queue, work):
    """Repeats `work`, which says whether it got a message, for as long as there is progress."""

    def turn():
        with unless_the_sdk_gives_up():
            return "goes on" if work(queue) else not any(queue.counts()) and "empty"

    while wait_for("a message", turn) != "empty":
        pass


def test_a_retry_counts_once_after_its_first_replica_died(cluster, haproxy):
    queue = Queue.create(connect(cluster.doors[1], cluster.keys["owner"]))
    with Relay([cluster.doors[0], haproxy]) as relay:
        relay.after_loss = lambda: cluster.kill(0)
        sent = queue.through(connect(relay.address, cluster.keys["owner"])).send("once")
    [lost] = relay.lost
    cluster.start(0)
    cluster.wait()
    assert sent["MessageId"] in lost
    queue.wait_for_counts(1, 0, 0)


def test_nothing_is_lost_doubled_or_reordered(cluster, haproxy):
    sqs = connect(cluster.doors[0], cluster.keys["owner"])
    standard = Queue.create(sqs, VisibilityTimeout=LEASE)
    fifo = Queue.create(sqs, VisibilityTimeout=LEASE, FifoQueue="true")
    load = Load()

    with Relay([haproxy], nth=7) as relay, ThreadPoolExecutor(len(load.progress)) as pool:

        def lossy(queue):
            # A client for each thread, because a client allows itself only so many retries.
            return queue.through(connect(relay.address, cluster.keys["owner"]))

        def goes_on():
            """Until every thread had several answers, and some answers were lost."""
            before, lost = dict(load.progress), len(relay.lost)

            def has_gone_on():
                for thread in threads:
                    if thread.done():
                        thread.result()
                return len(relay.lost) > lost and all(load.progress[kind] >= before[kind] + 3 for kind in before)

            wait_for("all senders and the worker", has_gone_on)

        try:
            threads = [pool.submit(load.send_singly, lossy(standard)), pool.submit(load.send_batches, lossy(standard))]
            threads += [pool.submit(load.send_in_order, lossy(fifo), group) for group in GROUPS]
            threads += [pool.submit(load.work, fifo.through(connect(haproxy, cluster.keys["owner"])))]
            goes_on()
            for replica in range(3):
                cluster.kill(replica)
                goes_on()
                cluster.start(replica)
                cluster.wait()
                goes_on()
                # It wakes up with requests that were long repeated elsewhere.
                with cluster.paused((replica + 1) % 3):
                    goes_on()
                cluster.wait()
            goes_on()
        finally:
            load.stopped.set()
        for thread in threads:
            thread.result()

    until_empty(fifo, load.work_once)
    assert load.worked == {group: load.progress[group] for group in GROUPS}

    until_empty(standard, load.collect)
    stored = load.stored
    assert {body: ids for body, ids in stored.items() if len(ids) > 1} == {}, "these count twice"
    assert {body: stored.get(body) for body in load.answered} == {body: {it} for body, it in load.answered.items()}
    assert set(stored) <= load.tried
    repeated = [it for it in load.answered.values() if any(it in answer for answer in relay.lost)]
    assert repeated, "no executed send was repeated"
    print(f"{len(stored)} standard messages, {len(repeated)} of them repeated; FIFO: {dict(load.worked)}")
