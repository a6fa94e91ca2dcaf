"""Machines whose packets are dropped. A killed replica refuses connections at once, and a paused one accepts them."""

import asyncio
import contextlib
import signal
import socket
import subprocess
import sys
import time

import ftqueue
import pytest
from processes import Program, wait_for
from proxy import Proxies
from test_trial import LEASE, PROGRAMS, command

# A client that waits for one of these fails its test, however fast the machine is.
PATIENT = {"failover_after": 600, "timeout": 3600}


def machines(site, count):
    return site.cleanup.enter_context(contextlib.closing(Proxies(site.replicas.endpoints[:1] * count)))


class Alarm(BaseException):
    pass


@contextlib.contextmanager
def alarm(seconds):
    """How Airflow limits a send."""

    def ring(*_):
        raise Alarm

    before = signal.signal(signal.SIGALRM, ring)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


def test_a_silent_machine_neither_accepts_nor_refuses(site):
    [machine] = machines(site, 1)
    machine.silence()
    with pytest.raises(TimeoutError):
        socket.create_connection(machine.endpoint.split(":"), 0.2)
    connection = site.app.connection(f"ftqueue://{machine.endpoint}", transport_options={"failover_after": 0.2})
    with connection, pytest.raises(ConnectionError, match=f"no replica listens: {machine.endpoint}: timed out"):
        connection.connect()


@pytest.mark.parametrize("language", ["python", "celery", "go", "shell"])
def test_running_and_new_programs_pass_silent_machines(site, language):
    def start(role, proxies):
        words = command(language, role, proxies.endpoints, site.name)
        return site.cleanup.enter_context(Program(words))

    def send(producer, name):
        before = len(producer.lines)
        producer.process.stdin.write(f"{name} 0s\n")
        wait_for(f"the send of {name}", lambda: len(producer.lines) > before)

    # In case a job is on its way to the worker when the silence begins.
    site.replicas.command("set", site.name, "--create", "--lease", f"{LEASE}s")
    of_producer, of_worker = machines(site, 6), machines(site, 2)
    producer, worker = start("producer", of_producer), start("worker", of_worker)
    send(producer, "before")
    wait_for("the first job", lambda: worker.said("finished"))
    for proxies in (of_producer, of_worker):
        # Only the one stays that the program tries last.
        spared = proxies[proxies.busiest(0) - 1]
        for proxy in set(proxies) - {spared}:
            proxy.silence()
    since = time.monotonic()
    send(producer, "running")
    print(f"{language}: the send took {(took := time.monotonic() - since):.1f} s")
    assert took < 18
    send(start("producer", of_producer), "new")
    wait_for("all jobs", lambda: {"running", "new"} <= set(worker.said("finished")))
    print(f"{language}: all jobs took {time.monotonic() - since:.1f} s")
    assert int(site.replicas.command("send", site.name, "last")) == 4, "a send counted twice"


def test_celery_does_not_wait_for_a_silent_first_address(site):
    proxies = machines(site, 2)
    proxies[0].silence()
    site.broker = f"ftqueue://{proxies.endpoints}/{site.name}"
    site.configure(broker_transport_options=PATIENT)
    with alarm(30):
        site.send("note", "first")
    assert site.counts() == {"ready": 1}


def test_a_replica_is_left_if_an_alarm_ends_the_wait_for_it(site):
    proxies = machines(site, 2)
    site.broker = f"ftqueue://{proxies.endpoints}/{site.name}"
    site.configure(broker_transport_options=PATIENT)
    site.send("note", "before")
    since = time.monotonic()
    site.send("note", "shows the replica")
    proxies[proxies.busiest(since)].silence()
    with pytest.raises(Alarm), alarm(2):
        site.send("note", "lost")
    with alarm(30):
        site.send("note", "after")
    assert site.counts() == {"ready": 3}


def test_a_replica_is_left_if_asyncio_cancels_a_late_call_but_not_a_long_poll(site):
    proxies = machines(site, 2)

    async def replica_of(client):
        since = time.monotonic()
        for _ in range(5):
            await asyncio.wait_for(client.send(site.queue, "job"), 30)
        return proxies.busiest(since)

    async def calls(client):
        first = await replica_of(client)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(client.receive(f"{site.name}.empty", wait=20), 0.5)
        assert await replica_of(client) == first
        proxies[first].silence()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(client.send(site.queue, "lost"), 2)
        assert await replica_of(client) != first

    with ftqueue.AsyncClient(proxies.endpoints, **PATIENT) as client:
        asyncio.run(calls(client))


def test_an_alarm_during_the_imports_of_the_first_send_spoils_no_later_one(site):
    subprocess.run([sys.executable, PROGRAMS / "with_alarm.py", site.broker], check=True, timeout=90)
    assert site.counts() == {"ready": 1}
