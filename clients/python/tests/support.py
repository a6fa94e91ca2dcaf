import contextlib
import http.client
import http.server
import json
import socket
import socketserver
import subprocess
import sys
import textwrap
import threading
import time
from pathlib import Path

from ftqueue._plain import pb
from ftqueue.testing import redirect_apps

ROOT = Path(__file__).resolve().parents[3]
TIMEOUT = 60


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
        self.code, self.reason, self.message, self.metadata = code, reason, message, metadata


class Server(socketserver.ThreadingTCPServer):
    """It serves from its creation on. Its connections end with it."""

    daemon_threads, request_queue_size = True, 128

    def __init__(self, handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.endpoint = f"127.0.0.1:{self.server_address[1]}"
        self._accepted = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def process_request(self, request, client_address):
        self._accepted.append(request)
        super().process_request(request, client_address)

    def handle_error(self, request, client_address):
        # A caller can leave at any time.
        if not isinstance(sys.exception(), OSError):
            super().handle_error(request, client_address)

    def server_close(self):
        self.shutdown()
        for connection in self._accepted:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        super().server_close()


class Fake(Server):
    """A replica whose calls are these functions of the request. It records their requests.

    It passes the checks of its health and its release, and knows no other call.
    """

    def __init__(self, **calls):
        self.calls, self.requests = calls, []
        super().__init__(_FakeHandler)

    def answer(self, name, data):
        if name in self.calls:
            request = getattr(pb, f"{name}Request").FromString(data)
            self.requests.append(request)
            return self.calls[name](request).SerializeToString()
        if name not in ("Check", "CheckRelease"):
            raise Refusal("UNIMPLEMENTED", "METHOD_UNKNOWN")
        return b"\x08\x01" if name == "Check" else b""


class _FakeHandler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def do_POST(self):
        data = self.rfile.read(int(self.headers["content-length"]))
        try:
            status, kind, body = 200, "proto", self.server.answer(self.path.rpartition("/")[2], data)
        except Refusal as refusal:
            status, kind, body = 500, "json", json.dumps(vars(refusal) | {"code": refusal.code.lower()}).encode()
        head = f"HTTP/1.1 {status} \r\ncontent-type: application/{kind}\r\ncontent-length: {len(body)}\r\n\r\n"
        self.wfile.write(head.encode() + body)


def refuse(code, reason, **metadata):
    def call(_):
        raise Refusal(code, reason, **metadata)

    return call


def forward(endpoint, method, request):
    path, answer = pb.METHODS[method]
    with contextlib.closing(http.client.HTTPConnection(endpoint, timeout=TIMEOUT)) as connection:
        connection.request("POST", path, request.SerializeToString(), {"content-type": "application/proto"})
        if (response := connection.getresponse()).status == 200:
            return answer.FromString(response.read())
        error = json.load(response)
    raise Refusal(error["code"].upper(), error["reason"], error["message"], **error["metadata"])
