"""Dramatiq's side, with its default middleware. As a program it is the producer."""

import os
import sys

import dramatiq
import marks
from dramatiq.brokers.redis import RedisBroker

dramatiq.set_broker(RedisBroker(url=os.environ["BENCH_REDIS"]))


@dramatiq.actor(queue_name=os.environ["BENCH_QUEUE"])
def plain(number: int) -> None:
    marks.count()


if __name__ == "__main__":
    for number in range(marks.TOTAL):
        plain.send(number)
        marks.count()
    sys.stdin.read()
