"""The probes of the libraries' workers."""

import socket

from bench import PATIENCE, only

probed = only("supervisor", "python", "go", "typescript")
OK = (200, "ok\n")


@probed
def test_a_worker_that_stops_is_live_but_not_ready(bench):
    bench.send("hold")
    bench.start(health="127.0.0.1:0")
    bench.until("a job runs", bench.begun)
    bench.until("it is ready", lambda: bench.probe("/readyz?full") == OK)
    assert bench.probe("/") == (404, "use /livez or /readyz\n")
    bench.worker.terminate()
    bench.until("it is not ready", lambda: bench.probe("/readyz") == (503, "it is stopping\n"))
    assert bench.probe("/livez") == OK


@probed
def test_an_outage_fails_only_readiness(bench):
    bench.start(health="127.0.0.1:0")
    bench.until("it is ready", lambda: bench.probe("/readyz") == OK)
    bench.cluster.kill(0)
    bench.until("it is not ready", lambda: bench.probe("/readyz") == (503, "no replica answers\n"))
    assert bench.probe("/livez") == OK
    bench.cluster.start(0)
    bench.until("it is ready again", lambda: bench.probe("/readyz") == OK)


@probed
def test_a_worker_that_cannot_listen_takes_no_job(bench):
    bench.send("sleep")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        bench.start(health=f"127.0.0.1:{taken.getsockname()[1]}")
        assert bench.worker.wait(PATIENCE) != 0
    assert "cannot serve the health probe" in bench.log()
    assert [(job.state, job.attempts) for job in bench.jobs()] == [("ready", 0)]


@probed
def test_a_worker_is_not_ready_before_a_replica_has_answered(bench):
    bench.cluster.kill(0)
    bench.start(health="127.0.0.1:0")
    problem = bench.until("it has tried", lambda: (seen := bench.probe("/readyz"))[1] != "it is starting\n" and seen)
    assert problem == (503, "no replica answers\n")
