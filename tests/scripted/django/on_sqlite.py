"""`on_sqlite.py FILE`: a relay comes while a transaction of the app has read, and has yet to write."""

import sys
import threading

import django
import ftqueue
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction
from ftqueue.django import outbox

app = ftqueue.App()
note = app.task(lambda job, number: None, name="note")
options = {"init_command": "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL", "timeout": 60}
settings.configure(
    INSTALLED_APPS=["ftqueue.django", "ftqueue.django.outbox"],
    FTQUEUE_APP="__main__.app",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": sys.argv[1], "OPTIONS": options}},
)
django.setup()
call_command("migrate", verbosity=0)
connection.close()
statements: list[str] = []
has_begun = threading.Event()


def trace(statement: str) -> None:
    statements.append(statement)
    if statement.startswith("BEGIN"):
        has_begun.set()


def relay() -> None:
    connection.ensure_connection()
    connection.connection.set_trace_callback(trace)
    outbox.relay(until_empty=True)


outbox.send(note, 1)
thread = threading.Thread(target=relay)
with transaction.atomic():
    connection.cursor().execute("SELECT * FROM django_migrations").fetchall()
    thread.start()
    has_begun.wait()
    # A relay that can write now is let finish.
    if not connection.transaction_mode:
        thread.join()
    outbox.send(note, 2)
thread.join()
assert statements[0].startswith("SELECT"), "an idle relay must take no lock"
begin = statements.index("BEGIN IMMEDIATE")
assert statements[begin - 1] == "PRAGMA synchronous = 2" and "PRAGMA synchronous = 1" in statements[begin:]
