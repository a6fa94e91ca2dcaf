"""A cluster and a Prometheus that scrapes it, both on free ports of loopback."""

import json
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

from dev_cluster import REPLICAS, DevCluster
from ports import free_base_port

LIMIT_SECONDS = 60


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
def started(binary: str, rules: Path, work: Path) -> Iterator[tuple[DevCluster, Prometheus]]:
    """Both servers, once Prometheus has seen all replicas serve."""
    base = free_base_port()
    metrics = [f"127.0.0.1:{base + 1 + replica}" for replica in range(REPLICAS)]
    prometheus = Prometheus(f"127.0.0.1:{base + 101}")
    # JSON is YAML too.
    settings = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(rules)],
        "scrape_configs": [{"job_name": "ftqueue", "static_configs": [{"targets": metrics}]}],
    }
    (work / "prometheus.yml").write_text(json.dumps(settings))
    scrape = ["prometheus", f"--config.file={work / 'prometheus.yml'}", f"--storage.tsdb.path={work / 'samples'}"]
    scrape.append(f"--web.listen-address={prometheus.address}")
    with DevCluster(binary, work, f"--metrics={metrics[0]}") as cluster, running(scrape, work / "prometheus.log"):
        if not soon(prometheus.scrapes_all):
            raise RuntimeError("Prometheus does not see all replicas serve")
        yield cluster, prometheus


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
