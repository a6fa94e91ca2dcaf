"""Records `r0`. Run it with the package of commit 7c10ea0 on PYTHONPATH, and that commit's program in FTQUEUE_BINARY."""

import shutil
from pathlib import Path

import old_shop

from ftqueue.testing import Cluster, redirect_apps


class Recorded(Cluster):
    def _prepare_secrets(self):
        super()._prepare_secrets()
        (self.folder / "certs/cluster.key").write_text(bytes(range(32)).hex())

    def start(self, replica, *flags):
        super().start(replica, "--cluster-name", "released", "--segment-length", "65536", *flags)


with Recorded(1) as cluster, redirect_apps(cluster.client()):
    old_shop.begin()
    cluster.kill(0)
    shutil.copytree(
        cluster.folder / "replica-0", Path(__file__).with_name("r0"), ignore=shutil.ignore_patterns("*lock")
    )
