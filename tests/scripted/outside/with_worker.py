"""The Python worker of the examples: what it does, and what it gives back"""

import os
import subprocess
import sys
import threading
from pathlib import Path

import grpc
from checks import Checks
from dev_cluster import DevCluster
from ftqueue.v1 import queues_pb2 as pb
from ftqueue.v1 import queues_pb2_grpc

ROOT = Path(__file__).resolve().parents[3]
WORKER = ROOT / "examples" / "python" / "worker.py"
SECONDS = 30


def run(checks: Checks, cluster: DevCluster) -> None:
    queues = queues_pb2_grpc.QueuesStub(grpc.insecure_channel(cluster.endpoints[0]))
    environment = os.environ | {"PYTHONPATH": str(ROOT / "clients" / "python" / "src")}
    with subprocess.Popen(
        [sys.executable, str(WORKER), "mail", *cluster.endpoints], stdout=subprocess.PIPE, text=True, env=environment
    ) as worker:
        # Else a worker that prints nothing would hold up everything.
        limit = threading.Timer(SECONDS, worker.kill)
        limit.start()
        try:
            items = [pb.NewItem(body=body) for body in (b"\xff", b"good")]
            queues.Push(pb.PushRequest(queue="mail", items=items), timeout=10)
            checks.equal("what the worker prints", worker.stdout and worker.stdout.readline(), "good\n")
            # The first one was given back before the second was received.
            listed = queues.ListItems(pb.ListItemsRequest(queue="mail"), timeout=10).items
            errors = [item.last_error for item in listed if item.body == b"\xff"]
            checks.true("why the other failed", "UnicodeDecodeError" in "".join(errors), errors)
        finally:
            limit.cancel()
            worker.kill()
