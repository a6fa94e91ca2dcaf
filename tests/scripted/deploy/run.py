"""The entry of run.sh: run.py BINARY IMAGE, in the project's folder."""

import signal
import sys
import tempfile
from pathlib import Path

import chart
import units
from checks import Checks


def main():
    binary, image = sys.argv[1:]
    # So that servers and containers are removed.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    checks = Checks()
    with tempfile.TemporaryDirectory() as folder:
        checks.part("systemd", lambda: units.check(checks, binary, Path(folder)))
        checks.part("values", lambda: chart.check_values(checks))
        checks.part("chart", lambda: chart.check_lifecycle(checks, binary, image, Path(folder)))
    print(f"{checks.passed} passed, {checks.failed} failed")
    return 1 if checks.failed else 0


if __name__ == "__main__":
    sys.exit(main())
