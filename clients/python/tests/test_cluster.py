"""`ftqueue.testing.Cluster` keeps its ports, and says which replica has failed."""

import socket
from pathlib import Path

import pytest

from ftqueue import testing
from ftqueue.testing import Cluster


@pytest.mark.ftqueue(replicas=1)
def test_nobody_is_given_the_ring_port_of_a_replica_that_is_down(cluster, monkeypatch):
    cluster.kill(0)
    port = int(cluster._ring[0].split(":")[1])
    assert port < int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    monkeypatch.setattr(testing, "_RING_PORTS", [port])
    with pytest.raises(RuntimeError, match="no port"), Cluster(replicas=1):
        pass
    cluster.start(0)
    cluster.wait()


def test_a_failed_start_shows_the_replica_that_has_exited():
    class Robbed(Cluster):
        def start(self, replica):
            if replica == 1:
                thief.bind(("127.0.0.1", int(self._ring[1].split(":")[1])))
            super().start(replica)

    fails = pytest.raises(RuntimeError, match=r"(?s)replica 1 does not serve: exit code.*in use")
    with socket.socket(type=socket.SOCK_DGRAM) as thief, fails, Robbed():
        pass
