"""The lines that the cluster prints, pasted into a shell"""

import signal
import subprocess

from checks import Checks
from dev_cluster import DevCluster


def run(checks: Checks, cluster: DevCluster) -> None:
    said = cluster.output.read_text()
    # From the line that says so to the next empty one.
    lines = [line.strip() for line in said.split("\nCall ", 1)[-1].split("\n\n", 1)[0].splitlines()[1:]]
    if not checks.equal("number of lines", len(lines), 2):
        return
    send, work = lines
    sent = subprocess.run(["bash", "-c", send], capture_output=True, text=True, timeout=30, check=False)
    # Nobody else used this cluster.
    checks.equal(f"what `{send}` prints", (sent.returncode, sent.stdout), (0, "1\n"))
    with subprocess.Popen(["bash", "-c", f"exec {work}"], stdout=subprocess.PIPE, text=True) as worker:
        checks.equal(f"what `{work}` prints", worker.stdout.readline().strip(), "6")
        worker.send_signal(signal.SIGINT)
        checks.equal("how it ends", worker.wait(timeout=30), 0)
