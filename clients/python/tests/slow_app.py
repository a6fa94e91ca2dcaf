"""The app of test_workers.py."""

import ctypes
import multiprocessing
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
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


@app.task(max_attempts=2)
def resize(job):
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        pool.submit(exec, "import os, time; print(os.getpgrp(), flush=True); time.sleep(600)").result()


@app.task
async def reject_at_shutdown(job):
    os.kill(os.getpid(), signal.SIGINT)
    raise ftqueue.Reject("bad input")
