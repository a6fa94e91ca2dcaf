import contextlib
import functools
import os

import pytest
from door import Queue, SqsReplicas, UnknownOutcome, connect, notice_repeats

# No client may find the machine's own settings for AWS, or ask a metadata service.
for name in list(os.environ):
    if name.startswith(("AWS_", "TF_")) or name.lower().endswith("_proxy"):
        del os.environ[name]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem):
    """Starts a test again, with new queues, if a stall of the machine left the outcome of a call unknown.

    A failed assertion is never tried again.
    """
    test = pyfuncitem.obj

    def with_known_outcomes(**fixtures):
        for _ in range(2):
            with contextlib.suppress(UnknownOutcome):
                return test(**fixtures)
        return test(**fixtures)

    pyfuncitem.obj = with_known_outcomes
    try:
        return (yield)
    finally:
        pyfuncitem.obj = test


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    with SqsReplicas(os.environ["FTQUEUE_BINARY"], tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def client_of(cluster):
    @functools.cache
    def client(caller, replica=0):
        return notice_repeats(connect(cluster.doors[replica], cluster.keys[caller]))

    return client


@pytest.fixture
def sqs(client_of):
    return client_of("owner")


@pytest.fixture
def create(sqs):
    return functools.partial(Queue.create, sqs)
