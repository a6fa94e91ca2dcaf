"""`FakeCluster`: runs an app's jobs on the test's thread, against `ftqueue test-server`."""
