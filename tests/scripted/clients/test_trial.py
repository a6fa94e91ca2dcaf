"""One trial for the programs of each language, against three real replicas.

A producer sends each line of its input, and then prints a line. A worker gets jobs such as "report-7 2s", prints
"started report-7", takes that long and prints "finished report-7".
"""

import contextlib
import itertools
import os
import sys
import threading
import time
from pathlib import Path

import pytest
from processes import Program, wait_for
from proxy import Proxies
from serving import Replicas

QUEUE = "trial"
LEASE = 6
PAUSE = 7
PROGRAMS = Path(__file__).parent / "programs"


def command(language, role, endpoints, queue=QUEUE):
    if language == "shell":
        job = ["sh", "-c", 'read -r name _; echo "finished $name"']
        verb, *rest = ["work", "--", *job] if role == "worker" else ["send", "--lines"]
        return [os.environ["FTQUEUE_BINARY"], verb, queue, "--endpoints", endpoints, "--timeout", "20s", *rest]
    if language == "go":
        return ["env", f"FTQUEUE_ENDPOINTS={endpoints}", os.environ["GO_PROGRAM"], role, queue]
    return [sys.executable, PROGRAMS / f"with_{language}.py", role, queue, endpoints, str(LEASE)]


@pytest.mark.parametrize("language", ["python", "celery", "go"])
def test_trial(language, binary, tmp_path):
    with Replicas(binary, tmp_path / "replicas") as replicas, contextlib.ExitStack() as cleanup:
        replicas.command("set", QUEUE, "--create", "--lease", f"{LEASE}s")
        trial = Trial(language, replicas, cleanup)
        with trial.load():
            trial.goes_on()
            trial.start_job("slow", 3 * LEASE)
            trial.pause_the_replica_of(trial.producer_proxies)
            trial.pause_the_replica_of(trial.worker_proxies)
            wait_for("the slow job", lambda: "slow" in trial.said("finished"))
            assert trial.said("started").count("slow") == 1, "the job that outlasts its lease ran again"
            trial.kill_a_replica_before_it_answers()
            trial.restart_all()
            trial.kill_the_worker()
        trial.account()


class Trial:
    def __init__(self, language, replicas, cleanup):
        self.language, self.replicas, self.cleanup = language, replicas, cleanup
        self.producer_proxies = cleanup.enter_context(contextlib.closing(Proxies(replicas.endpoints)))
        self.worker_proxies = cleanup.enter_context(contextlib.closing(Proxies(replicas.endpoints)))
        self.producer = self.start("producer", self.producer_proxies)
        self.workers = [self.start("worker", self.worker_proxies)]
        self.sent = []
        self.sending = threading.Lock()

    def start(self, role, proxies):
        return self.cleanup.enter_context(Program(command(self.language, role, proxies.endpoints)))

    def said(self, word):
        return [name for worker in self.workers for name in worker.said(word)]

    def send(self, name, seconds):
        self.sent.append(name)
        self.producer.process.stdin.write(f"{name} {seconds}s\n")

    def all_confirmed(self):
        return len(self.producer.lines) == len(self.sent)

    @contextlib.contextmanager
    def load(self):
        """Up to 20 short jobs a second, one after the other."""
        stop = threading.Event()

        def feed():
            while not stop.wait(0.05):
                with self.sending:
                    if self.all_confirmed():
                        self.send(f"job-{len(self.sent)}", 0)

        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            yield
        finally:
            stop.set()
            feeder.join()

    def goes_on(self):
        """Waits until a job is finished that is sent from now on."""
        first = len(self.sent) + 10

        def finished():
            assert self.producer.process.poll() is None, "the producer has ended"
            assert self.workers[-1].process.poll() is None, "the worker has ended"
            return set(self.sent[first:]) & set(self.said("finished"))

        wait_for("more jobs", finished)

    def start_job(self, name, seconds):
        with self.sending:
            self.send(name, seconds)
        wait_for(f"the start of {name}", lambda: name in self.said("started"))

    def replica_of(self, proxies):
        since = time.monotonic()
        self.goes_on()
        return proxies.busiest(since)

    def pause_the_replica_of(self, proxies):
        # On a busy machine, a program can leave its replica just before the pause.
        assert any(self.pause(self.replica_of(proxies), proxies) for _ in range(5)), "no pause hit the program"

    def pause(self, replica, proxies):
        """Returns whether the program of these proxies has called the paused replica, or has left it."""
        with self.replicas.paused(replica):
            start = time.monotonic()
            time.sleep(PAUSE)
            end = time.monotonic()
        for role, program in (("producer", self.producer), ("worker", self.workers[-1])):
            times = [start, *(at for at, _ in program.lines if start < at < end), end]
            *others, longest = sorted(later - earlier for earlier, later in itertools.pairwise(times))
            print(f"{self.language}: a paused replica cost the {role} {longest:.2f} s")
            assert longest < 3, f"a paused replica cost the {role} {longest:.1f} s"
            assert max(others) < 1.5, f"a paused replica held up the {role} again, for {max(others):.1f} s"
        self.replicas.wait()
        # A Python worker that waits for jobs notices the missing heartbeats, and leaves without sending a byte.
        return any(start < at < end for at in proxies[replica].requests_at + proxies[replica].hang_ups_at)

    def kill_a_replica_before_it_answers(self):
        """The replica executes a send, and the producer never learns that."""
        replica = self.replica_of(self.producer_proxies)
        with self.sending:
            wait_for("the producer", self.all_confirmed)
            self.producer_proxies[replica].loses_answers = True
            self.send("unanswered", 0)
            wait_for("the unanswered job", lambda: "unanswered" in self.said("started"))
            self.replicas.kill(replica)
            self.producer_proxies[replica].loses_answers = False
        self.goes_on()
        self.replicas.start(replica)
        self.replicas.wait()

    def restart_all(self):
        everyone = range(len(self.replicas.endpoints))
        for replica in everyone:
            self.replicas.kill(replica)
        # Long enough for each client to find all of them down.
        time.sleep(2)
        for replica in everyone:
            self.replicas.start(replica)
        self.goes_on()

    def kill_the_worker(self):
        self.start_job("interrupted", 3)
        self.workers[-1].kill()
        assert "interrupted" not in self.said("finished")
        self.workers.append(self.start("worker", self.worker_proxies))
        self.goes_on()

    def account(self):
        wait_for("the producer", self.all_confirmed)
        wait_for("an empty queue", lambda: not self.replicas.counts(QUEUE))
        self.workers[-1].process.terminate()
        assert self.workers[-1].ended() == 0
        assert set(self.said("finished")) == set(self.sent), "jobs were lost"
        # A job can run twice, so runs cannot tell. Ids count the items that the queue has ever had.
        items = int(self.replicas.command("send", QUEUE, "last")) - 1
        assert items == len(self.sent), "a send counted twice"
        print(f"{self.language}: {items} jobs, {len(self.said('started')) - items} more runs")
