"""The systemd units, as systemd reads them."""

import subprocess
from pathlib import Path


def verify(unit):
    """What systemd objects to. It only warns of a misspelt key, so any output counts."""
    ran = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True, check=False)
    return (ran.stdout + ran.stderr).strip() or ran.returncode


def check(checks, binary, folder):
    for name in ["ftqueue.service", "ftqueue-worker@.service"]:
        # systemd wants to see the program.
        text = Path("deploy/systemd", name).read_text().replace("/usr/local/bin/ftqueue", binary)
        unit = folder / name.replace("@", "@mail")
        unit.write_text(text.replace("RestartSec", "RestartSecs"))
        checks.true(f"systemd objects to a mistake in {name}", "RestartSecs" in str(verify(unit)))
        unit.write_text(text)
        checks.equal(f"systemd accepts {name}", verify(unit), 0)
