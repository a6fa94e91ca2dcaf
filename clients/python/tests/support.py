import contextlib
import subprocess
import sys
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest
from google.protobuf import any_pb2
from google.rpc import error_details_pb2, status_pb2

from ftqueue._plain import pb
from ftqueue.testing import redirect_apps

ROOT = Path(__file__).resolve().parents[3]
TIMEOUT = 60
both_transports = pytest.mark.parametrize("transport", ["connect", "grpc"])


def until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline, "it did not happen in time"
        time.sleep(0.05)
    return result


def counts(client, queue):
    found = client.get_queue(queue)
    return found.ready, found.leased, found.delayed, found.dead


def python(program, *arguments, **options):
    """Runs a program to its end, and returns what it printed."""
    command = [sys.executable, "-c", textwrap.dedent(program), *arguments]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False, **options)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


@contextlib.contextmanager
def running(*arguments, **options):
    """Python with these arguments, in the background."""
    with subprocess.Popen([sys.executable, "-u", *arguments], stdout=subprocess.PIPE, text=True, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def status_bytes(code, reason, metadata):
    detail = any_pb2.Any()
    detail.Pack(error_details_pb2.ErrorInfo(domain="ftqueue.v1", reason=reason, metadata=metadata))
    return status_pb2.Status(code=code.value[0], message="refused", details=[detail]).SerializeToString()


@contextlib.contextmanager
def emptied(cluster):
    """For tests that share a cluster: all apps send to it, and its queues are deleted afterwards."""
    client = cluster.client(timeout=30)
    with redirect_apps(client):
        yield cluster
    for queue in client.list_queues():
        client.delete_queue(queue.name)


class Refusal(Exception):
    def __init__(self, code, reason, message="refused", **metadata):
        self.code, self.reason, self.message, self.metadata = grpc.StatusCode[code], reason, message, metadata


class Fake(grpc.GenericRpcHandler):
    """A replica whose calls are these functions of the request. It records the requests, and knows no other call."""

    def __init__(self, **calls):
        self.calls, self.requests = calls, []
        self._server = grpc.server(ThreadPoolExecutor(4), handlers=[self])
        self.endpoint = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self):
        self._server.start()
        return self

    def __exit__(self, *_):
        self._server.stop(None).wait()

    def service(self, details):
        name = details.method.rpartition("/")[2]
        if name == "Check":
            return grpc.unary_unary_rpc_method_handler(lambda *_: b"\x08\x01")
        if name not in self.calls:
            return None

        def handle(data, context):
            request = getattr(pb, f"{name}Request").FromString(data)
            self.requests.append(request)
            try:
                return self.calls[name](request).SerializeToString()
            except Refusal as refusal:
                status = status_bytes(refusal.code, refusal.reason, refusal.metadata)
                context.set_trailing_metadata([("grpc-status-details-bin", status)])
                context.abort(refusal.code, refusal.message)

        return grpc.unary_unary_rpc_method_handler(handle)


def refuse(code, reason, **metadata):
    def call(_):
        raise Refusal(code, reason, **metadata)

    return call


def forward(endpoint, method, request):
    path, answer = pb.METHODS[method]
    with grpc.insecure_channel(endpoint) as channel:
        return answer.FromString(channel.unary_unary(path)(request.SerializeToString(), timeout=TIMEOUT))
