"""What Celery does through topics: remote control, events, Broadcast queues, and the real Flower."""

import contextlib
import json
import signal
import subprocess
import urllib.request

import ftqueue
import pytest
from celery_site import Site
from dev_cluster import DevCluster
from kombu import Connection, Exchange, Queue
from kombu.exceptions import OperationalError
from ports import free_base_port
from processes import wait_for
from proxy import Proxy
from serving import Replicas

PONG = {"ok": "pong"}
# Queues that go within seconds.
SHORT_LIVED = {"control_queue_expires": 3, "event_queue_expires": 3, "broadcast": {"expires": 3}}


def through_proxy(site, **settings):
    """Sends the site's later programs through a proxy. Its present app stays as it is."""
    proxy = site.cleanup.enter_context(contextlib.closing(Proxy(site.replicas.endpoints[0])))
    site.configure(**settings)
    site.broker = f"ftqueue://{proxy.endpoint}/{site.name}"
    return proxy


def test_flower_shows_workers_and_tasks_through_a_killed_replica(binary, tmp_path):
    with Replicas(binary, tmp_path) as replicas, contextlib.ExitStack() as cleanup:
        site, port = Site(replicas, cleanup), free_base_port() + 1
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def flower(path, data=None):
            with contextlib.suppress(OSError), opener.open(f"http://127.0.0.1:{port}/{path}", data, 60) as answer:
                return json.load(answer)
            return {}

        def reaches(task, state):
            wait_for(f"the state {state}", lambda: flower(f"api/task/info/{task.id}").get("state") == state)

        site.celery("flower", "--address=127.0.0.1", f"--port={port}", FLOWER_UNAUTHENTICATED_API="1")
        worker = site.worker("-n", "w@shop")
        wait_for("the worker in Flower", lambda: flower("api/workers?status=1") == {"w@shop": True})
        # The worker was started without task events. Flower turns them on by remote control.
        wait_for("task events", lambda: site.send("note", "probe") and flower("api/tasks"))
        slow = site.send("note", "slow", 600)
        reaches(slow, "STARTED")

        # All programs call the first replica.
        replicas.kill(0)
        wait_for(
            "the details", lambda: flower("api/workers?refresh=1&workername=w@shop").get("w@shop", {}).get("active")
        )
        assert flower(f"api/task/revoke/{slow.id}?terminate=true", b"")
        reaches(slow, "REVOKED")
        sums = [site.send("add", number, 1) for number in range(20)]
        for task in sums:
            reaches(task, "SUCCESS")
        assert [flower(f"api/task/info/{task.id}")["result"] for task in sums] == [str(n + 1) for n in range(20)]

        worker.process.terminate()
        assert worker.ended() == 0
        # Missing heartbeats would not count as this event.
        wait_for("its last event", lambda: flower("workers?json=1")["data"][0].get("worker-offline"))
        assert not [name for name in site.queues() if "w@shop" in name]


def test_control_and_revoke_get_through_at_the_prefetch_limit_and_mingle_passes_it_on(site):
    # Both names are too long for a queue, and differ only at their ends.
    names = [f"w@{'é' * 60}{end}" for end in "12"]
    first = site.worker("-n", names[0], "--prefetch-multiplier", "1")
    slow, unwanted = site.send("note", "slow", 600), site.send("note", "unwanted")
    wait_for("the start", lambda: first.said("started"))
    assert site.counts() == {"leased": 1, "ready": 1}
    unwanted.revoke()
    assert site.ask("revoked") == {names[0]: [unwanted.id]}

    second = site.worker("-n", names[1], mingle=True)
    site.wait_until(leased=1)
    assert second.said("started") == []
    wait_for("gossip", lambda: names[1] in first.said("joined"))
    assert site.ask("ping", 2) == dict.fromkeys(names, PONG)

    slow.revoke(terminate=True)
    site.wait_until()
    assert first.said("finished") == []
    assert not site.connections_of(first) + site.connections_of(second)


def test_the_commands_of_celery_probe_a_worker_and_show_its_events(site):
    site.configure(event_exchange="happenings")
    events = site.celery("events", "--dump")
    worker = site.worker("-n", "w@shop", "--task-events")
    assert site.celery("inspect", "ping", "--destination", "w@shop", "--timeout", "60").ended() == 0

    def status():
        command = site.celery("status")
        return command.ended() == 0 and command.lines[-1][1]

    # It waits for only a second.
    assert wait_for("the status", status) == "1 node online."
    assert not [name for name in site.queues() if ".reply." in name]

    wait_for("a heartbeat", lambda: events.said("w@shop"))
    task = site.send("add", 1, 2)
    wait_for("the event", lambda: [line for line in events.said("w@shop") if f"succeeded: add({task.id})" in line])
    site.app.control.shutdown()
    assert worker.ended() == 0


def test_a_broadcast_reaches_each_worker_even_a_busy_one_and_nothing_outlasts_a_kill(site):
    site.configure(**SHORT_LIVED)
    busy = site.worker("-n", "busy@shop", "--prefetch-multiplier", "1", "--queues", "celery,all")
    idle = site.worker("-n", "idle@shop", "--queues", "all")
    # It fills the prefetch count. So no Receive names the queue of broadcasts for longer than its max_idle.
    site.send("note", "slow", 6)
    wait_for("the start", lambda: busy.said("started"))
    site.send("note", "everybody", queue="all")
    wait_for("both workers", lambda: busy.said("finished") == ["slow", "everybody"] and idle.said("finished"))
    assert idle.said("finished") == ["everybody"]

    temporary = {name: queue.policy for name, queue in site.queues().items() if name != "celery"}
    assert sorted(name.partition(".")[0] for name in temporary) == 2 * ["bcast"] + 2 * ["celeryev"] + 2 * ["pidbox"]
    assert all(policy.max_items and policy.max_bytes for policy in temporary.values())
    assert temporary["pidbox.idle@shop.celery"].max_age == 300
    busy.kill()
    idle.kill()
    wait_for("the clean-up", lambda: site.send("note", "nobody", queue="all") and list(site.queues()) == ["celery"])


def test_a_late_reply_creates_no_queue_and_a_late_result_one_that_expires(site):
    site.configure(result_backend="rpc://", result_expires=1000)
    worker = site.worker("-n", "w@shop")
    worker.process.send_signal(signal.SIGSTOP)
    assert site.app.control.ping(timeout=0.1) == []
    worker.process.send_signal(signal.SIGCONT)
    # Replies leave in order, so the late one has come before this one. Within one process, kombu can give both commands
    # the same queue, and then counts the late reply towards its limit.
    assert site.celery("inspect", "ping", "--destination", "w@shop", "--timeout", "60").ended() == 0
    assert not [name for name in site.queues() if ".reply." in name]

    def expires():
        results = site.queues().get(site.app.backend.oid)
        return results and (results.policy.max_age, results.policy.max_idle) == (1000, 2000)

    for _ in range(2):
        site.send("note", "never fetched")
        wait_for("a queue that expires", expires)
        site.replicas.command("delete", f"{site.name}.{site.app.backend.oid}", "--yes")

    site.send("note", "for a lasting queue", reply_to="payments")
    wait_for("the result", lambda: site.queues().get("payments"))
    site.send("note", "after it")
    wait_for("a queue that expires", expires)
    assert site.queues()["payments"].policy.max_age == 0


def test_a_worker_goes_on_during_a_long_cut_and_then_declares_its_queues_again(site):
    proxy = through_proxy(site, **SHORT_LIVED)
    worker = site.worker("--task-events", "--prefetch-multiplier", "20")
    site.send("note", "first", 1)
    for number in range(10):
        site.send("note", number)
    wait_for("the prefetched tasks", lambda: site.counts().get("leased", 0) + len(worker.said("finished")) >= 11)
    before = {queue.name for queue in site.queues().values()} - {site.queue}
    assert len(before) == 3
    with proxy.cut():
        # Each of them has events. If one event waited for its timeout, the next task would be seconds late.
        wait_for("the tasks", lambda: len(worker.said("finished")) == 11)
        times = [at for at, line in worker.lines if line.startswith("finished")]
        assert times[-1] - times[0] < 3
        wait_for("the queues' end", lambda: list(site.queues()) == ["celery"])
    with ftqueue.Client(site.replicas.endpoints) as client:
        wait_for("the subscriptions", lambda: before <= {one.queue for one in client.list_subscriptions()})
    assert site.ask("ping")
    site.send("note", "everybody", queue="all")
    wait_for("the broadcast", lambda: "everybody" in worker.said("finished"))


def test_a_no_ack_consumer_gets_what_its_binding_matches_while_its_channel_is_at_the_prefetch_limit(site):
    got = []
    events = Exchange("celeryev", "topic")
    failures = Queue("failures", events, routing_key="*.failed", auto_delete=True)
    with Connection(site.broker) as connection, Connection(f"{site.broker}-other") as other_site:
        connection.Producer().publish("held", routing_key="celery")
        with connection.Consumer([Queue("celery")], on_message=got.append, prefetch_count=1):
            connection.drain_events(timeout=60)
            with connection.Consumer([failures], on_message=got.append, no_ack=True):
                other_site.Producer(exchange=events).publish("foreign", routing_key="task.failed")
                staging = Exchange("celeryev.staging", "topic")
                connection.transport.event_exchanges.add(staging.name)
                connection.Producer(exchange=staging).publish("of another exchange", routing_key="task.failed")
                for key in ("task.started", "task.failed"):
                    connection.Producer(exchange=events).publish(key, routing_key=key)
                connection.drain_events(timeout=60)
    assert [message.payload for message in got] == ["held", "task.failed"]
    assert list(site.queues()) == ["celery"]


def test_a_lasting_queue_of_a_fanout_exchange_stays_and_refuses_what_does_not_fit(site):
    fanout = Exchange("*" + "long" * 30, "fanout")
    with Connection(site.broker) as connection:
        queue = Queue("archive", fanout, max_length=1)(connection)
        queue.declare()
        producer = connection.Producer(exchange=fanout)
        producer.publish("stored")
        with pytest.raises(OperationalError, match="QUEUE_AT_LIMIT"):
            producer.publish("refused")
        queue.unbind_from(fanout)
        producer.publish("for nobody")
    archive = site.queues()["archive"]
    assert (archive.ready, archive.policy.max_idle) == (1, 0)


def works_without_topics(site):
    """A worker that uses everything runs its tasks, and warns once."""
    worker = site.worker("--task-events", mingle=True, LOG_FTQUEUE="1")
    assert site.send("add", 1, 2).get(timeout=60) == 3
    site.app.backend.result_consumer.stop()
    with pytest.raises(OperationalError, match="remote control, .* need the permissions.*RIGHT_MISSING"):
        site.app.control.revoke("some-id")
    [warning] = worker.said("logged")
    assert "RIGHT_MISSING" in warning
    return worker


def test_a_secured_cluster_needs_the_documented_rights_only_for_control_and_events(site, binary, tmp_path):
    cluster = site.cleanup.enter_context(DevCluster(binary, tmp_path, "--secure"))
    callers = tmp_path / "data/certs/callers.toml"
    token = subprocess.run([binary, "token", "shop"], capture_output=True, text=True, check=True)
    options = {"tls_ca": str(tmp_path / "data/certs/ca.pem"), "token": token.stdout.strip()}
    others = callers.read_text()

    def allow(**rights):
        lines = [f"{right} = {json.dumps(names)}" for right, names in rights.items()]
        (tmp_path / "new").write_text("\n".join([others, token.stderr, *lines]))
        (tmp_path / "new").replace(callers)

    def is_known(endpoint):
        with ftqueue.Client(endpoint, **options) as client, contextlib.suppress(ftqueue.Denied):
            return client.status()

    allow(push=["shop.*"], work=["shop.*"])
    wait_for("the caller", lambda: all(map(is_known, cluster.endpoints)))
    site.broker = f"ftqueue://{','.join(cluster.endpoints)}/shop"
    site.configure(broker_transport_options=options, result_backend="rpc://", control_queue_expires=1)
    works_without_topics(site)

    # The worker notices new rights by itself.
    names = ["shop.pidbox.*", "shop.celeryev.*"]
    allow(push=["shop.celery", *names], work=["shop.celery", *names], manage=names, publish=names, subscribe=names)

    def answers():
        with contextlib.suppress(OperationalError):
            return site.app.control.ping(limit=1)

    wait_for("an answer", answers)
