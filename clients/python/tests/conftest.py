import pytest


@pytest.fixture
def cluster(ftqueue_cluster):
    return ftqueue_cluster


@pytest.fixture
def client(cluster):
    return cluster.client(timeout=30)
