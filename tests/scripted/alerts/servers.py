"""A cluster and a Prometheus that scrapes it, both on free ports of loopback."""

import json
import random
import socket
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

REPLICAS = 3
LIMIT_SECONDS = 60
# Ports above the base. `ftqueue cluster` has gRPC from 1 on, and UDP from 101 on.
GRPC, METRICS, PROMETHEUS, UDP = 1, 11, 21, 101


@dataclass
class Cluster:
    binary: str
    endpoints: list[str]

    def call(self, *words: str, code: int = 0) -> str:
        """Runs a command, which must exit with this code. Gives its first line."""
        command = [self.binary, *words, "--endpoints", ",".join(self.endpoints), "--timeout", "30s"]
        ran = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_SECONDS, check=False)
        if ran.returncode != code:
            raise RuntimeError(f"{words} exited with {ran.returncode}: {ran.stderr}")
        return ran.stdout.partition("\n")[0]


@dataclass
class Prometheus:
    address: str

    def get(self, path: str, parameters: dict[str, str] | None = None) -> Any:
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters or {})}"
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with without_proxy.open(url, timeout=LIMIT_SECONDS) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            raise OSError(f"{path} {parameters}: {error.read().decode()}") from error

    def query(self, expression: str) -> list[tuple[dict[str, str], float]]:
        """The labels and the value of each series, now."""
        return [(it["metric"], float(it["value"][1])) for it in self.get("query", {"query": expression})["result"]]

    def scrapes_all(self) -> bool:
        try:
            return self.query("sum(ftqueue_serving)") == [({}, REPLICAS)]
        except OSError:
            return False


@contextmanager
def started(binary: str, rules: Path, work: Path) -> Iterator[tuple[Cluster, Prometheus]]:
    """Both servers, once Prometheus has seen all replicas serve."""
    base = free_base_port()
    grpc, metrics = ([f"127.0.0.1:{base + first + it}" for it in range(REPLICAS)] for first in (GRPC, METRICS))
    prometheus = Prometheus(f"127.0.0.1:{base + PROMETHEUS}")
    # JSON is YAML too.
    settings = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(rules)],
        "scrape_configs": [{"job_name": "ftqueue", "static_configs": [{"targets": metrics}]}],
    }
    (work / "prometheus.yml").write_text(json.dumps(settings))
    serve = [binary, "cluster", f"--base-port={base}", f"--metrics={metrics[0]}", f"--data={work / 'cluster'}"]
    scrape = ["prometheus", f"--config.file={work / 'prometheus.yml'}", f"--storage.tsdb.path={work / 'samples'}"]
    scrape.append(f"--web.listen-address={prometheus.address}")
    with running(serve, work / "cluster.log"), running(scrape, work / "prometheus.log"):
        if not soon(prometheus.scrapes_all):
            raise RuntimeError("Prometheus does not see all replicas serve")
        yield Cluster(binary, grpc), prometheus


@contextmanager
def running(command: list[str], log: Path) -> Iterator[None]:
    with log.open("w") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
    try:
        yield
    except Exception:
        print(f"--- {log.name}\n{log.read_text()}")
        raise
    finally:
        process.terminate()
        try:
            process.wait(LIMIT_SECONDS)
        finally:
            process.kill()


def soon(holds: Callable[[], bool]) -> bool:
    """Waits for a condition. False if it does not come in time."""
    deadline = time.monotonic() + LIMIT_SECONDS
    while not holds():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def free_base_port() -> int:
    """A base whose ports are all free now, below those that the system hands out by itself."""
    offsets = [PROMETHEUS, *(first + it for first in (GRPC, METRICS, UDP) for it in range(REPLICAS))]
    for _ in range(100):
        base = random.randrange(20_000, 32_000)
        if all(is_free(base + offset) for offset in offsets):
            return base
    raise RuntimeError("no free ports")


def is_free(port: int) -> bool:
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as candidate:
            try:
                candidate.bind(("127.0.0.1", port))
            except OSError:
                return False
    return True
