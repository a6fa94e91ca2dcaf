"""A caller whose requests count once, through replicas that come and go.

    python examples/python/once.py 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003

needs grpcio and grpcio-status, and the modules that docs/reference/clients.md generates from proto/ (in PYTHONPATH). gRPC itself
retries what deploy/grpc-service-config.json says. If the outcome is still unknown then, this program repeats the call with
the same request name. The endpoints must be IPv4 addresses.

The package of docs/reference/python.md does all this, and takes host names too.
"""

import sys
import time
import uuid
from pathlib import Path
from typing import Any

import grpc
from ftqueue.v1 import ftqueue_pb2 as pb
from ftqueue.v1 import ftqueue_pb2_grpc, queues_pb2, queues_pb2_grpc
from google.rpc import error_details_pb2
from grpc_status import rpc_status

SERVICE_CONFIG = Path(__file__).resolve().parents[2] / "deploy" / "grpc-service-config.json"

# What another try may settle, by code; and by reason, where that is one replica's: an earlier try, at another one, may
# have been executed all the same.
OPEN = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
OPEN_REASONS = ("OVERLOADED", "STORAGE_FULL")


def reason_of(error: grpc.RpcError) -> str:
    """The reason that a replica gave; none where it was gRPC that failed."""
    status = rpc_status.from_call(error)
    info = error_details_pb2.ErrorInfo()
    for detail in status.details if status else ():
        detail.Unpack(info)
    return info.reason


class Once:
    """One call at a time: the first is answered before there is a second, as the replicas want it of a new name."""

    def __init__(self, endpoints: list[str]) -> None:
        # All replicas behind one channel: a retry goes to another one.
        target = "ipv4:" + ",".join(endpoints)
        options = [
            ("grpc.service_config", SERVICE_CONFIG.read_text()),
            # By default it is the whole list, which is no authority, and refused as such.
            ("grpc.default_authority", "ftqueue"),
            # A paused replica keeps its connections open. Without pings, its share of all calls would time out.
            ("grpc.keepalive_time_ms", 500),
            ("grpc.keepalive_timeout_ms", 1500),
            ("grpc.http2.ping_timeout_ms", 1500),
            ("grpc.http2.max_pings_without_data", 0),
            # gRPC retries only requests that fit in here: 256 KiB by default.
            ("grpc.per_rpc_retry_buffer_size", 2 << 20),
        ]
        self.channel = grpc.insecure_channel(target, options=options)
        self.queues = queues_pb2_grpc.QueuesStub(self.channel)
        self.stub = ftqueue_pb2_grpc.FTQueueStub(self.channel)
        self.client = uuid.uuid4().hex
        self.number = 0

    def send(self, queue: str, body: bytes, patience: float = 120) -> Any:
        request = queues_pb2.PushRequest(queue=queue, items=[queues_pb2.NewItem(body=body)])
        return self._call(self.queues.Push, request, patience)

    def create(self, label: int, patience: float = 60) -> Any:
        return self._call(self.stub.QCreate, pb.QCreateRequest(label=label), patience)

    def push(self, queue: int, item: int, patience: float = 60) -> Any:
        return self._call(self.stub.QPush, pb.QPushRequest(queue_id=queue, item=item), patience)

    def pop(self, queue: int, patience: float = 60) -> Any:
        return self._call(self.stub.QPop, pb.QPopRequest(queue_id=queue), patience)

    def _call(self, rpc: Any, request: Any, patience: float) -> Any:
        """Calls until there is an answer, or a refusal that stands, or `patience` seconds are over."""
        self.number += 1
        # A number of its own for each request, and the same for each try of it.
        request.request.CopyFrom(pb.RequestName(client=self.client, number=self.number))
        deadline = time.monotonic() + patience
        pause = 0.05
        while True:
            try:
                return rpc(request)
            except grpc.RpcError as error:
                reason = reason_of(error)
                is_open = error.code() in OPEN or reason in OPEN_REASONS
                if not is_open or time.monotonic() + pause > deadline:
                    if self.number == 1 or reason == "REQUEST_FORGOTTEN":
                        # The replicas may not know this client: then they take nothing but number 1.
                        self.client, self.number = uuid.uuid4().hex, 0
                    raise
            time.sleep(pause)
            pause = min(2 * pause, 1)


def main(endpoints: list[str]) -> None:
    sent = Once(endpoints).send("mail", b"to ada@example.com")
    print("sent item", sent.ids[0])


if __name__ == "__main__":
    main(sys.argv[1:])
