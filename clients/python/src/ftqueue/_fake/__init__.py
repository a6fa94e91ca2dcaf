"""`ftqueue.testing.FakeCluster`: queues in memory, behind the real client and the real code of an attempt."""
