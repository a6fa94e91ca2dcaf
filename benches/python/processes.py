"""The throughput of a Python worker with 0, 1 and 2 child processes, in one run. See benches/README.md."""

import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

import ftqueue
from ftqueue.testing import Cluster

ROUNDS = 3
# By kind: how many jobs, and the steps of each.
KINDS = {"CPU-bound": (300, 500_000), "empty": (10_000, 0)}
app = ftqueue.App()


@app.task
def compute(job: ftqueue.Job, steps: int) -> None:
    sum(step * step for step in range(steps))


def throughput(cluster: Cluster, processes: int, jobs: int, steps: int) -> float:
    """Jobs a second, from the worker's start to its exit."""
    with cluster.client() as client:
        client.push("default", [compute.item(steps)] * jobs)
        command = [sys.executable, "-m", "ftqueue", "processes", "--until-empty", "--processes", str(processes)]
        variables = os.environ | cluster.environment
        began = time.monotonic()
        subprocess.run(command, cwd=Path(__file__).parent, env=variables, check=True, capture_output=True)
        seconds = time.monotonic() - began
        if client.list_items("default"):
            sys.exit("the worker has left jobs")
    return jobs / seconds


def machine_ratio() -> float:
    """What two bare processes compute against one. Virtual cores can share a real one, and no worker gains more than this."""

    def seconds(count: int) -> float:
        began = time.monotonic()
        command = [sys.executable, "-c", "sum(step * step for step in range(30_000_000))"]
        for process in [subprocess.Popen(command) for _ in range(count)]:
            process.wait()
        return time.monotonic() - began

    return 2 * seconds(1) / seconds(2)


def main() -> None:
    print(f"two bare processes: {statistics.median(machine_ratio() for _ in range(ROUNDS)):.2f} times the work of one")
    with Cluster(replicas=1) as cluster:
        for kind, load in KINDS.items():
            rounds = [[throughput(cluster, processes, *load) for processes in range(3)] for _ in range(ROUNDS)]
            medians = [statistics.median(rates) for rates in zip(*rounds, strict=True)]
            for processes, rate in enumerate(medians):
                print(f"{kind}, --processes {processes}: {rate:,.1f} jobs/s, {rate / medians[1]:.2f} times that of 1")


if __name__ == "__main__":
    main()
