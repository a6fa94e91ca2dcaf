"""The plain client under real gevent."""

import sys

from ftqueue.testing import Cluster
from processes import Program


def test_a_call_blocks_no_other_greenlet_and_ends_with_its_own():
    with Cluster(1) as cluster, Program([sys.executable, "programs/with_gevent.py"], **cluster.environment) as program:
        assert program.ended() == 0
        assert program.said("done") == ["all"]
