import pytest

from ftqueue.testing import Cluster


@pytest.fixture
def transport():
    """`support.both_transports` overrides it."""
    return "connect"


@pytest.fixture
def cluster(request, monkeypatch, transport):
    if transport == "grpc":
        start = Cluster.start
        monkeypatch.setattr(Cluster, "start", lambda *arguments: start(*arguments, "--no-connect"))
    return request.getfixturevalue("ftqueue_cluster")


@pytest.fixture
def client(cluster):
    return cluster.client(timeout=30)
