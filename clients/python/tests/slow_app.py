"""The app of test_workers.py."""

import ctypes
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import ftqueue

app = ftqueue.App()


@app.task
def hold_the_gil(job, seconds):
    print("started")
    ctypes.PyDLL(None).sleep(seconds)


@app.task
async def block_the_loop(job, seconds):
    print("started")
    time.sleep(seconds)  # noqa: ASYNC251 - the mistake that is tested


@app.task
def wait_for(job, file):
    print("started")
    while not Path(file).exists():
        time.sleep(0.02)


@app.task(max_attempts=2)
def convert(job, rejects):
    program = "import os, time; print(os.getpgrp()); time.sleep(600)"
    if subprocess.run([sys.executable, "-uc", program], check=not rejects).returncode:
        raise ftqueue.Reject("bad input")


@app.task
async def reject_at_shutdown(job):
    os.kill(os.getpid(), signal.SIGINT)
    raise ftqueue.Reject("bad input")
