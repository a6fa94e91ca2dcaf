"""`dying_relay.py WHEN MODULE ARGUMENTS` is `python -m MODULE ARGUMENTS`, but gets SIGKILL around its third request."""

import itertools
import os
import runpy
import signal
import sys

from ftqueue._plain.session import Session

when, sys.argv = sys.argv[1], sys.argv[2:]
call_once, numbers = Session.call_once, itertools.count(1)


def call_and_die(*arguments):
    is_last = next(numbers) == 3
    answer = None if is_last and when == "before" else (yield from call_once(*arguments))
    if is_last:
        os.kill(os.getpid(), signal.SIGKILL)
    return answer


Session.call_once = call_and_die
runpy.run_module(sys.argv[0], run_name="__main__")
