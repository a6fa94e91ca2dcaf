"""The pytest plugin.

pytest loads it for every project that has the package installed. So it lies outside `ftqueue`, a name that a project
may use for its generated modules, and imports it only for a test that asks for a cluster.
"""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from ftqueue.testing import Cluster, FakeCluster

_CREDENTIALS = ("TLS_CA", "TLS_NAME", "CLIENT_CERT", "CLIENT_KEY", "TOKEN", "TOKEN_FILE")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "ftqueue(replicas=3, secure=False): the cluster of the fixture ftqueue_cluster")


@pytest.fixture
def ftqueue_cluster(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator["Cluster"]:
    """A new cluster of real replicas. During the test, every `ftqueue.App` and the FTQUEUE_* variables lead to it."""
    from ftqueue.testing import Cluster, redirect_apps

    marker = request.node.get_closest_marker("ftqueue")
    with Cluster(**(marker.kwargs if marker else {})) as cluster, redirect_apps(cluster.client(timeout=30)):
        for name in _CREDENTIALS:
            monkeypatch.delenv(f"FTQUEUE_{name}", raising=False)
        for name, value in cluster.environment.items():
            monkeypatch.setenv(name, value)
        yield cluster


@pytest.fixture
def ftqueue_fake() -> Iterator["FakeCluster"]:
    """One replica with a clock that the test moves. During the test, every `ftqueue.App` sends to it."""
    from ftqueue.testing import FakeCluster

    with FakeCluster() as fake:
        yield fake
