import pytest
from bench import SAMPLES, Bench
from ftqueue.testing import Cluster
from proxy import Proxy


@pytest.fixture(params=SAMPLES)
def bench(request, tmp_path):
    with Cluster(1) as cluster:
        bench = Bench(SAMPLES[request.param], cluster, tmp_path)
        yield bench
        bench.close()
        # pytest shows this if the test has failed.
        print(*(line[:300] for line in bench.log().splitlines()[-15:]), sep="\n")


@pytest.fixture
def proxy(bench):
    with Proxy(bench.cluster.endpoints[0]) as proxy:
        yield proxy
