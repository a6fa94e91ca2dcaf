"""What a released version of this package left half done."""

import os
import shutil

from support import ROOT, TIMEOUT, running

from ftqueue.testing import Cluster

FORMAT_6 = ROOT / "tests/released/format-6"


class Released(Cluster):
    def _prepare_secrets(self):
        super()._prepare_secrets()
        (self.folder / "certs/cluster.key").write_text(bytes(range(32)).hex())

    def start(self, replica, *flags):
        shutil.copytree(FORMAT_6 / f"r{replica}", self.folder / f"replica-{replica}")
        super().start(replica, "--cluster-name", "released", *flags)


def test_a_flow_and_a_batch_of_0_5_0_finish():
    with Released(3) as cluster:
        variables = os.environ | cluster.environment
        with running(str(FORMAT_6 / "flow.py"), "finish", env=variables) as program:
            assert program.communicate(timeout=TIMEOUT)[0] == "ok\n"
            assert program.returncode == 0
