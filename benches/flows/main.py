"""A backlog of flows on little memory, while another queue sends. benches/README.md describes the method."""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

import ftqueue
from ftqueue.testing import Cluster, redirect_apps
from tasks import flow

# The run fails if no flow ends for so many seconds.
PATIENCE = 600
# So many jobs stay in the other queue. On 128 MiB, it is then too large for the reserve of small queues.
OTHER_JOBS = 2000


class Replicas(Cluster):
    memory = ""

    def start(self, replica: int, *flags: str) -> None:
        super().start(replica, "--memory", self.memory, *flags)


def watch(client: ftqueue.Client, flows: int) -> tuple[list[float], int, int]:
    """The times at which the flows ended, the count of the other queue's sends, and that of their refusals."""
    ends: list[float] = []
    sends = refusals = 0
    deadline = time.monotonic() + PATIENCE
    while len(ends) < flows:
        sends += 1
        try:
            client.push("other", ["x" * 200] * 10)
            client.ack(client.receive("other", max_items=10, wait=0))
        except ftqueue.Full:
            refusals += 1
        if jobs := client.receive("finished", max_items=100, wait=0.1):
            ends += [json.loads(job.body)["at"] for job in jobs]
            client.ack(jobs)
            deadline = time.monotonic() + PATIENCE
        if (queue := client.get_queue("default")).dead or time.monotonic() > deadline:
            sys.exit(f"only {len(ends)} flows have ended: {queue}")
    return ends, sends, refusals


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the program ftqueue")
    parser.add_argument("--flows", type=int, default=1000, help="default: 1000")
    parser.add_argument("--children", type=int, default=1000, help="of each flow (default: 1000)")
    parser.add_argument("--memory", default="128MiB", help="of each replica (default: 128MiB)")
    parser.add_argument("--replicas", type=int, default=1, help="default: 1")
    parser.add_argument("--processes", type=int, default=2, help="of the worker (default: 2)")
    parser.add_argument("--go", action="store_true", help="run Go workers in place of Python's")
    options = parser.parse_args()

    cluster = Replicas(options.replicas, program=options.binary)
    cluster.memory = options.memory
    with cluster, redirect_apps(client := cluster.client(timeout=60)):
        client.push("other", ["x" * 200] * OTHER_JOBS)
        flow.send_many([{"children": options.children}] * options.flows)
        command = [sys.executable, "-m", "ftqueue", "tasks", "--processes", str(options.processes)]
        commands = [[os.environ["FLOWS_GO_WORKER"]]] * options.processes if options.go else [command]
        began, variables = time.time(), os.environ | cluster.environment
        with contextlib.ExitStack() as workers:
            for each in commands:
                worker = subprocess.Popen(each, cwd=Path(__file__).parent, env=variables, stderr=subprocess.DEVNULL)
                workers.callback(workers.enter_context(worker).terminate)
            ends, sends, refusals = watch(client, options.flows)
    print(f"{options.flows:,} flows of {options.children:,} children on {options.memory}")
    first, median, last = (at - began for at in (min(ends), statistics.median(ends), max(ends)))
    print(f"first flow: {first:.1f} s; half of them: {median:.1f} s; last flow: {last:.1f} s")
    print(f"the other queue: {refusals:,} of {sends:,} sends were refused")
    sys.exit(bool(refusals))


if __name__ == "__main__":
    main()
