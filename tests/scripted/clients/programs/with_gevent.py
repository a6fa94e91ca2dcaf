"""Greenlets that share the plain client, for test_gevent.py. It fails by an assertion, or by a timeout of gevent."""

from gevent import monkey

monkey.patch_all()

import os
import sys

import ftqueue
import gevent

client = ftqueue.Client(timeout=30)


def until_calls_wait(count):
    while int(client.status().get("open_calls", 0)) != count:
        gevent.sleep(0.01)


def check(queue):
    # More than a client has connections for its other calls, and than gevent's own pool has threads.
    clients = 50 * [client] + [ftqueue.Client(timeout=30) for _ in range(12)]
    receivers = [gevent.spawn(one.receive, queue, wait=600) for one in clients]
    until_calls_wait(62)
    receivers.pop(0).kill()
    until_calls_wait(61)
    gevent.joinall([gevent.spawn(client.send, queue, "x") for _ in receivers], raise_error=True)
    assert [len(receiver.get()) for receiver in receivers] == 61 * [1]


with gevent.Timeout(60):
    check("parent")
    # As under Gunicorn, with a preloaded application.
    if not (child := os.fork()):
        check("child")
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
    # A real thread can still call.
    assert gevent.get_hub().threadpool.apply(ftqueue.Client(timeout=30).send, ["parent", "x"])
    # A call in flight must not keep the program from ending.
    gevent.spawn(client.receive, "empty", wait=600)
    until_calls_wait(1)
