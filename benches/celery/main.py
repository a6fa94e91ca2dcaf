"""Celery's tasks a second on FTQueue and on RabbitMQ's quorum queues. benches/README.md describes the method."""

import argparse
import contextlib
import fcntl
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

import celery
import psutil
from processes import Program
from rabbitmq import RabbitMq
from serving import Replicas

PRODUCERS = 4
# As in program.py.
CONCURRENCY = 2


class Application:
    """A worker and producers on one broker."""

    def __init__(self, address: str, servers: list[int], folder: Path, cleanup: contextlib.ExitStack) -> None:
        folder.mkdir()
        self._done, self._gate = folder / "done", cleanup.enter_context((folder / "gate").open("w"))
        self._done.touch()
        program = [sys.executable, Path(__file__).with_name("program.py")]
        self._worker, *self._producers = (
            cleanup.enter_context(Program([*program, role, address, folder], PYTHONWARNINGS="ignore"))
            for role in ["worker"] + PRODUCERS * ["producer"]
        )
        self._servers = servers
        self._sent = 0
        # By scenario, for each round: tasks a second, and microseconds of processor time for each task.
        self.figures: defaultdict[str, list[tuple[float, ...]]] = defaultdict(list)

    def round(self, tasks: int) -> None:
        # All children of the worker wait at the gate, so that a backlog builds up.
        fcntl.flock(self._gate, fcntl.LOCK_EX)
        waiting = len(self._worker.lines)
        self._producers[0].process.stdin.write(CONCURRENCY * "gate\n")
        wait(lambda: len(self._worker.lines) == waiting + CONCURRENCY)
        with self._measure("one producer", tasks):
            self._send(self._producers[:1], tasks)
        with self._measure("one worker, on a backlog", tasks):
            fcntl.flock(self._gate, fcntl.LOCK_UN)
            self._finish()
        with self._measure(f"{PRODUCERS} producers and one worker", tasks):
            self._send(self._producers, tasks)
            self._finish()

    def account(self) -> None:
        done = self._done.read_bytes()
        if sorted(int.from_bytes(done[at : at + 8]) for at in range(0, len(done), 8)) != list(range(self._sent)):
            raise RuntimeError("a task was lost, or ran twice")

    def _send(self, producers: list[Program], tasks: int) -> None:
        answers = sum(len(producer.lines) + 1 for producer in producers)
        for offset, producer in enumerate(producers):
            producer.process.stdin.write(f"{self._sent + offset} {self._sent + tasks} {len(producers)}\n")
        self._sent += tasks
        wait(lambda: sum(len(producer.lines) for producer in producers) == answers)

    def _finish(self) -> None:
        wait(lambda: self._done.stat().st_size >= 8 * self._sent)

    @contextlib.contextmanager
    def _measure(self, scenario: str, tasks: int) -> Iterator[None]:
        groups = [self._servers, [program.process.pid for program in (self._worker, *self._producers)]]
        before, start = list(map(processor_time, groups)), time.monotonic()
        yield
        rate = tasks / (time.monotonic() - start)
        costs = ((processor_time(group) - used) / tasks * 1e6 for group, used in zip(groups, before, strict=True))
        self.figures[scenario].append((rate, *costs))


def processor_time(pids: list[int]) -> float:
    """In seconds, with their children."""
    parents = list(map(psutil.Process, pids))
    return sum(sum(one.cpu_times()[:2]) for parent in parents for one in (parent, *parent.children(recursive=True)))


def wait(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError("a step took more than two minutes")
        time.sleep(0.005)


def report(applications: dict[str, Application]) -> None:
    print("| scenario | broker | tasks a second | range | µs of the brokers | µs of Celery |\n" + 6 * "| --- " + "|")
    for scenario in applications["FTQueue"].figures:
        for name, application in applications.items():
            rates, *costs = zip(*application.figures[scenario], strict=True)
            rate, brokers, clients = map(statistics.median, (rates, *costs))
            spread = f"{min(rates):,.0f} to {max(rates):,.0f}"
            print(f"| {scenario} | {name} | {rate:,.0f} | {spread} | {brokers:,.0f} | {clients:,.0f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the program ftqueue")
    parser.add_argument("--tasks", type=int, default=3000, help="for each scenario and round (default: 3000)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    if not (programs := os.environ.get("FTQ_RABBITMQ")):
        parser.error("set FTQ_RABBITMQ: see benches/README.md")

    with contextlib.ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        rabbitmq = RabbitMq(Path(programs).absolute(), folder / "nodes", cleanup)
        replicas = cleanup.enter_context(Replicas(options.binary, folder / "replicas"))
        brokers = {
            "FTQueue": (f"ftqueue://{','.join(replicas.endpoints)}", list(map(replicas.pid, range(3)))),
            "RabbitMQ": (rabbitmq.address, [node.process.pid for node in rabbitmq.nodes]),
        }
        applications = {name: Application(*broker, folder / name, cleanup) for name, broker in brokers.items()}
        for application in applications.values():
            application.round(200)
            application.figures.clear()
        rabbitmq.check_replication("celery")
        print(
            f"Celery {celery.__version__}, RabbitMQ {rabbitmq.version()}, {replicas.command('--version')}", flush=True
        )
        for _ in range(options.rounds):
            for application in applications.values():
                application.round(options.tasks)
                application.account()
        report(applications)


if __name__ == "__main__":
    main()
