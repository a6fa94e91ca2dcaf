"""Two relays on PostgreSQL, which get killed while senders commit and roll back."""

import contextlib
import http.client
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import ftqueue
import pytest
from django.db import connection, transaction
from ftqueue.django import outbox
from shop import alchemy
from silence import Silence
from sqlalchemy.orm import Session
from support import HERE, TIMEOUT, stop, until

note = ftqueue.App().task(lambda job, group, number: None, name="note", queue="notes", group="{group}")


def through_django(jobs, commits):
    with transaction.atomic():
        outbox.send_many(note, jobs)
        transaction.set_rollback(not commits)


def through_alchemy(jobs, commits):
    with Session(alchemy.engine) as session:
        alchemy.outbox.send_many(session, note, jobs)
        if commits:
            session.commit()


ALCHEMY = "-m ftqueue.sqlalchemy shop.alchemy:outbox shop.alchemy:"
KINDS = {
    "django": (through_django, "ftqueue_outbox", ["-m django ftqueue_relay"] * 2),
    "sqlalchemy": (through_alchemy, "alchemy_outbox", [f"{ALCHEMY}autocommit_engine", f"{ALCHEMY}async_engine"]),
}


@pytest.fixture
def start(alchemy_table, client):
    def start(command, dies=None, **variables):
        command = command.replace("-m", f"dying_relay.py {dies}", 1) if dies else command
        words = [sys.executable, *command.split(), "--poll=0.01"]
        relay = relays.enter_context(subprocess.Popen(words, cwd=HERE, env=os.environ | variables))
        relays.callback(relay.kill)
        return relay

    client.set_queue("notes")
    with contextlib.ExitStack() as relays:
        yield start


def count(table):
    with connection.cursor() as cursor:
        return cursor.execute(f"SELECT COUNT(*) FROM {table}").fetchone()[0]


@pytest.mark.parametrize("kind", KINDS)
def test_each_committed_job_is_stored_once_and_in_order_and_no_other(kind, start, client):
    send, table, commands = KINDS[kind]
    done = threading.Event()

    def stored():
        return client.get_queue("notes").ready

    def sender(group):
        committed = []
        for turn in itertools.count():
            numbers, commits = range(5 * turn, 5 * turn + 5), turn % 3 > 0
            send([{"group": group, "number": number} for number in numbers], commits)
            committed += numbers if commits else []
            # Leaves processor time for the relays.
            if done.wait(0.02):
                connection.close()
                return committed

    # This one dies between the send and the delete: 100 jobs are then in both places.
    send([{"group": "first", "number": number} for number in range(350)], True)
    assert start(commands[0], "after").wait(TIMEOUT) == -signal.SIGKILL
    assert (stored(), count(table)) == (300, 150)

    with ThreadPoolExecutor(3) as threads:
        senders = {group: threads.submit(sender, group) for group in "abc"}
        try:
            for moments in (["before", "after"], ["after", "before"], [None, None]):
                relays = list(map(start, commands, moments))
                for relay in relays:
                    if not any(moments):
                        goal = stored() + count(table) + 500
                        until(lambda goal=goal: stored() > goal)
                        relay.kill()
                    assert relay.wait(TIMEOUT) == -signal.SIGKILL
        finally:
            done.set()
    relays = [start(f"{command} --until-empty") for command in commands]
    assert [relay.wait(TIMEOUT) for relay in relays] == [0, 0] and not count(table)

    found = {}
    for item in client.list_items("notes", limit=None):
        found.setdefault(item.group, []).append(json.loads(item.body)["number"])
    assert found == {"first": list(range(350))} | {group: sent.result() for group, sent in senders.items()}


@pytest.mark.parametrize("kind", KINDS)
def test_a_relay_outlasts_a_restart_of_the_database_and_ends_at_sigterm(kind, start, postgres, client):
    send, _, commands = KINDS[kind]
    relay = start(commands[1])
    send([{"group": "a", "number": 1}], True)
    until(lambda: client.get_queue("notes").ready == 1)
    connection.close()
    alchemy.engine.dispose()
    postgres.stop()
    postgres.start()
    send([{"group": "a", "number": 2}], True)
    until(lambda: client.get_queue("notes").ready == 2)
    stop(relay)


@pytest.mark.parametrize(("kind", "which"), [("django", 0), ("sqlalchemy", 0), ("sqlalchemy", 1)])
def test_a_relay_outlasts_a_silent_connection_shows_it_and_ends_at_sigterm(kind, which, start, postgres, client):
    def probe(path):
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(address)) as link:
            link.request("GET", path)
            return link.getresponse().status

    send, table, commands = KINDS[kind]
    with socket.socket() as reserved, contextlib.closing(Silence(postgres.port)) as silence:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{reserved.getsockname()[1]}"
        relay = start(f"{commands[which]} --query-timeout=1 --health={address}", PGPORT=str(silence.port))
        # The lost connection has locked this row, and the server never learns of its end.
        send([{"group": "a", "number": 1}], True)
        until(lambda: not count(table) and probe("/readyz") == 200)
        assert silence.has_dropped.is_set() and client.get_queue("notes").ready == 1
        silence.is_total = True
        until(lambda: probe("/readyz") == 503)
        assert probe("/livez") == 200
        stop(relay)
