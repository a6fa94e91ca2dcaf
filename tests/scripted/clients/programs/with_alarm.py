"""Sends twice with Celery. An alarm rings in the first send, while the transport is imported."""

import signal
import sys

from celery import Celery


class Alarm(BaseException):
    pass


def ring(*_):
    raise Alarm


class Trigger:
    """Rings at the last import of a package, which cannot be imported again after a failure there."""

    def find_spec(self, name, *_):
        if name == "asyncio.unix_events":
            sys.meta_path.remove(self)
            signal.raise_signal(signal.SIGALRM)


app = Celery(broker=sys.argv[1])
signal.signal(signal.SIGALRM, ring)
sys.meta_path.insert(0, Trigger())
try:
    app.send_task("interrupted")
except Alarm:
    assert signal.getsignal(signal.SIGALRM) is ring
    app.send_task("later")
else:
    sys.exit("the alarm was lost")
