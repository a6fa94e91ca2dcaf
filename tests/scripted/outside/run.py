"""Starts a cluster as a new user would and uses it with grpcurl and with a generated client."""

import sys
from pathlib import Path

# For the harness only. The programs under test must work with the generated modules alone.
sys.path.append(str(Path(__file__).resolve().parents[3] / "clients" / "python" / "src"))

import commands_page
import lines_to_paste
import with_client
import with_grpcurl
import with_http
import with_pages
import with_retries
import with_tls
import with_worker
from checks import Checks
from dev_cluster import DevCluster


def main(binary: str, work: Path) -> int:
    checks = Checks()
    with DevCluster(binary, work) as cluster:
        for part in (lines_to_paste, with_grpcurl, with_client, with_worker):
            checks.part(part.__doc__, lambda part=part: part.run(checks, cluster))
        checks.part("Ctrl-C ends the cluster", lambda: end(checks, cluster))
    checks.part(commands_page.__doc__, lambda: commands_page.run(checks, binary))
    checks.part(with_pages.__doc__, lambda: with_pages.run(checks, binary, work / "pages"))
    checks.part(with_http.__doc__, lambda: with_http.run(checks, binary, work / "http"))
    checks.part(with_retries.__doc__, lambda: with_retries.run(checks, binary, work / "retries"))
    checks.part(with_tls.__doc__, lambda: with_tls.run(checks, binary, work / "tls"))
    print(f"{checks.passed} passed, {checks.failed} failed")
    return 0 if checks.failed == 0 and checks.passed > 0 else 1


def end(checks: Checks, cluster: DevCluster) -> None:
    code = cluster.interrupt()
    checks.equal("the cluster's exit code after Ctrl-C", code, 0)
    checks.equal("replicas that still listen", cluster.listening(), [])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2])))
