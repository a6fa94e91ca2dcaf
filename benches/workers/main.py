"""The throughput of one worker of each language, with empty jobs. run.sh starts this."""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import ftqueue
from ftqueue.testing import Cluster

HERE = Path(__file__).parent
QUEUE = "default"
JOB = ftqueue.NewItem("{}", headers={"task": "empty"})
# Seconds without a finished job, after which the run fails.
STALL = 60


def drain(client: ftqueue.Client, worker: subprocess.Popen[bytes], jobs: int) -> float:
    """Jobs a second, from when the queue opens until its last ack."""
    client.set_queue(QUEUE, paused=True, max_attempts=1)
    client.push(QUEUE, [JOB] * jobs)
    began = moved = time.monotonic()
    client.set_queue(QUEUE, paused=False)
    left = jobs
    while left:
        time.sleep(0.02)
        queue = client.get_queue(QUEUE)
        if queue.dead or queue.delayed or worker.poll() is not None or time.monotonic() > moved + STALL:
            raise RuntimeError(f"{worker.args!r} has not finished its jobs")
        if queue.ready + queue.leased < left:
            left, moved = queue.ready + queue.leased, time.monotonic()
    return jobs / (time.monotonic() - began)


def throughput(cluster: Cluster, command: list[str], jobs: int) -> float:
    with (
        cluster.client(timeout=STALL) as client,
        tempfile.TemporaryFile("w+") as log,
        subprocess.Popen(command, env=os.environ | cluster.environment, stdout=log, stderr=log) as worker,
    ):
        try:
            drain(client, worker, 1)
            return drain(client, worker, jobs)
        except RuntimeError as error:
            log.seek(0)
            sys.exit(f"{log.read()}{error}")
        finally:
            worker.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("go_worker")
    for name, default in {"jobs": 30_000, "concurrency": 8, "rounds": 3, "replicas": 3}.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    commands = {
        "Python": [sys.executable, str(HERE / "empty.py")],
        "TypeScript": ["node", str(HERE / "empty.mjs")],
        "Go": [options.go_worker],
    }
    rates: dict[str, list[float]] = {language: [] for language in commands}
    with Cluster(options.replicas, program=options.binary) as cluster:
        for _ in range(options.rounds):
            for language, command in commands.items():
                rates[language].append(throughput(cluster, [*command, str(options.concurrency)], options.jobs))
    print(f"{options.jobs:,} empty jobs, concurrency {options.concurrency}, {options.replicas} replicas")
    for language, rounds in rates.items():
        rate = statistics.median(rounds)
        ratio = rate / statistics.median(rates["Python"])
        print(f"{language}: {rate:,.0f} jobs/s ({min(rounds):,.0f} to {max(rounds):,.0f}), {ratio:.2f} times Python's")


if __name__ == "__main__":
    main()
