"""Runs an application on three replicas, through deploys and faults. Each order must end, and nothing may keep growing.

A restart would hide a leak. So replica 0 is only paused, and the workers of release 0 run from the start to the end.
Their processes are judged, and the folders of all. Each language has one more worker, which is deployed and killed.
"""

import argparse
import asyncio
import contextlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from collections import defaultdict
from collections.abc import Awaitable, Callable
from pathlib import Path

import growth
from checks import Checks
from orders import LANGUAGES, PATIENCE, Orders, mails
from ports import is_free
from serving import Replicas

APP = Path(__file__).parent / "app"
# In a shorter run, the second quarter is still the warm-up.
SHORTEST_JUDGED_MINUTES = 40
SAMPLES = 360
START = time.monotonic()


def say(text: str) -> None:
    print("{:3.0f}:{:02.0f}".format(*divmod(int(time.monotonic() - START), 60)), text, flush=True)


class Site(Replicas):
    """Replicas whose bounds are so low that a run reaches them early."""

    def __init__(self, binary: str, logs: Path, first_port: int | None) -> None:
        super().__init__(binary, logs)
        self._variables = {"FTQUEUE_MEMORY": "64MiB", "FTQUEUE_SEGMENT_LENGTH": "131072", "FTQUEUE_JOURNAL_KEEP": "1m"}
        if first_port:
            ports = (f"127.0.0.1:{port}" for port in itertools.count(first_port) if is_free(port))
            self._reserve_tcp_port = self._reserve_udp_port = lambda: next(ports)

    def start(self, replica: int, *flags: str) -> None:
        if replica == 0:
            self._metrics = self._reserve_tcp_port()
            flags += ("--metrics", self._metrics)
        super().start(replica, *flags)

    def first_replica(self) -> dict[str, int]:
        """Clients move between replicas, so open connections do not count here. A client that leaks them is found itself."""
        figures = growth.of_process(self.pid(0))
        figures["descriptors"] -= growth.open_connections(int(self.endpoints[0].split(":")[1]))
        return figures

    def state(self) -> dict[str, int]:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f"http://{self._metrics}/metrics", timeout=PATIENCE
        ) as page:
            metrics = dict(line.rsplit(" ", 1) for line in page.read().decode().splitlines())
        return {
            "state KiB": int(float(metrics["ftqueue_item_bytes"])) // 1024,
            "queues": int(float(metrics["ftqueue_queues"])),
        }


class Soak:
    def __init__(self, site: Site, work: Path, cleanup: contextlib.ExitStack) -> None:
        self.site, self.logs, self.checks, self.orders = site, work / "logs", Checks(), Orders(site.endpoints)
        self.commands = {
            "python": [sys.executable, "-m", "ftqueue", "shop:app", "--concurrency", "4"],
            # Left alone, Node lets old garbage pile up for so long that it looks like a leak.
            "typescript": ["node", "--max-semi-space-size=1", "--gc-global", str(APP / "shop.mjs")],
            "go": [str(work / "shop")],
        }
        # With compiled modules, a deploy takes a fraction of the time.
        cache = {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": str(work / "compiled")}
        self.temporary = site.folder / "workers"
        self.temporary.mkdir()
        self.variables = os.environ | site.environment | cache | {"PYTHONPATH": str(APP), "TMPDIR": str(self.temporary)}
        self.workers: dict[tuple[str, int], subprocess.Popen[bytes]] = {}
        self.stopping: set[tuple[str, int]] = set()
        self.samples: dict[tuple[str, str], list[int]] = defaultdict(list)
        cleanup.callback(lambda: [self.kill(*worker) for worker in list(self.workers)])

    def start(self, language: str, release: int) -> None:
        # A release keeps the tasks of earlier ones until their jobs are done.
        names = [
            name for each in range(min([self.orders.release, *self.orders.open]), release + 1) for name in mails(each)
        ]
        variables = self.variables | {"RELEASE": str(release), "MAILS": " ".join(names)}
        with (self.logs / f"{language}-{'deployed' if release else 'first'}.log").open("a") as log:
            self.workers[language, release] = subprocess.Popen(
                self.commands[language],
                cwd=self.temporary,
                env=variables,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def kill(self, language: str, release: int) -> None:
        with self.workers.pop((language, release)) as worker, contextlib.suppress(ProcessLookupError):
            os.killpg(worker.pid, signal.SIGKILL)

    async def stop(self, language: str, release: int) -> None:
        worker = self.workers[language, release]
        self.stopping.add((language, release))
        worker.terminate()
        self.checks.equal(f"the exit code of {language} {release}", await asyncio.to_thread(worker.wait, PATIENCE), 0)
        del self.workers[language, release]

    async def until(self, what: str, holds: Callable[[], Awaitable[object]]) -> None:
        deadline = time.monotonic() + PATIENCE
        while not await holds():
            for name, worker in self.workers.items():
                assert worker.poll() is None or name in self.stopping, f"the worker {name} has ended: see its log"
            assert time.monotonic() < deadline, f"waited {PATIENCE} s for {what}"
            await asyncio.sleep(1)

    async def roll_out(self, release: int) -> None:
        async def is_declared(language: str) -> bool:
            return {each.name for each in await self.orders.client.list_schedules(language)} == {
                "tick",
                f"report-{release}",
            }

        async def deploy(language: str) -> None:
            await self.orders.client.set_queue(language)
            self.start(language, release)
            await self.until(f"the schedules of {language} {release}", lambda: is_declared(language))
            if release > 1:
                await self.stop(language, release - 1)

        await asyncio.gather(*map(deploy, LANGUAGES))
        self.orders.release = release

    async def pause_a_replica(self, turn: int) -> None:
        # The first replica has the most clients, and keeps what their connections leave behind.
        with self.site.paused([0, 1, 0, 2][turn % 4]):
            await asyncio.sleep(8)

    async def kill_a_replica(self, turn: int) -> None:
        self.site.kill(1 + turn % 2)
        await asyncio.sleep(8)
        self.site.start(1 + turn % 2)

    async def wipe_a_disk(self, turn: int) -> None:
        self.site.kill(2)
        shutil.rmtree(self.site.folder / "replica-2")
        self.site.start(2)

    async def kill_the_workers(self, turn: int) -> None:
        for language in LANGUAGES:
            self.kill(language, self.orders.release)
            self.start(language, self.orders.release)

    async def disturb(self, seconds: float) -> None:
        faults = [self.pause_a_replica, self.kill_a_replica, self.kill_the_workers, self.wipe_a_disk]
        period, start = min(120, seconds / len(faults)), time.monotonic()
        for turn in range(round(seconds / period)):
            await asyncio.sleep(start + (turn + 0.25) * period - time.monotonic())
            fault = faults[turn % len(faults)]
            say(f"{fault.__name__.replace('_', ' ')}; {self.orders.placed} orders, {self.orders.open.total()} open")
            await fault(turn // len(faults))
            await asyncio.to_thread(self.site.wait)
            await asyncio.sleep(start + (turn + 0.6) * period - time.monotonic())
            await self.roll_out(self.orders.release + 1)

    async def send(self, seconds: float, rate: float) -> None:
        end = (due := time.monotonic()) + seconds
        async with asyncio.TaskGroup() as group:
            while (due := due + random.expovariate(rate)) < end:
                await asyncio.sleep(due - time.monotonic())
                group.create_task(self.orders.place())

    async def watch(self, seconds: float) -> None:
        start = time.monotonic()
        with (self.logs / "samples.tsv").open("w", buffering=1) as table:
            for turn in range(count := min(SAMPLES, int(seconds / 5))):
                await asyncio.sleep(start + (turn + 1) * seconds / count - time.monotonic())
                self.site.running()
                held = {
                    "replica 0": self.site.first_replica(),
                    "cluster": await asyncio.to_thread(self.site.state),
                }
                for language in LANGUAGES:
                    assert self.workers[language, 0].poll() is None, f"the first worker of {language} has ended"
                    held[language] = growth.of_process(self.workers[language, 0].pid)
                held |= {
                    f"folder {replica}": growth.of_folder(self.site.folder / f"replica-{replica}")
                    for replica in range(3)
                }
                held["folder of workers"] = growth.of_folder(self.temporary)
                row = {(who, what): figure for who, figures in held.items() for what, figure in figures.items()}
                for name, figure in row.items():
                    self.samples[name].append(figure)
                if turn == 0:
                    print("seconds", *map(" ".join, row), sep="\t", file=table)
                print(int(time.monotonic() - START), *row.values(), sep="\t", file=table)
                assert not self.orders.ledger.wrong, self.orders.ledger.wrong[:20]

    async def is_tidy(self) -> bool:
        """Retention has removed all that the orders have left. Schedules still fire, so a look can find their jobs."""
        queues = [
            each for each in await self.orders.client.list_queues() if not each.name.startswith("ftqueue.releases.")
        ]
        return not any(
            each.name.endswith(".inbox") or each.ready + each.leased + each.delayed + each.dead for each in queues
        )

    async def run(self, seconds: float, rate: float) -> None:
        checks, orders = self.checks, self.orders
        async with asyncio.TaskGroup() as group:
            collector = group.create_task(orders.collect())
            await self.roll_out(0)
            await self.roll_out(1)
            first = {language: growth.family(self.workers[language, 0].pid) for language in LANGUAGES}
            start = time.time()
            await asyncio.gather(
                *map(group.create_task, [self.send(seconds, rate), self.disturb(seconds), self.watch(seconds)])
            )
            say(f"{orders.placed} orders have ended")
            for language in LANGUAGES:
                checks.equal(
                    f"the processes of {language} 0", growth.family(self.workers[language, 0].pid), first[language]
                )
                idle = time.monotonic() - orders.last_work.get((language, "0"), START - PATIENCE)
                checks.true(f"{language} 0 has worked to the end", idle < PATIENCE, f"idle for {idle:.0f} s")
            end = time.time()
            await self.until("empty queues", self.is_tidy)
            collector.cancel()
        checks.equal("the wrong orders", orders.ledger.wrong[:20], [])
        for language in LANGUAGES:
            gap = orders.ledger.longest_gap(f"tick {language}", start, end)
            checks.true(f"the schedule of {language} keeps firing", gap < 60, f"a gap of {gap:.0f} s")
        for worker in list(self.workers):
            await self.stop(*worker)
        self.site.command("status")

    def judge(self, minutes: float) -> None:
        print(f"{'the level in each quarter':32}", *(f"{quarter:8}" for quarter in range(1, 5)))
        for (who, what), samples in self.samples.items():
            print(f"{who:19} {what:12}", *(f"{level:8}" for level in growth.levels(samples)))
            if minutes >= SHORTEST_JUDGED_MINUTES:
                self.checks.true(
                    f"{who}: {what} levels off", not growth.grows(samples, growth.PLAY[what]), "it keeps rising"
                )
        if minutes < SHORTEST_JUDGED_MINUTES:
            print(f"Growth is judged only in runs of {SHORTEST_JUDGED_MINUTES} minutes or more.")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("work", type=Path)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--rate", type=float, default=20, help="orders a second, each of 2 to 4 jobs")
    parser.add_argument("--first-port", type=int, help="use the free ports from this one on, instead of any")
    given = parser.parse_args()
    if given.minutes < 1 or given.rate <= 0:
        parser.error("a run needs at least a minute, and a rate above 0")
    logs = given.work / "logs"
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir()
    # The workers have sessions of their own, so they would outlive a plain exit.
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with Site(given.binary, logs, given.first_port) as site, contextlib.ExitStack() as cleanup:
        say(f"FTQUEUE_ENDPOINTS={site.environment['FTQUEUE_ENDPOINTS']}, data in {site.folder}, samples in {logs}")
        soak = Soak(site, given.work, cleanup)
        soak.checks.part("the application", lambda: asyncio.run(soak.run(60 * given.minutes, given.rate)))
        soak.checks.part("growth", lambda: soak.judge(given.minutes))
    print(f"{soak.checks.passed} passed, {soak.checks.failed} failed")
    return 1 if soak.checks.failed else 0


if __name__ == "__main__":
    sys.exit(main())
