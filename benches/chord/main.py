"""A batch from Python against a Celery chord on Redis. benches/README.md describes the method."""

import argparse
import contextlib
import gc
import importlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import celery
from ports import reserve_port, takes_connections
from processes import Program, wait_for
from serving import Replicas

# By name: the module, and the arguments of its worker.
SIDES = {
    "FTQueue": ("on_ftqueue", "ftqueue on_ftqueue --processes 2"),
    "Celery on Redis": (
        "on_celery",
        "celery -A on_celery worker -c 2 --prefetch-multiplier 8 --without-gossip --without-mingle --without-heartbeat",
    ),
}


def start_redis(folder: Path, cleanup: contextlib.ExitStack) -> str:
    host, port = reserve_port(cleanup).split(":")
    durable = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
    cleanup.enter_context(Program(["redis-server", "--bind", host, "--port", port, "--dir", folder, *durable]))
    wait_for("Redis", lambda: takes_connections(f"{host}:{port}"))
    return f"redis://{host}:{port}"


def measure(module: str, jobs: int) -> float:
    """Seconds from before the send until the sender has the sum."""
    run, began = importlib.import_module(module).run, time.monotonic()
    total = run(jobs, timeout=900)
    seconds = time.monotonic() - began
    if total != sum(n * n for n in range(jobs)):
        raise RuntimeError(f"{module} has the wrong sum {total}")
    # Celery's results call Redis when they are freed, which must not fall into the next measurement.
    gc.collect()
    return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the program ftqueue")
    parser.add_argument("--jobs", type=int, default=10_000, help="in one batch (default: 10000)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    os.chdir(Path(__file__).parent)

    with contextlib.ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        replicas = cleanup.enter_context(Replicas(options.binary, folder / "logs"))
        redis = start_redis(folder, cleanup)
        os.environ.update(replicas.environment, CELERY_BROKER_URL=redis, CELERY_RESULT_BACKEND=redis)
        for module, worker in SIDES.values():
            cleanup.enter_context(Program([sys.executable, "-m", *worker.split()], PYTHONWARNINGS="ignore"))
            measure(module, 100)
        version = subprocess.check_output(["redis-server", "--version"], text=True).split()[2].removeprefix("v=")
        print(f"Celery {celery.__version__}, Redis {version}, {replicas.command('--version')}", flush=True)
        rounds = [[measure(module, options.jobs) for module, _ in SIDES.values()] for _ in range(options.rounds)]

    print(f"| {options.jobs:,} jobs and their sum | seconds | range |\n| --- | --- | --- |")
    for name, *times in zip(SIDES, *rounds, strict=True):
        print(f"| {name} | {statistics.median(times):.2f} | {min(times):.2f} to {max(times):.2f} |")


if __name__ == "__main__":
    main()
