"""Clusters for tests: a real one and a fake. The pytest fixtures are `ftqueue_cluster` and `ftqueue_fake`."""

import asyncio
import contextlib
import os
import secrets
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Self, Unpack

from ._fake.cluster import FakeCluster, RunOptions
from ._fake.program import find
from ._fake.sent import Sent
from ._plain.settings import ClientOptions
from ._tasks.app import App, redirect_apps
from ._tasks.worker import WorkOptions
from .client import AsyncClient, Client
from .errors import Unavailable, Unsupported

__all__ = ["Cluster", "FakeCluster", "RunOptions", "Sent", "redirect_apps"]

_START_TIMEOUT = 60
# Below the ports that systems give to whoever asks for any, as each replica does for its links to the others.
_RING_PORTS = range(10_000, 20_000)


class Cluster:
    """Replicas on free ports of 127.0.0.1, with a temporary folder. They never outlive this process.

    `with` starts the cluster, waits until all replicas serve, and removes it at the end.

    Args:
        replicas: 1, 3, 5, 7 or 9.
        program: The program `ftqueue`. By default FTQUEUE_BINARY, or that of the wheel `ftqueue-bin`, or that in PATH.
        secure: Require TLS and a token. The files are in `folder / "certs"`.

    Attributes:
        endpoints: `HOST:PORT` of each replica.
        options: What a client needs besides the endpoints.
        environment: The same as FTQUEUE_* variables, for other processes.
        folder: Has the replicas' data and logs.
    """

    def __init__(self, replicas: int = 3, *, program: str | os.PathLike[str] | None = None, secure: bool = False):
        self.program = os.fspath(program or find())
        self._size = replicas
        self._secure = secure
        # As a variable, so that a flag can replace it.
        self._variables = {"FTQUEUE_MEMORY": "256MiB"}
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as self._cleanup:
            self.folder = Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="ftqueue-")))
            self._cleanup.callback(lambda: [self.kill(replica) for replica in list(self._processes)])
            self.endpoints = [self._reserve_tcp_port() for _ in range(self._size)]
            self._ring = [self._reserve_udp_port() for _ in range(self._size)]
            self._prepare_secrets()
            init = [self.program, "init", "--data", str(self.folder / "replica-0")]
            subprocess.run(init, capture_output=True, env=_without_settings(), check=False)
            for replica in range(self._size):
                self.start(replica)
            self.wait()
            self._cleanup = self._cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def client(self, **options: Unpack[ClientOptions]) -> Client:
        """A new client of this cluster. It is closed with the cluster."""
        return self._cleanup.enter_context(Client(self.endpoints, **(self.options | options)))

    def async_client(self, **options: Unpack[ClientOptions]) -> AsyncClient:
        """The same for asyncio."""
        return self._cleanup.enter_context(AsyncClient(self.endpoints, **(self.options | options)))

    def run(self, app: App, **options: Unpack[WorkOptions]) -> None:
        """Runs the app's jobs on this cluster until none is ready. The first exception of a job is raised.

        The options are those of `App.run`. `until_empty`, `raise_errors` and `retry_at_once` are true by default.
        """
        asyncio.run(self.work(app, **options))

    async def work(self, app: App, **options: Unpack[WorkOptions]) -> None:
        """`run` for asyncio."""
        for_tests = WorkOptions(until_empty=True, raise_errors=True, retry_at_once=True)
        with redirect_apps(self.client(timeout=30)):
            # With an event, the worker leaves Ctrl-C to the test runner.
            await app.work(stop=asyncio.Event(), **(for_tests | options))

    def start(self, replica: int, *flags: str) -> None:
        """Starts a replica that was killed, with its data and these further flags of `serve`. It does not wait."""
        if replica in self._processes:
            raise RuntimeError(f"replica {replica} runs already")
        data = self.folder / f"replica-{replica}"
        data.mkdir(exist_ok=True)
        ring = ",".join(f"{id}={address}" for id, address in enumerate(self._ring))
        command = [self.program, "serve", "--id", str(replica), "--cluster", ring, "--listen", self.endpoints[replica]]
        command += ["--data", str(data), "--stop-with-stdin", *self._flags, *flags]
        variables = _without_settings() | self._variables
        with data.with_suffix(".log").open("ab") as log:
            self._processes[replica] = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=log, stderr=log, env=variables, start_new_session=True
            )

    def kill(self, replica: int) -> None:
        """Kills a replica with SIGKILL."""
        with self._processes.pop(replica) as process:
            process.kill()

    def pause(self, replica: int) -> None:
        """Stops a replica with SIGSTOP. Its connections stay open, as those of a machine that hangs do."""
        self._processes[replica].send_signal(signal.SIGSTOP)

    def resume(self, replica: int) -> None:
        """Lets a paused replica go on."""
        self._processes[replica].send_signal(signal.SIGCONT)

    def wait(self) -> None:
        """Waits until all replicas that were started serve. Raises `RuntimeError` with the log of one that does not."""
        deadline = time.monotonic() + _START_TIMEOUT
        for replica in self._processes:
            with Client(self.endpoints[replica], **(self.options | {"timeout": 1})) as client:
                client._session.shared.connections().replicas.warns_if_alone = False
                while not _serves(client):
                    # This one may only be waiting for another.
                    for other, process in self._processes.items():
                        if (code := process.poll()) is not None:
                            raise RuntimeError(f"replica {other} does not serve: exit code {code}{self._log(other)}")
                    if time.monotonic() > deadline:
                        logs = "".join(map(self._log, self._processes))
                        raise RuntimeError(f"replica {replica} does not serve:{logs}")
                    time.sleep(0.02)

    def _log(self, replica: int) -> str:
        path = self.folder / f"replica-{replica}.log"
        return f"\n--- {path.name}\n{path.read_text(errors='replace')[-2000:]}"

    def _reserve_udp_port(self) -> str:
        """A replica shares its UDP port with nobody. So the TCP port of that number keeps other clusters off it."""
        for _ in range(1000):
            address = ("127.0.0.1", secrets.choice(_RING_PORTS))
            with contextlib.ExitStack() as lock, socket.socket(type=socket.SOCK_DGRAM) as probe:
                try:
                    lock.enter_context(socket.socket()).bind(address)
                    probe.bind(address)
                except OSError:
                    continue
                self._cleanup.push(lock.pop_all())
                return f"127.0.0.1:{address[1]}"
        raise RuntimeError(f"no port from {_RING_PORTS[0]} to {_RING_PORTS[-1]} is free")

    def _reserve_tcp_port(self) -> str:
        reserved = self._cleanup.enter_context(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        endpoint = f"127.0.0.1:{reserved.getsockname()[1]}"
        # Linux lets the replica listen beside this socket, which keeps others off the port while the replica is down.
        if os.uname().sysname != "Linux":
            reserved.close()
        return endpoint

    def _prepare_secrets(self) -> None:
        certs = self.folder / "certs"
        self.options = ClientOptions(tls_ca=None, tls_name=None, tls_cert=None, tls_key=None, token_file=None)
        self.environment = {"FTQUEUE_ENDPOINTS": ",".join(self.endpoints)}
        files = {"cluster-key-file": "cluster.key"}
        if self._secure:
            command = [self.program, "certs", str(certs), "--names", "localhost,127.0.0.1"]
            subprocess.run(command, check=True, capture_output=True, env=_without_settings())
            files |= {"callers": "callers.toml", "tls-cert": "replica.pem", "tls-key": "replica.key"}
            ca, token = str(certs / "ca.pem"), str(certs / "admin.token")
            self.options |= {"tls_ca": ca, "token_file": token}
            self.environment |= {"FTQUEUE_TLS_CA": ca, "FTQUEUE_TOKEN_FILE": token}
        else:
            certs.mkdir()
            (certs / "cluster.key").touch(0o600)
            (certs / "cluster.key").write_text(secrets.token_hex(32))
        self._flags = [f"--{flag}={certs / name}" for flag, name in files.items()]


def _serves(client: Client) -> bool:
    try:
        return bool(client.status().get("serving"))
    except Unavailable:
        return False
    except Unsupported as error:
        # A new cluster needs a moment for its upgrade. An older program never gets there.
        if "waiting_for" in error.metadata:
            return False
        raise


def _without_settings() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not name.startswith("FTQUEUE_")}
