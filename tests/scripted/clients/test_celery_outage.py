"""Celery workers while the cluster is down, or refuses them."""

import contextlib
import signal
import subprocess
import time

import pytest
from celery import chain, chord, group
from celery_site import Site
from ftqueue.testing import Cluster
from kombu.exceptions import OperationalError
from processes import wait_for
from proxy import Proxies
from serving import Replicas

OVERDUE = "another worker may run it too"
WAITS = "waits for the cluster"
GATED = """
import os, time
from celery import shared_task
from programs.celery_tasks import say

@shared_task(name="gated", bind=True, autoretry_for=[KeyError], default_retry_delay=1)
def gated(self, then):
    if self.request.retries:
        return say("finished", then)
    say("started", then)
    while not os.path.exists("gate"):
        time.sleep(0.05)
    if then == "retry":
        raise self.retry(countdown=600)
    if then == "autoretry":
        raise KeyError
    if then == "errback":
        raise ValueError
    if then == "replace":
        raise self.replace(self.app.signature("note", [then]))
    if then == "send":
        try:
            self.app.send_task("note", [then], retry=False)
        except Exception as error:
            say("raised", type(error).__name__)
"""


@pytest.fixture
def site(binary, tmp_path):
    """With a replica of its own."""
    with Replicas(binary, tmp_path, 1) as replicas, contextlib.ExitStack() as cleanup:
        site = Site(replicas, cleanup)
        site.configure(broker_transport_options={"timeout": 2})
        yield site


def logged(worker, words):
    return [line for line in worker.said("logged") if words in line]


def stopped_with_an_ack_to_send(site, pool="prefork"):
    worker = site.worker("--pool", pool, LOG_FTQUEUE="1")
    site.send("note", "once", 3)
    wait_for("the start", lambda: worker.said("started"))
    site.replicas.kill(0)
    worker.process.terminate()
    wait_for("the first try", lambda: logged(worker, "the shutdown waits") or worker.process.poll() is not None)
    assert worker.said("finished") == ["once"]
    assert worker.process.poll() is None
    return worker


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_a_warm_shutdown_acks_its_tasks_after_the_outage(site, pool):
    worker = stopped_with_an_ack_to_send(site, pool)
    site.replicas.start(0)
    assert worker.ended() == 0
    assert site.counts() == {}


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_a_cold_shutdown_ends_the_wait_for_acks(site, pool):
    worker = stopped_with_an_ack_to_send(site, pool)
    worker.process.send_signal(signal.SIGQUIT)
    worker.ended()
    assert logged(worker, "can run again")


def test_an_agent_does_not_wait_for_acks_after_its_worker_is_killed(site):
    worker = stopped_with_an_ack_to_send(site)
    worker.process.kill()
    # The agent has the worker's output too.
    worker.ended()


def test_the_wait_for_acks_has_an_end(site, monkeypatch, caplog):
    monkeypatch.setattr("ftqueue.celery._celery.is_in_warm_shutdown", lambda: True)
    monkeypatch.setattr("ftqueue.celery._agent._PATIENCE", 1)
    with site.app.connection_for_read() as connection, connection.SimpleQueue("celery") as queue:
        queue.put("hello")
        message = queue.get(timeout=60)
        site.replicas.kill(0)
        message.ack()
    assert "the shutdown waits" in caplog.text
    assert "can run again" in caplog.messages[-1]


@pytest.mark.parametrize("outage", [Cluster.kill, Cluster.pause])
def test_an_idle_worker_does_not_wait_for_the_cluster(site, outage):
    site.configure()
    worker = site.worker()
    assert site.ask("ping")
    outage(site.replicas, 0)
    began = time.monotonic()
    worker.process.terminate()
    assert worker.ended() == 0
    # It takes 3 s and Celery's own time. Calls that each waited for their timeout would take 11 s.
    assert time.monotonic() - began < 9


def test_a_worker_warns_once_for_each_running_task_whose_lease_is_not_renewed(site):
    site.configure()
    worker = site.worker(LOG_FTQUEUE="1")
    for name, seconds in [("renewed", 4), ("running", 5), ("next", 4), ("prefetched", 600), ("never", 0)]:
        site.send("note", name, seconds)
    ids = sorted(item["id"] for item in site.items())
    wait_for("the start", lambda: "running" in worker.said("started"))
    assert not logged(worker, OVERDUE)
    site.replicas.kill(0)
    wait_for("the warnings", lambda: len(logged(worker, OVERDUE)) >= 3)
    assert [line.partition(" of ")[0] for line in logged(worker, OVERDUE)] == [f"job {id}" for id in ids[1:4]]
    assert worker.said("finished") == ["renewed", "running", "next"]


@pytest.mark.parametrize(("fault", "reason"), [("unknown caller", "TOKEN_INVALID"), ("no permission", "RIGHT_MISSING")])
def test_a_refused_worker_keeps_its_task_and_goes_on_by_itself(binary, tmp_path, fault, reason):
    with Cluster(1, program=binary, secure=True) as cluster, contextlib.ExitStack() as cleanup:
        site, admin = Site(cluster, cleanup), cluster.client()
        callers, token_file = cluster.folder / "certs/callers.toml", tmp_path / "token"
        token = subprocess.run([binary, "token", "shop"], capture_output=True, text=True, check=True)
        others = callers.read_text()

        def allow(*lines):
            (new := callers.with_suffix(".new")).write_text("\n".join([others, *lines]))
            new.replace(callers)

        def mend():
            token_file.write_text(token.stdout)
            allow(token.stderr, 'push = ["*"]', 'work = ["*"]')

        def is_sent():
            with contextlib.suppress(OperationalError):
                return site.send("note", "slow", 600)

        mend()
        options = {"tls_ca": cluster.options["tls_ca"], "token_file": str(token_file), "lease": 12}
        site.configure(broker_transport_options=options)
        wait_for("the caller", is_sent)
        worker = site.worker("-c3", LOG_FTQUEUE="1")
        wait_for("the start", lambda: worker.said("started"))
        [slow] = admin.list_items(site.queue)

        allow(*([token.stderr] if fault == "no permission" else []))
        wait_for("the end of the lease", lambda: admin.get_queue(site.queue).ready)
        wait_for("the reason", lambda: any(reason in line for line in logged(worker, "trying again")))
        # Otherwise the usual renewal could come before the next Receive by luck.
        worker.process.send_signal(signal.SIGSTOP)
        mend()
        wait_for("the lease", lambda: admin.get_queue(site.queue).leased)
        worker.process.send_signal(signal.SIGCONT)
        site.send("note", "next")
        wait_for("the next task", lambda: worker.said("finished"))
        # To a caller without the permission `work`, the replicas report its leases as lost.
        if fault != "no permission":
            assert [item.attempts for item in admin.list_items(site.queue) if item.id == slow.id] == [1]
            assert worker.said("started") == ["slow", "next"]


@pytest.fixture
def gate(tmp_path, monkeypatch):
    """The tasks of `at_the_gate` go on once this file exists."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "gated.py").write_text(GATED)
    return tmp_path / "gate"


def at_the_gate(site, ways, pool="prefork"):
    """A worker with one running task for each way to go on."""
    worker = site.worker("--include", "gated", "--pool", pool, f"-c{len(ways)}", LOG_FTQUEUE="1")
    for way in ways:
        task = site.app.signature("gated", [way])
        following = site.app.signature("gated", [way], immutable=True, retries=1)
        {"chain": chain(task, following), "errback": task.clone().on_error(following)}.get(way, task).delay()
    wait_for("the starts", lambda: len(worker.said("started")) == len(ways))
    return worker


def waits(worker):
    """The ids of the tasks whose sends wait."""
    return {line.split()[2] for line in logged(worker, WAITS)}


@pytest.mark.parametrize(
    ("pool", "acks_late", "outage"),
    [("prefork", True, "kill"), ("prefork", False, "pause"), ("gevent", False, "kill"), ("threads", True, "pause")],
)
def test_a_task_that_ends_in_an_outage_goes_on_once_after_it(site, gate, pool, acks_late, outage):
    site.configure(broker_transport_options={"timeout": 1}, task_acks_late=acks_late)
    ways = ["autoretry", "chain", "errback", "replace", "retry"]
    worker = at_the_gate(site, ways, pool)
    site.wait_until(**({"leased": len(ways)} if acks_late else {}))
    getattr(site.replicas, outage)(0)
    gate.touch()
    wait_for("the sends", lambda: len(waits(worker)) == len(ways))
    (site.replicas.start if outage == "kill" else site.replicas.resume)(0)
    wait_for("the next tasks", lambda: len(worker.said("finished")) >= len(ways) - 1)
    site.wait_until(delayed=1)
    assert sorted(worker.said("finished")) == ways[:-1]


def test_a_retry_whose_response_is_lost_is_stored_once(site, gate):
    proxies = site.cleanup.enter_context(contextlib.closing(Proxies(site.replicas.endpoints)))
    site.broker = f"ftqueue://{proxies.endpoints}/{site.name}"
    site.configure(broker_transport_options={"timeout": 2})
    worker = at_the_gate(site, ["retry"], "threads")
    proxies[0].loses_answers = True
    gate.touch()
    wait_for("the send", lambda: waits(worker) and site.counts().get("delayed"))
    proxies[0].loses_answers = False
    site.wait_until(delayed=1)


def test_a_send_of_the_tasks_own_code_still_fails_in_an_outage(site, gate):
    worker = at_the_gate(site, ["send"])
    site.replicas.kill(0)
    gate.touch()
    assert wait_for("the error", lambda: worker.said("raised")) == ["OperationalError"]


@pytest.mark.parametrize("fault", ["unknown caller", "no push"])
def test_a_retry_waits_for_a_refused_token_but_not_for_a_permission(binary, tmp_path, gate, fault):
    with Cluster(1, program=binary, secure=True) as cluster, contextlib.ExitStack() as cleanup:
        site, admin = Site(cluster, cleanup), cluster.client()
        callers, token_file = cluster.folder / "certs/callers.toml", tmp_path / "token"
        token = subprocess.run([binary, "token", "shop"], capture_output=True, text=True, check=True)
        others, everything = callers.read_text(), [token.stderr, 'push = ["*"]', 'work = ["*"]']

        def allow(lines):
            (new := callers.with_suffix(".new")).write_text("\n".join([others, *lines]))
            new.replace(callers)

        def is_sent():
            with contextlib.suppress(OperationalError):
                return site.send("note", "probe", queue="unread")

        token_file.write_text(token.stdout)
        allow(everything)
        site.configure(broker_transport_options={"tls_ca": cluster.options["tls_ca"], "token_file": str(token_file)})
        wait_for("the caller", is_sent)
        worker = at_the_gate(site, ["autoretry"])
        allow([token.stderr, 'work = ["*"]'] if fault == "no push" else [])
        wait_for("the refusal", lambda: not is_sent())
        gate.touch()
        wait_for("the send", lambda: waits(worker) or admin.get_queue(site.queue).dead)
        allow(everything)
        wait_for("the end", lambda: worker.said("finished") or admin.get_queue(site.queue).dead)
        assert worker.said("finished") == ([] if fault == "no push" else ["autoretry"])


def test_a_worker_goes_on_while_its_token_file_is_empty(binary, tmp_path, gate):
    with Cluster(1, program=binary, secure=True) as cluster, contextlib.ExitStack() as cleanup:
        site, token_file = Site(cluster, cleanup), tmp_path / "token"
        token_file.write_bytes((cluster.folder / "certs/admin.token").read_bytes())
        site.configure(broker_transport_options={"tls_ca": cluster.options["tls_ca"], "token_file": str(token_file)})
        worker = at_the_gate(site, ["autoretry"])
        token_file.write_text("")
        # The file is read for each new connection.
        cluster.kill(0)
        cluster.start(0)
        gate.touch()
        assert wait_for("the retry", lambda: worker.said("finished")) == ["autoretry"]
        assert logged(worker, "last good token")


@pytest.mark.parametrize(("acks_late", "outage"), [(True, "kill"), (False, "pause")])
def test_chords_and_groups_go_on_once_after_an_outage(site, gate, acks_late, outage):
    (results := gate.with_name("results")).mkdir()
    site.configure(broker_transport_options={"timeout": 1}, task_acks_late=acks_late, result_backend=f"file://{results}")
    worker = site.worker("--include", "gated", "-c6", LOG_FTQUEUE="1")

    def gated(name):
        return site.app.signature("gated", [name])

    def note(name):
        return site.app.signature("note", [name], immutable=True)

    # With this backend, a task polls for the end of a chord's header. It sends itself again each second.
    ends = [
        chord([gated("a"), gated("b")], note("joined")).delay(),
        chain(gated("c"), group(note("left"), note("right"))).delay(),
        chain(gated("d"), chord([note("up"), note("down")], note("last"))).delay(),
    ]
    wait_for("the starts", lambda: len(worker.said("started")) == 4)
    getattr(site.replicas, outage)(0)
    gate.touch()
    wait_for("the sends", lambda: len(waits(worker)) >= 2)
    (site.replicas.start if outage == "kill" else site.replicas.resume)(0)
    wait_for("the ends", lambda: all(end.ready() for end in ends))
    site.wait_until()
    assert all(end.successful() for end in ends)
    assert sorted(worker.said("finished")) == ["down", "joined", "last", "left", "right", "up"]
