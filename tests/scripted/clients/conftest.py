import contextlib
import os

import pytest
from celery_site import Site
from serving import Replicas


@pytest.fixture(scope="session")
def binary():
    return os.environ["FTQUEUE_BINARY"]


@pytest.fixture(scope="session")
def replicas(binary, tmp_path_factory):
    with Replicas(binary, tmp_path_factory.mktemp("replicas")) as replicas:
        yield replicas


@pytest.fixture
def site(replicas):
    with contextlib.ExitStack() as cleanup:
        yield Site(replicas, cleanup)
