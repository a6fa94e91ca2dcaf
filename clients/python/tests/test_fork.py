"""A client in forked processes. Each case is a program of its own, so that pytest is not forked."""

import pytest
from support import counts, python

pytestmark = pytest.mark.ftqueue(replicas=1)

FORKING = """
import asyncio, os, signal, threading, ftqueue
client = ftqueue.Client(timeout=30)
client.send("q", "parent")

def in_child(function):
    if not (child := os.fork()):
        signal.alarm(40)
        function()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
"""


def test_children_send_under_names_of_their_own_while_the_parent_calls(client):
    program = """
done = threading.Event()
def call():
    while not done.is_set():
        client.send("other", "x")
(busy := threading.Thread(target=call)).start()
for _ in range(10):
    in_child(lambda: (client.send("q", "child"), asyncio.run(ftqueue.AsyncClient().send("q", "child"))))
done.set()
busy.join()
client.send("q", "parent")
"""
    assert python(FORKING + program) == ""
    assert counts(client, "q")[0] == 22


def test_a_child_calls_beside_a_waiting_receive(client):
    program = """
(waiting := threading.Thread(target=client.receive, args=["empty"], kwargs={"wait": 50})).start()
while not client.status().get("open_calls"):
    pass
in_child(lambda: client.send("q", "child"))
client.send("empty", "x")
waiting.join()
"""
    assert python(FORKING + program) == ""
    assert (counts(client, "q")[0], counts(client, "empty")[1]) == (2, 1)


def test_sigterm_ends_a_process_that_a_job_has_just_forked(client):
    """As `multiprocessing.Pool` does at the end of its block."""
    program = """
import os, signal, time, ftqueue
app = ftqueue.App()

@app.task(max_attempts=1)
def forks(job):
    for _ in range(200):
        if not (child := os.fork()):
            time.sleep(20)
            os._exit(0)
        os.kill(child, signal.SIGTERM)
        assert os.waitpid(child, 0)[1] == signal.SIGTERM
    print(signal.pthread_sigmask(signal.SIG_BLOCK, []))

forks.send()
app.run(until_empty=True)
"""
    assert python(program) == "set()\n"
