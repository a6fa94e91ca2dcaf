"""Connect and its pool of connections."""

import asyncio
import contextlib
import http.server
import json
import select
import socket
import threading
import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from support import TIMEOUT, Fake, Server, counts, python, until

import ftqueue
from ftqueue import Client
from ftqueue._plain import pb, search
from ftqueue._plain.transport import connection, dialer
from ftqueue._plain.transport.pool import MAX_CONNECTIONS
from ftqueue.testing import Cluster

pytestmark = pytest.mark.ftqueue(replicas=1)
BEAT = b"HTTP/1.1 102 Processing\r\n\r\n"
HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/proto\r\n"
LAST = HEAD + b"Connection: close\r\nContent-Length: 0\r\n\r\n"


def address(endpoint: str) -> tuple[str, int]:
    return "127.0.0.1", int(endpoint.rpartition(":")[2])


class Balancer(Server):
    """Leads each new TCP connection to `target`. It drops all bytes of those in `silent`."""

    def __init__(self, target: str) -> None:
        self.target, self.accepted = target, 0
        self.open: set[socket.socket] = set()
        self.silent: set[socket.socket] = set()
        super().__init__(self._relay)

    def _relay(self, near: socket.socket, *_: object) -> None:
        self.accepted += 1
        self.open.add(near)
        with contextlib.suppress(OSError), socket.create_connection(address(self.target)) as far:
            while data := (source := select.select([near, far], [], [])[0][0]).recv(1 << 16):
                if near not in self.silent:
                    (far if source is near else near).sendall(data)
        self.open.remove(near)


@pytest.fixture
def balancer(cluster: Cluster) -> Iterator[Balancer]:
    with Balancer(cluster.endpoints[0]) as balancer:
        yield balancer


def responding(response: bytes, paths: list[str], beat: bytes = BEAT, after: float = 0) -> Server:
    """It is healthy. It answers any other request with these bytes, and closes."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["content-length"]))
            paths.append(self.path.rpartition("/")[2])
            self.close_connection = not self.path.endswith(("/Check", "/CheckRelease"))
            time.sleep(after * self.close_connection)
            self.wfile.write(response if self.close_connection else beat + HEAD + b"Content-Length: 2\r\n\r\n\x08\x01")

    return Server(Handler)


def test_the_package_needs_no_grpc(cluster: Cluster) -> None:
    program = """
        import asyncio, sys
        sys.modules["grpc"] = None
        import ftqueue

        async def main():
            client = ftqueue.AsyncClient(timeout=30)
            waiting = asyncio.gather(*(client.receive("q", wait=30) for _ in range(40)))
            while int((await client.status()).get("open_calls", 0)) < 40 and not waiting.done():
                await asyncio.sleep(0.01)
            await client.push("q", ["x"] * 40)
            print(sum(map(len, await waiting)))

        asyncio.run(main())
    """
    assert python(program) == "40\n"


def assert_refused_at_once(client: Client, cure: str) -> None:
    began = time.monotonic()
    with pytest.raises(ftqueue.Unsupported, match=cure) as caught:
        client.send("q", "x")
    assert (caught.value.reason, caught.value.outcome) == ("CONNECT_DISABLED", "not_executed")
    assert time.monotonic() - began < TIMEOUT / 4


def test_a_replica_without_connect_is_named_at_once_or_passed_by(cluster: Cluster) -> None:
    cluster.kill(0)
    cluster.start(0, "--no-connect")
    until(lambda: "--no-connect" in str(pytest.raises(ftqueue.Error, cluster.client(timeout=1).status).value))
    assert_refused_at_once(cluster.client(timeout=TIMEOUT), "--no-connect.*start the replica without that flag")
    with Cluster(1) as other:
        assert Client([*cluster.endpoints, *other.endpoints], timeout=TIMEOUT).send("q", "x") == 1


@pytest.mark.parametrize(
    "response", [b"\0\0\0\x04\0\0\0\0\0", b"HTTP/1.1 415 No\r\nContent-Length: 0\r\n\r\n"], ids=["HTTP/2", "415"]
)
def test_a_proxy_that_takes_only_grpc_is_named_at_once(response: bytes) -> None:
    with Server(lambda caller, *_: caller.recv(1 << 16) and caller.sendall(response)) as proxy:
        assert_refused_at_once(Client(proxy.endpoint, timeout=TIMEOUT), "takes only gRPC.*needs HTTP/1.1")


def test_a_burst_has_few_connections_and_gives_them_back(balancer: Balancer) -> None:
    client = ftqueue.AsyncClient(balancer.endpoint, timeout=60, failover_after=30)

    async def burst() -> list[int | None]:
        return await asyncio.gather(*(client.send("q", "x") for _ in range(200)))

    with ThreadPoolExecutor(3) as loops:
        ids = [id for some in loops.map(lambda _: asyncio.run(burst()), range(3)) for id in some]
    assert sorted(ids) == list(range(1, 601))
    # One more can be open to learn the endpoints.
    assert 1 < len(balancer.open) <= MAX_CONNECTIONS + 1
    until(lambda: len(balancer.open) == 1)
    client.close()
    until(lambda: not balancer.open)


def test_many_waiting_receives_hold_up_no_call(balancer: Balancer) -> None:
    async def main() -> None:
        client = ftqueue.AsyncClient(balancer.endpoint, timeout=30, failover_after=30)
        waiting = [asyncio.create_task(client.receive(f"q{at}", wait=600)) for at in range(3 * MAX_CONNECTIONS)]
        while int((await client.status()).get("open_calls", 0)) < len(waiting):
            await asyncio.sleep(0.01)
        while waiting:
            await client.send(f"q{len(waiting) - 1}", "x")
            assert len(await asyncio.wait_for(waiting.pop(), 30)) == 1
        until(lambda: len(balancer.open) == 1)

    asyncio.run(main())


def test_a_receive_does_not_queue_behind_other_calls() -> None:
    goes_on = threading.Event()
    calls = {
        "Renew": lambda _: goes_on.wait(TIMEOUT) and pb.RenewResponse(),
        "Receive": lambda _: pb.ReceiveResponse(items=[pb.Item(id=7)]),
    }
    with Fake(**calls) as fake, ThreadPoolExecutor(2 * MAX_CONNECTIONS) as threads:
        client = Client(fake.endpoint, timeout=10 * TIMEOUT)
        renewals = [threads.submit(client.renew, [1]) for _ in range(2 * MAX_CONNECTIONS)]
        until(lambda: len(fake.requests) == MAX_CONNECTIONS)
        assert [item.id for item in client.receive("q")] == [7]
        assert not any(renewal.done() for renewal in renewals)
        goes_on.set()


def test_receives_give_way_if_the_replica_has_no_more_connections(cluster: Cluster) -> None:
    client, quota = cluster.client(timeout=10), {"resource": "connections", "holder": "127.0.0.1", "limit": 6}
    url = f"http://{cluster.endpoints[0]}/ftqueue.v1.FTQueueAdmin/SetQuota"
    with ThreadPoolExecutor(12) as threads, client:
        waiting = [threads.submit(client.receive, "q", wait=600) for _ in range(12)]
        until(lambda: int(cluster.client().status().get("open_calls", 0)) == 12)
        request = urllib.request.Request(url, json.dumps(quota).encode(), {"content-type": "application/json"})
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT).close()
        # The replica has closed the others, whose receives come again.
        until(lambda: int(client.status().get("open_calls", 0)) <= 6)
        for _ in range(20):
            client.send("other", "x")
            time.sleep(0.1)
        client.push("q", ["x"] * 12)
        assert [len(each.result(TIMEOUT)) for each in waiting] == [1] * 12


def test_receives_leave_half_of_the_open_files(cluster: Cluster) -> None:
    program = """
        import asyncio, resource, ftqueue
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200))

        async def main():
            client = ftqueue.AsyncClient(timeout=30)
            waiting = asyncio.gather(*(client.receive("q", wait=50) for _ in range(250)))
            while int((await client.status()).get("open_calls", 0)) < 100:
                await asyncio.sleep(0.01)
            open(ftqueue.__file__).close()
            await client.push("q", ["x"] * 250)
            print(sum(map(len, await waiting)))

        asyncio.run(main())
    """
    assert python(program) == "250\n"


def test_a_plain_call_in_a_coroutine_does_not_wait_for_the_tasks_that_it_blocks(client: Client) -> None:
    async def main() -> None:
        client.send("q", "x")
        tasks = [asyncio.create_task(ftqueue.AsyncClient.send(client, "q", "x")) for _ in range(2 * MAX_CONNECTIONS)]
        await asyncio.sleep(0)
        with contextlib.closing(client):
            # Unlike a send, it gets no second try on another link.
            client.delete_queue("q")
            await asyncio.gather(*tasks)

    asyncio.run(main())


def test_a_long_wait_is_no_silence_but_a_silent_connection_is_left(balancer: Balancer, client: Client) -> None:
    behind = Client(balancer.endpoint, timeout=60)
    with ThreadPoolExecutor(1) as thread:
        waiting = thread.submit(behind.receive, "q", wait=40, lease=1)
        with pytest.raises(TimeoutError):
            waiting.result(timeout=2.5)
        # One for the Receive, and one to learn the endpoints.
        assert balancer.accepted <= 2
        balancer.silent |= balancer.open
        client.push("q", ["for the silent call", "x"])
        assert len(waiting.result(timeout=3)) == 1


def test_a_name_leads_past_an_address_that_is_silent(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        addresses = [(socket.AF_INET, silent.getsockname()), (socket.AF_INET, address(cluster.endpoints[0]))]
        monkeypatch.setattr(search, "resolve", lambda _: addresses)
        assert cluster.client(failover_after=60, timeout=20).send("q", "x") == 1


def test_a_client_that_gets_the_port_of_a_stopped_replica_leaves_it_free(monkeypatch: pytest.MonkeyPatch) -> None:
    class Unlucky(socket.socket):
        def connect(self, to: Any) -> None:
            self.bind(to)
            super().connect(to)

    with socket.create_server(("127.0.0.1", 0)) as stopped:
        place = stopped.getsockname()
    monkeypatch.setattr(socket, "socket", Unlucky)
    with pytest.raises(ftqueue.Error, match="refused"):
        Client(f"127.0.0.1:{place[1]}", timeout=0.5).send("q", "x")
    socket.create_server(place).close()


def test_a_reconnect_follows_the_name_and_outlasts_an_outage_of_dns(monkeypatch: pytest.MonkeyPatch) -> None:
    def resolve(_: str) -> list[dialer.Address]:
        if not listed:
            raise socket.gaierror
        return [(socket.AF_INET, address(listed.endpoint))]

    monkeypatch.setattr(search, "resolve", resolve)
    monkeypatch.setattr(dialer, "resolve", resolve)
    at_old, at_new = list[str](), list[str]()
    with responding(LAST, at_old) as old, responding(LAST, at_new) as new:
        client = Client(old.endpoint, timeout=30, failover_after=30)
        for listed in (old, None, new):
            client.delete_queue("q")
    assert (at_old.count("DeleteQueue"), at_new.count("DeleteQueue")) == (2, 1)


def test_a_reconnect_reads_the_token_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    exchange, sent = connection.Connection.exchange, []
    monkeypatch.setattr(connection.Connection, "exchange", lambda *given: sent.append(given[1]) or exchange(*given))
    (file := tmp_path / "token").write_text("ftq_old" + 40 * "x")
    with responding(LAST, []) as server:
        client = Client(server.endpoint, token_file=file, timeout=30, failover_after=30)
        client.delete_queue("q")
        file.write_text("ftq_new" + 40 * "x")
        client.delete_queue("q")
    assert [b"Bearer ftq_new" in request for request in sent if b"/DeleteQueue" in request] == [False, True]


@pytest.mark.parametrize("spoil", [Path.unlink, lambda file: file.write_text("")], ids=["missing", "empty"])
def test_the_last_good_token_outlasts_its_file(tmp_path: Path, caplog: pytest.LogCaptureFixture, spoil: Any) -> None:
    (file := tmp_path / "token").touch()
    with responding(LAST, []) as server:
        with pytest.raises(ftqueue.Error, match="expected one token"):
            Client(server.endpoint, token_file=file, timeout=1).delete_queue("q")
        for times in (1, 2):
            file.write_text("ftq_good")
            client = Client(server.endpoint, token_file=file, timeout=10, failover_after=30)
            spoil(file)
            client.delete_queue("q")
            client.delete_queue("q")
            assert caplog.text.count("last good token") == times


@pytest.mark.parametrize(
    ("response", "message"),
    [
        (b"", "closed the connection"),
        (HEAD + b"Content-Length: 9\r\n\r\n\x08\x01", "closed the connection"),
        (b"\0\0\0\x04\0\0\0\0\0", "not HTTP/1.1"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", "HTTP 200"),
        (b'HTTP/1.1 502 Bad Gateway\r\nContent-Length: 10\r\n\r\n{"code":1}', "HTTP 502"),
        pytest.param(HEAD + b"Content-Length: 99999999\r\n\r\n" + bytes(17 << 20), "over 16 MiB", id="endless"),
    ],
)
def test_a_broken_response_is_an_unknown_outcome_and_no_reason_to_send_again(response: bytes, message: str) -> None:
    paths: list[str] = []
    with responding(response, paths) as server, pytest.raises(ftqueue.Unavailable, match=message) as caught:
        Client(server.endpoint, timeout=30, failover_after=30).delete_queue("q")
    assert (caught.value.reason, caught.value.outcome) == ("CONNECTION_LOST", "unknown")
    assert paths.count("DeleteQueue") == 1


def test_a_proxy_without_http_2_needs_no_heartbeats() -> None:
    body = pb.PushResponse(ids=[7]).SerializeToString()
    chunks = b"".join(b"1\r\n%c\r\n" % byte for byte in body)
    response = HEAD + b"Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks + b"0\r\n\r\n"
    with responding(response, [], beat=b"", after=0.7) as proxy:
        assert Client(proxy.endpoint, failover_after=0.5).send("q", "x") == 7


def test_an_interrupt_in_the_parser_reaches_the_caller(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    on_header, interrupts = connection._Reader.on_header, [KeyboardInterrupt]

    def interrupted(*arguments: Any) -> None:
        if interrupts and threading.current_thread() is caller:
            raise interrupts.pop()
        on_header(*arguments)

    # The interrupt must hit the send, and not the check before it.
    client._session.shared.is_checked = True
    caller = threading.current_thread()
    monkeypatch.setattr(connection._Reader, "on_header", interrupted)
    with pytest.raises(KeyboardInterrupt):
        client.send("q", "x")
    assert client.send("q", "x") == 2


@pytest.mark.ftqueue(replicas=1, secure=True)
@pytest.mark.parametrize("like_windows", [False, True])
def test_long_bodies_and_cancelled_calls(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, like_windows: bool) -> None:
    async def main() -> None:
        if like_windows:
            monkeypatch.delattr(select, "poll")
            loop = asyncio.get_running_loop()
            loop.add_reader = asyncio.AbstractEventLoop().add_reader
        client, body = cluster.async_client(timeout=30), bytes(range(250)) * 4000
        waiting = asyncio.create_task(client.receive("q", wait=600))
        while not (await client.status()).get("open_calls"):
            pass
        waiting.cancel()
        with pytest.raises(ftqueue.InvalidRequest):
            await client.send("q", 8 * body)
        await client.send("q", body)
        assert [item.body for item in await client.receive("q", wait=10)] == [body]

    asyncio.run(main())
    assert counts(cluster.client(), "q") == (0, 1, 0, 0)
