"""`ftqueue status` through a load balancer."""

import json
import subprocess
from collections.abc import Iterator

import pytest
from ftqueue.testing import Cluster
from processes import wait_for
from stage import Stage

# Neither checks the replicas. nginx chooses one for each connection, and HAProxy for each call.
BALANCERS = {
    "nginx": "stream { upstream all { server q0:7001 max_fails=0; server q1:7001 max_fails=0;"
    " server q2:7001 max_fails=0; } server { listen 7000; proxy_pass all; } }",
    "HAProxy": "listen all\n mode http\n bind :7000\n balance roundrobin\n default-server proto h2\n"
    " server q0 q0:7001\n server q1 q1:7001\n server q2 q2:7001\n",
}


@pytest.fixture
def three() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        yield cluster


def balancer(stage: Stage, kind: str, cluster: Cluster) -> str:
    settings = BALANCERS[kind]
    for number, endpoint in enumerate(cluster.endpoints):
        settings = settings.replace(f"q{number}:7001", endpoint)
    return stage.proxy(kind, settings)["FTQUEUE_ENDPOINTS"]


def status(cluster: Cluster, endpoints: list[str], *flags: str) -> tuple[int, str]:
    command = [cluster.program, "status", "--endpoints", ",".join(endpoints), *flags]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    return ran.returncode, " ".join(ran.stdout.split())


def assert_the_same_through(address: str, cluster: Cluster, beginning: str) -> None:
    wait_for(beginning, lambda: status(cluster, cluster.endpoints)[1].startswith(beginning))
    # Each replica is the balancer's first choice once.
    for _ in cluster.endpoints:
        code, text = status(cluster, [address])
        assert code == 0 and text.startswith(beginning), text


@pytest.mark.parametrize("kind", BALANCERS)
def test_a_replica_that_is_cut_off_does_not_speak_for_the_others(stage: Stage, three: Cluster, kind: str) -> None:
    three.kill(0)
    # The others do not know this address.
    three.start(0, "--ring-listen", "127.0.0.1:0")
    verdict = "Replica 0 and the others do not hear each other; calls go on."
    assert_the_same_through(balancer(stage, kind, three), three, verdict)


@pytest.mark.parametrize("kind", ["nginx", pytest.param("HAProxy", marks=pytest.mark.thorough)])
def test_a_paused_replica_is_no_outage(stage: Stage, three: Cluster, kind: str) -> None:
    three.pause(0)
    assert_the_same_through(balancer(stage, kind, three), three, "Replica 0 is down; calls go on.")


def test_each_replica_counts_once_and_an_address_out_of_reach_blames_none(stage: Stage, three: Cluster) -> None:
    endpoints = [*(balancer(stage, kind, three) for kind in BALANCERS), *(stage.address() for _ in range(3))]
    code, text = status(three, endpoints)
    assert code == 0 and text.startswith("All 3 replicas serve."), text
    rows = json.loads(status(three, endpoints, "--json")[1])["replicas"]
    assert sorted(row["replica"] for row in rows if "error" not in row) == [0, 1, 2]


def test_a_proxy_that_passes_no_grpc_is_not_taken_for_a_replica_that_is_down(stage: Stage) -> None:
    variables = stage.proxy("HAProxy", "listen one\n mode http\n bind :7000\n server q0 q0:7001\n")
    code, text = status(stage.cluster, [variables["FTQUEUE_ENDPOINTS"]])
    assert code == 1 and text.startswith("A proxy") and "let a proxy speak HTTP/2" in text, text
