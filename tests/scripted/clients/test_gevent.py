"""The plain client under real gevent."""

import sys

import pytest
from ftqueue.testing import Cluster
from processes import Program


@pytest.mark.parametrize("secure", [False, True])
def test_a_call_blocks_no_other_greenlet_and_ends_with_its_own(secure):
    command = [sys.executable, "programs/with_gevent.py"]
    with Cluster(1, secure=secure) as cluster, Program(command, **cluster.environment) as program:
        assert program.ended() == 0
