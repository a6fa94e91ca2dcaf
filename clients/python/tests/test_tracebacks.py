"""The bounds of the sender of tracebacks. tests/scripted/workers has the rest of its contract."""

import asyncio
import hashlib
import subprocess
import time

from support import TIMEOUT, until

import ftqueue
from ftqueue._plain import failure, pb
from ftqueue._plain.steps import Wait
from ftqueue._tasks import tracebacks


class Replica:
    """Takes the place of a session. Each call gets the next of `answers`: a sequence, or an error."""

    def __init__(self, *answers):
        self.answers, self.requests, self.times = iter(answers), [], []

    def call(self, method, request):
        self.requests.append(request)
        self.times.append(time.monotonic())
        yield Wait(0)
        if isinstance(answer := next(self.answers, 1), Exception):
            raise answer
        return pb.AddTracebacksResponse(sequence=answer)


def send(replica, *rounds):
    """Each round has the texts of the failures that come at once."""

    async def main():
        sender = tracebacks.Tracebacks(replica)
        for texts in rounds:
            for lease, text in enumerate(texts, 1):
                sender.add("q", lease, text)
            await sender._sending

    asyncio.run(main())
    return [entry for request in replica.requests for entry in request.tracebacks]


def test_a_text_goes_once_unless_its_call_is_lost(monkeypatch):
    monkeypatch.setattr(tracebacks, "_PAUSE", 0.05)
    replica = Replica(0, failure.not_sent(), 1, 1, 0)
    sent = send(replica, *[["a", "a"]] * 6)
    digest = hashlib.sha256(b"a").digest()[:8]
    assert [it.text or it.digest for it in sent] == ["a", "a", "a", digest, digest, "a"]
    assert all(it.leases == [1, 2] for it in sent) and replica.times[-1] - replica.times[0] >= 0.2


def test_a_storm_is_bounded(monkeypatch):
    monkeypatch.setattr(tracebacks, "_PAUSE", 0)
    replica = Replica()
    sent = send(replica, [f"{n:16000}" for n in range(100)], ["equal"] * 20_000, list(map(str, range(150))))
    assert (len(sent), sum(len(it.leases) for it in sent)) == (16 + 10 + 150, 16 + 10_000 + 150)
    for entries in (request.tracebacks for request in replica.requests):
        assert len(entries) <= 100 and sum(len(it.leases) for it in entries) <= 1000
        assert sum(len(it.text) for it in entries) <= 64 << 10


def test_a_cluster_that_refuses_is_left_alone(caplog):
    assert len(send(Replica(ftqueue.Denied("no")), ["a"], ["b"])) == 1
    assert not caplog.messages


def test_a_long_text_keeps_both_ends_and_its_cause():
    try:
        try:
            raise KeyError("first")
        except KeyError as cause:
            raise OSError("é\ud800" * 10_000 + "last") from cause
    except OSError as error:
        text = tracebacks.text_of(error)
    assert 15_990 <= len(text.encode()) <= 16_000 and "KeyError: 'first'" in text and text.endswith("last\n")


def test_the_job_history_shows_where_a_job_failed_and_where_one_was_stopped(shared):
    app = ftqueue.App()

    def divide(job):
        return 1 / 0

    async def hang(job):
        await asyncio.sleep(TIMEOUT)

    app.task(divide, max_attempts=1).send()
    app.task(hang, max_attempts=1, time_limit=0.5).send()
    shared.run(app, raise_errors=False)
    app.client.send("default", "for a worker of your own")
    app.client.release(own := app.client.receive("default"), dead=True)
    assert app.client.add_tracebacks("default", {"at main.c:7": own})

    def texts():
        command = [shared.program, "events", "default", "--json", "--tracebacks", "--timeout=30s"]
        return subprocess.check_output(command, env=shared.environment, text=True)

    until(lambda: all(map(texts().__contains__, ["return 1 / 0", "await asyncio.sleep(TIMEOUT)", "at main.c:7"])))
