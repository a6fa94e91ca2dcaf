"""Measures one relay. It is no part of the suite: `run.sh BINARY test_outbox.py relay_speed.py -k speed -s`."""

import time

import ftqueue
import pytest
from django.db import transaction
from ftqueue.django import outbox

COUNT = 20_000
note = ftqueue.App().task(lambda job, text: None, name="note")


@pytest.mark.ftqueue(replicas=3)
@pytest.mark.parametrize("kind", ["jobs", "events"])
def test_speed(postgres, client, kind):
    client.subscribe("default", "*")
    with transaction.atomic():
        for number in range(COUNT):
            if kind == "jobs":
                outbox.send(note, "x" * 100)
            else:
                outbox.publish(f"topic-{number % 2}", {"text": "x" * 100}, group=str(number // 4))
    began = time.monotonic()
    outbox.relay(until_empty=True)
    print(f"{COUNT / (time.monotonic() - began):.0f} {kind}/s")
    assert client.get_queue("default").ready == COUNT
