"""Named requests through gRPC's own retries, while replicas refuse, die and come back"""

import subprocess
import sys
import threading
import time
from concurrent import futures
from pathlib import Path
from typing import Self

import grpc
from checks import Checks
from ftqueue.v1 import ftqueue_pb2 as pb
from google.protobuf import any_pb2
from google.rpc import code_pb2, error_details_pb2, status_pb2
from grpc_status import rpc_status
from serving import Replicas

sys.path.append(str(Path(__file__).resolve().parents[3] / "examples" / "python"))
import once
from once import Once


def run(checks: Checks, binary: str, work: Path) -> None:
    with Replicas(binary, work) as replicas:
        the_example_runs(checks, replicas)
        with Refusing() as refusing:
            through_one_that_refuses(checks, replicas, refusing)
        with Refusing("OVERLOADED") as refusing:
            through_one_that_is_overloaded(checks, replicas, refusing)
            from_the_beginning_again(checks, refusing)
        through_a_pause(checks, replicas)
        through_kills(checks, replicas)


def the_example_runs(checks: Checks, replicas: Replicas) -> None:
    command = [sys.executable, once.__file__, *replicas.endpoints]
    example = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    checks.equal("what the example prints", (example.returncode, example.stdout), (0, "sent item 1\n"))


class Refusing:
    """Listens as a replica does, and refuses each call, as one in no view does or for another reason; executes nothing."""

    def __init__(self, reason: str = "") -> None:
        self._reason = reason
        # (client, number) of each call that came.
        self.came: list[tuple[str, int]] = []
        self._server = grpc.server(futures.ThreadPoolExecutor(4))
        refuse = grpc.unary_unary_rpc_method_handler(
            self._refuse, pb.QPushRequest.FromString, pb.QPushResponse.SerializeToString
        )
        handlers = grpc.method_handlers_generic_handler("ftqueue.v1.FTQueue", {"QPush": refuse})
        self._server.add_generic_rpc_handlers((handlers,))
        self.endpoint = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self) -> Self:
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.stop(None).wait()

    def _refuse(self, request: pb.QPushRequest, context: grpc.ServicerContext) -> None:
        self.came.append((request.request.client, request.request.number))
        if not self._reason:
            context.abort(grpc.StatusCode.UNAVAILABLE, "in no view")
        detail = any_pb2.Any()
        detail.Pack(error_details_pb2.ErrorInfo(domain="ftqueue.v1", reason=self._reason))
        exhausted = status_pb2.Status(code=code_pb2.RESOURCE_EXHAUSTED, details=[detail])
        context.abort_with_status(rpc_status.to_status(exhausted))


def through_one_that_refuses(checks: Checks, replicas: Replicas, refusing: Refusing) -> None:
    """Nothing of what it refused was executed, so this holds even where names are not remembered."""
    queue = Once(replicas.endpoints).create(1).queue_id
    pusher = Once([refusing.endpoint, *replicas.endpoints])
    items = list(range(40))
    # gRPC alone retries here: what it gives up is an error.
    answers = [
        pusher.stub.QPush(
            pb.QPushRequest(
                queue_id=queue, item=item, request=pb.RequestName(client=pusher.client, number=item + 1)
            )
        )
        for item in items
    ]
    pusher.channel.close()
    checks.true("the one that refuses was called", len(refusing.came) > 0, refusing.came)
    names = {(pusher.client, item + 1) for item in items}
    checks.true("it was called by the requests' names", set(refusing.came) <= names, refusing.came)
    checks.equal("duplicates", [answer.sequence for answer in answers if answer.duplicate], [])
    checks.equal("what was pushed", pop_all(replicas, queue), items)


def through_one_that_is_overloaded(checks: Checks, replicas: Replicas, refusing: Refusing) -> None:
    """gRPC does not try that again; the example does, since an earlier try may have been executed elsewhere."""
    queue = Once(replicas.endpoints).create(3).queue_id
    pusher = Once([refusing.endpoint, *replicas.endpoints])
    items = list(range(20))
    for item in items:
        pusher.push(queue, item)
    pusher.channel.close()
    checks.true("the overloaded one was called", len(refusing.came) > 0, refusing.came)
    checks.equal("what was pushed past it", pop_all(replicas, queue), items)


def from_the_beginning_again(checks: Checks, refusing: Refusing) -> None:
    """Whose first request came to nothing begins with number 1 again, by another name."""
    refusing.came.clear()
    pusher = Once([refusing.endpoint])
    for item in range(2):
        try:
            pusher.push(1, item, patience=0)
        except grpc.RpcError:
            continue
        checks.true("a push that is refused fails", False)
    pusher.channel.close()
    (one, first), (other, second) = refusing.came
    checks.equal("numbers of first requests", (first, second, one != other), (1, 1, True))


def through_a_pause(checks: Checks, replicas: Replicas) -> None:
    """The example's pings find a paused replica, and gRPC retries even a long push elsewhere."""
    caller = Once(replicas.endpoints)
    for _ in range(20):
        caller.send("paused", b"")
    replicas.pause(0)
    began = time.monotonic()
    # Without patience the example itself does not try again.
    ids = [caller.send("paused", bytes(300_000), patience=0).ids[0] for _ in range(9)]
    took = time.monotonic() - began
    replicas.resume(0)
    replicas.wait()
    caller.channel.close()
    checks.equal("the ids past a paused replica", ids, list(range(21, 30)))
    checks.true("no push waits for its deadline", took < 30, took)


def through_kills(checks: Checks, replicas: Replicas) -> None:
    """Each replica is killed and started again under a load; nothing is lost, and nothing doubled."""
    caller = Once(replicas.endpoints)
    queue = caller.create(2).queue_id
    pushed: list[int] = []
    failed: list[grpc.RpcError] = []
    done = threading.Event()

    def push() -> None:
        while not done.is_set():
            try:
                caller.push(queue, len(pushed))
            except grpc.RpcError as error:
                failed.append(error)
                return
            pushed.append(len(pushed))

    pusher = threading.Thread(target=push)
    pusher.start()
    try:
        for replica in range(len(replicas.endpoints)):
            wait_for_more(pushed, failed, done)
            replicas.kill(replica)
            wait_for_more(pushed, failed, done)
            replicas.start(replica)
            replicas.wait()
        wait_for_more(pushed, failed, done)
    finally:
        done.set()
        pusher.join()
    checks.equal("pushes that failed", failed, [])
    popped = pop_all(replicas, queue)
    checks.equal("pushed and lost", sorted(set(pushed) - set(popped)), [])
    checks.equal("in order", list(dict.fromkeys(popped)), pushed)
    doubled = sorted(item for item in set(popped) if popped.count(item) > 1)
    checks.equal("doubled", doubled, [])


def wait_for_more(pushed: list[int], failed: list[grpc.RpcError], done: threading.Event) -> None:
    """Until some more pushes were answered, however long that takes within a call's timeout."""
    enough = len(pushed) + 20
    for _ in range(6_000):
        if len(pushed) >= enough or failed:
            return
        done.wait(0.01)
    raise AssertionError(f"no more than {len(pushed)} pushes were answered")


def pop_all(replicas: Replicas, queue: int) -> list[int]:
    caller = Once(replicas.endpoints)
    popped = []
    while not (answer := caller.pop(queue)).empty:
        popped.append(answer.item)
    return popped
