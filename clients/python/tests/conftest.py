import pytest
from support import emptied

from ftqueue.testing import Cluster


@pytest.fixture
def cluster(request):
    return request.getfixturevalue("ftqueue_cluster")


@pytest.fixture(scope="session")
def _one_replica():
    with Cluster(1) as cluster:
        yield cluster


@pytest.fixture
def shared(_one_replica):
    """A cluster without queues, for tests that leave its replica alone. Its ids do not begin at 1."""
    with emptied(_one_replica) as cluster:
        yield cluster


@pytest.fixture(params=["ftqueue_fake", "shared"])
def fake_or_shared(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def client(cluster):
    return cluster.client(timeout=30)
