"""Sends and jobs of the Python package against those of Dramatiq on Redis. benches/README.md describes the method."""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import dramatiq
import psutil
from ports import reserve_port, takes_connections
from processes import Program, wait_for
from serving import Replicas

# By name: the producer, and the worker with 8 slots.
SIDES = {
    "Dramatiq on Redis": ("on_dramatiq", "dramatiq on_dramatiq --processes 1 --threads 8 --log-file /dev/stdout"),
    "FTQueue": ("on_ftqueue plain", "ftqueue on_ftqueue --processes 0"),
    "FTQueue, supervisor": ("on_ftqueue plain", "ftqueue on_ftqueue --processes 1"),
    "FTQueue, async": ("on_ftqueue async", "ftqueue on_ftqueue --processes 0"),
    "FTQueue, async, supervisor": ("on_ftqueue async", "ftqueue on_ftqueue --processes 1"),
}


def start_redis(folder: Path, cleanup: contextlib.ExitStack) -> str:
    host, port = reserve_port(cleanup).split(":")
    durable = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
    cleanup.enter_context(Program(["redis-server", "--bind", host, "--port", port, "--dir", folder, *durable]))
    wait_for("Redis", lambda: takes_connections(f"{host}:{port}"))
    return f"redis://{host}:{port}"


def at_mark(program: Program, number: int) -> tuple[float, float]:
    """Waits for a mark. Returns its time, and the processor time of the program and its children so far."""
    deadline = time.monotonic() + 120
    while len(marks := [at for at, line in program.lines if line == "mark"]) <= number:
        if program.process.poll() is not None or time.monotonic() > deadline:
            raise RuntimeError(f"{program.process.args} has not done all jobs")
        time.sleep(0.005)
    parent = psutil.Process(program.process.pid)
    return marks[number], sum(sum(one.cpu_times()[:2]) for one in (parent, *parent.children(recursive=True)))


def measure(command: str, queue: str, jobs: int) -> tuple[float, float]:
    """Jobs a second, and the client's microseconds for each."""
    with Program([sys.executable, "-m", *command.split()], BENCH_QUEUE=queue, BENCH_JOBS=str(jobs)) as program:
        (began, before), (ended, after) = at_mark(program, 0), at_mark(program, 1)
    return jobs / (ended - began), (after - before) / jobs * 1e6


def cells(rounds: list[tuple[float, float]]) -> str:
    rates, costs = zip(*rounds, strict=True)
    return f"{statistics.median(rates):,.0f} | {min(rates):,.0f} to {max(rates):,.0f} | {statistics.median(costs):.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the program ftqueue")
    parser.add_argument("--jobs", type=int, default=5000, help="for each side and round (default: 5000)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    os.chdir(Path(__file__).parent)

    figures: dict[str, list[list[tuple[float, float]]]] = {name: [[], []] for name in SIDES}
    with contextlib.ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        replica = cleanup.enter_context(Replicas(options.binary, folder / "logs", replicas=1))
        os.environ.update(replica.environment, BENCH_REDIS=start_redis(folder, cleanup))
        version = subprocess.check_output(["redis-server", "--version"], text=True).split()[2].removeprefix("v=")
        print(f"Dramatiq {dramatiq.__version__}, Redis {version}, {replica.command('--version')}", flush=True)
        for turn, name in enumerate(options.rounds * list(SIDES)):
            for command, rounds in zip(SIDES[name], figures[name], strict=True):
                rounds.append(measure(command, f"turn{turn}", options.jobs))

    print("| | sends/s | range | client µs a send | jobs/s | range | client µs a job |\n| --- " + 6 * "| --: " + "|")
    for name, (sends, jobs) in figures.items():
        print(f"| {name} | {cells(sends)} | {cells(jobs)} |")


if __name__ == "__main__":
    main()
