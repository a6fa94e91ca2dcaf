"""Runs all checks of a release. run.sh starts it in an empty folder, in namespaces of its own."""

import ctypes
import os
import signal
import sys
from functools import partial
from pathlib import Path

import building
import files
import image
import installed
import licences
import macos
import wheels
from checks import Checks
from support import Release, run

CLONE_NEWNET = 0x40000000


def leave_the_network():
    """From here on there is only a private loopback, so the page's fixed ports are free."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        sys.exit(f"error: no network namespace: {os.strerror(ctypes.get_errno())}")
    run("ip", "link", "set", "lo", "up")


def main():
    # As process 1 it would ignore the signal.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for name in [name for name in os.environ if name.startswith("FTQUEUE_")]:
        del os.environ[name]
    checks, release = Checks(), Release(Path(sys.argv[1]))

    def parts(*functions):
        for function in functions:
            checks.part(f"{function.__module__}.{function.__name__}", partial(function, checks, release))

    parts(files.checksums, files.same_program, files.chart, files.manual, files.lintian, building.refusals, building.workflow)
    parts(licences.notices, licences.sources, licences.refusals, image.job, wheels.install, wheels.alpine)
    if release.has_macos:
        parts(macos.archive, macos.program, macos.wheel)
    leave_the_network()
    parts(wheels.secured_cluster, installed.three_machines)
    print(f"{checks.passed} passed, {checks.failed} failed")
    sys.exit(checks.failed != 0)


main()
