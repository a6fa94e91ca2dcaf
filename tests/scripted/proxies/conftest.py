import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from ftqueue.testing import Cluster
from stage import NAME, Stage


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    with Cluster(1) as cluster:
        certs = [cluster.program, "certs", cluster.folder / "proxy", "--names", NAME]
        subprocess.run(certs, check=True, capture_output=True)
        yield cluster


@pytest.fixture
def stage(cluster: Cluster, tmp_path: Path) -> Iterator[Stage]:
    with contextlib.ExitStack() as cleanup:
        yield Stage(cluster, cluster.folder / "proxy", tmp_path, cleanup)
