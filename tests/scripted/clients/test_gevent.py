"""The plain client under real gevent."""

import sys

import pytest
from ftqueue.testing import Cluster
from processes import Program


@pytest.mark.parametrize(("flags", "secure"), [((), False), ((), True), (("--no-connect",), False)])
def test_a_call_blocks_no_other_greenlet_and_ends_with_its_own(flags, secure):
    with Cluster(1, secure=secure) as cluster:
        cluster.kill(0)
        cluster.start(0, *flags)
        with Program([sys.executable, "programs/with_gevent.py"], **cluster.environment) as program:
            assert program.ended() == 0
            assert program.said("done") == ["by gRPC" if flags else "by Connect"]
