"""The relay's throughput, and the time from a commit to a worker. run.sh starts this."""

import argparse
import os
import random
import statistics
import time

import ftqueue
import psycopg
from database import Postgres
from ftqueue.testing import Cluster
from processes import Program, wait_for
from support import BINARY, Relay, drain

FILL = """SELECT count(ftqueue_send('t', jsonb_build_object('text', repeat('x', 100)), queue => 'q' || n %% %s))
    FROM generate_series(1, %s) n"""


def throughput(postgres: Postgres, client: ftqueue.Client, jobs: int, queues: int) -> tuple[float, float]:
    """In jobs/s: of one session that calls ftqueue_send, and of one relay from its start to its exit."""
    postgres.sql("TRUNCATE ftqueue_outbox")
    began = time.monotonic()
    postgres.sql(FILL, queues, jobs)
    filled = time.monotonic()
    code, log = drain(postgres.url)
    took = time.monotonic() - filled
    names = [f"q{number}" for number in range(queues)]
    if code or sum(client.get_queue(name).ready for name in names) != jobs:
        raise RuntimeError(f"the relay has not stored each job once:\n{log}")
    for name in names:
        client.delete_queue(name)
    return jobs / (filled - began), jobs / took


def latencies(postgres: Postgres, url: str, worker: str, rate: float, seconds: float) -> list[float]:
    """In milliseconds, from before a sender's transaction to the start of its job. Two relays run."""
    with Relay(url) as one, Relay(url) as other, Program([worker]) as program, psycopg.connect(postgres.url) as sender:

        def send() -> None:
            sender.execute("SELECT ftqueue_send('timed', jsonb_build_object('sent', %s))", [time.time_ns()])
            sender.commit()

        one.wait_until_ready()
        other.wait_until_ready()
        send()
        wait_for("the worker", lambda: program.said("latency"))
        count, due = round(rate * seconds), time.monotonic()
        for _ in range(count):
            due += random.expovariate(rate)
            time.sleep(max(due - time.monotonic(), 0))
            send()
        wait_for("all jobs", lambda: len(program.said("latency")) > count)
        program.process.terminate()
        program.ended()
        return [int(nanoseconds) / 1e6 for nanoseconds in program.said("latency")[1:]]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("worker")
    parser.add_argument("--jobs", type=int, default=100_000, help="in each backlog")
    parser.add_argument("--rate", type=float, default=50, help="commits a second, for the latency")
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement of the latency")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--replicas", type=int, default=3)
    flags = parser.parse_args()
    with Postgres() as postgres, postgres.pooled() as pooled, Cluster(flags.replicas) as cluster:
        os.environ.update(cluster.environment)
        postgres.create_outbox(BINARY)
        for name, url in (("direct", postgres.url), ("PgBouncer", pooled)):
            cuts = statistics.quantiles(latencies(postgres, url, flags.worker, flags.rate, flags.seconds), n=100)
            print(f"commit to worker, {name}: median {cuts[49]:.1f} ms, p99 {cuts[98]:.1f} ms", flush=True)
        client = cluster.client(timeout=60)
        for queues in (1, 10):
            rounds = [throughput(postgres, client, flags.jobs, queues) for _ in range(flags.rounds)]
            sender, relay = map(statistics.median, zip(*rounds, strict=True))
            print(f"queues: {queues}; relay: {relay:,.0f} jobs/s; ftqueue_send: {sender:,.0f} jobs/s", flush=True)


if __name__ == "__main__":
    main()
