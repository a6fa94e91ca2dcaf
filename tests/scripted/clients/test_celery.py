"""Real Celery on FTQueue. Workers are processes with the prefork pool, and the test is the producer."""

import contextlib
import os
import random
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

import ftqueue
import psutil
import pytest
from celery import chain
from celery_site import agent_of
from dev_cluster import DevCluster
from ftqueue.celery._broker import Broker, Unreachable
from ftqueue.celery._envelope import unpack
from kombu import Connection, Exchange, Message, Queue, binding
from kombu.exceptions import OperationalError
from kombu.utils.json import loads
from processes import wait_for
from programs import celery_tasks
from proxy import Proxies

# That of celery_tasks.
LEASE = 3


def test_a_task_is_acked_late_and_keeps_its_lease(site):
    worker = site.worker("-c2")
    site.send("note", "slow", 2.5 * LEASE)
    wait_for("the start", lambda: worker.said("started"))
    assert site.counts() == {"leased": 1}
    site.wait_until()
    assert worker.said("started") == worker.said("finished") == ["slow"]


def test_the_replicas_know_the_name_of_each_task(site):
    site.send("note", "first", 0, headers={"a": "b"})
    site.app.send_task("größe")
    with ftqueue.Client(site.replicas.endpoints) as client:
        for task, headers in [("note", {}), ("größe", {"task": "größe"})]:
            [job] = client.find_items(site.queue, ftqueue.Filter(task=task))
            assert (job.task, job.headers) == (task, headers)


@pytest.mark.parametrize("pool", ["prefork", "gevent", "threads"])
def test_a_cancelled_task_is_stopped_if_the_pool_can_and_runs_again_after_a_retry(site, pool):
    # No renewal comes during the test, so only the check for cancellations can notice.
    site.configure(broker_transport_options={"lease": 3_600})
    worker = site.worker("--pool", pool, LOG_FTQUEUE="1")
    site.send("note", "slow", 10 if pool == "threads" else 600)
    wait_for("the start", lambda: worker.said("started"))
    with ftqueue.Client(site.replicas.endpoints) as client:
        [id] = [item.id for item in client.list_items(site.queue)]
        assert client.change_items(site.queue, "cancel", [id]) == 1
        wait_for("the log", lambda: f"job {id} of queue '{site.queue}' was cancelled" in worker.said("logged"), 4)
        site.send("note", "next")
        wait_for("the next task", lambda: "next" in worker.said("finished"))
        assert worker.said("finished") == (["slow", "next"] if pool == "threads" else ["next"])
        site.wait_until(dead=1)
        client.change_items(site.queue, "retry", [id])
    wait_for("the second start", lambda: worker.said("started") == ["slow", "next", "slow"])


def test_a_prefetched_task_that_is_cancelled_does_not_start_until_it_is_retried(site):
    site.configure(task_reject_on_worker_lost=True)
    worker = site.worker(LOG_FTQUEUE="1")
    site.send("note", "slow", 600)
    site.send("note", "prefetched")
    site.send("note", "last")
    wait_for("the start", lambda: worker.said("started"))
    site.wait_until(leased=3)
    with ftqueue.Client(site.replicas.endpoints) as client:
        slow, prefetched, _ = (item.id for item in client.list_items(site.queue))
        client.change_items(site.queue, "cancel", [prefetched])
        wait_for("the log", lambda: worker.said("logged"))
        client.change_items(site.queue, "cancel", [slow])
        site.wait_until(dead=2)
        client.change_items(site.queue, "retry", [prefetched])
    site.wait_until(dead=1)
    wait_for("the retried task", lambda: "prefetched" in worker.said("finished"))
    assert worker.said("started") == ["slow", "last", "prefetched"]
    assert worker.said("logged") == [f"job {id} of queue '{site.queue}' was cancelled" for id in (prefetched, slow)]


def test_a_prefetched_task_that_another_worker_has_done_in_an_outage_does_not_start(site):
    proxies = site.cleanup.enter_context(contextlib.closing(Proxies(site.replicas.endpoints[:1])))
    site.broker = f"ftqueue://{proxies.endpoints}/{site.name}"
    site.configure(task_reject_on_worker_lost=True)
    worker = site.worker(LOG_FTQUEUE="1")
    slow = site.send("note", "slow", 600)
    site.send("note", "prefetched")
    wait_for("the start", lambda: worker.said("started"))
    site.wait_until(leased=2)
    with ftqueue.Client(site.replicas.endpoints) as other:
        with proxies[0].cut():
            site.wait_until(ready=2)
            prefetched = max(other.receive(site.queue, max_items=2, lease=3600), key=lambda item: item.id)
            other.ack([prefetched])
        wait_for("the loss", lambda: any(f"job {prefetched.id} of" in line for line in worker.said("logged")))
    site.send("note", "last")
    site.app.control.revoke(slow.id, terminate=True)
    wait_for("the last task", lambda: "last" in worker.said("finished"))
    assert worker.said("started") == ["slow", "last"]


def test_a_prefetched_task_that_goes_back_spends_no_rate(site):
    worker = site.worker()
    site.send("note", "slow", 2 * LEASE)
    wait_for("the start", lambda: worker.said("started"))
    with ftqueue.Client(site.replicas.endpoints) as client:
        client.set_queue(site.queue, max_per_hour=1)
        site.send("note", "prefetched")
        site.wait_until(leased=2)
        worker.process.terminate()
        assert worker.ended() == 0
        assert len(client.receive(site.queue, wait=10)) == 1
    assert worker.said("started") == ["slow"]


def test_a_task_is_acked_early_if_the_app_says_so(site):
    site.configure(task_acks_late=False)
    worker = site.worker()
    site.send("note", "slow", 600)
    site.wait_until()
    wait_for("the start", lambda: worker.said("started"))


def test_a_countdown_longer_than_the_lease_waits_in_the_cluster_and_runs_once(site):
    workers = [site.worker(), site.worker()]
    sent = time.monotonic()
    site.send("note", "later", countdown=2.5 * LEASE)
    assert site.counts() == {"delayed": 1}
    site.wait_until()
    starts = [at for worker in workers for at, line in worker.lines if line == "started later"]
    assert len(starts) == 1
    assert starts[0] - sent >= 2.5 * LEASE


def test_an_eta_without_a_zone_or_years_ahead_is_delayed_and_can_be_purged(site):
    site.send("note", "naive", eta=datetime.now(UTC).replace(tzinfo=None) + timedelta(minutes=5))
    site.send("note", "far", eta=datetime.now(UTC) + timedelta(days=1000))
    site.send("note", "past", countdown=-5)
    assert site.counts() == {"delayed": 2, "ready": 1}
    with site.app.connection_for_read() as connection:
        assert connection.default_channel.queue_declare("celery", passive=True).message_count == 1
    assert site.app.control.purge() == 3
    assert site.counts() == {}


def test_a_retry_finds_its_way_through_a_topic_exchange(site):
    worker = site.worker("--queues", "feeds")
    site.send("flaky", exchange="topics", routing_key="feed.news")
    wait_for("the retries", lambda: worker.said("try") == ["0", "1", "2"])


@pytest.mark.parametrize("protocol", [1, 2])
def test_a_task_is_routed_by_the_app_that_sends_it_from_any_thread(site, protocol):
    orders = Exchange("orders", "topic")
    billing = Queue("billing", orders, routing_key="order.#")
    audit = Queue("audit", [binding(orders, "#")])
    site.configure(task_queues=[billing, audit], task_protocol=protocol, task_send_sent_event=True)
    # This one becomes the current app.
    other = celery_tasks.make_app(site.broker, task_queues=[Queue("other", orders, routing_key="#")])
    site.cleanup.enter_context(other)

    def send():
        site.send("note", "paid", queue="billing", routing_key="order.paid")

    with ThreadPoolExecutor() as threads:
        threads.submit(send).result()
    send()
    site.app.amqp.queues.add(Queue("late", orders, routing_key="*.paid"))
    send()
    ready = {queue["name"].partition(".")[2]: queue["ready"] for queue in site.replicas.records("queues", site.name)}
    assert ready == {"billing": 3, "audit": 3, "late": 1}
    with pytest.raises(OperationalError, match="no queue of task_queues is bound"):
        site.send("note", "lost", exchange="unknown", routing_key="any")


def test_a_message_that_no_queue_gets_is_refused_unless_it_is_an_event(site):
    with site.app.connection_for_write() as connection:
        site.app.events.Dispatcher(connection).send("worker-heartbeat")
        with pytest.raises(OperationalError, match="bound to 'orders' with the key 'paid': declare the queue"):
            connection.Producer().publish("kept", exchange="orders", routing_key="paid")
    with site.app.connection_for_write(transport_options={"deadletter_queue": "celery"}) as connection:
        with pytest.warns(match="could not be delivered"):
            connection.Producer().publish("kept", exchange="orders", routing_key="paid")
        assert site.counts() == {"ready": 1}


def test_a_declaration_counts_unless_kombu_discards_the_count(site, monkeypatch):
    site.send("note", "one")
    with site.app.connection_for_read() as connection:
        channel, counts = connection.default_channel, []
        assert channel.queue_declare("celery").message_count == 1
        assert Queue("celery")(channel).queue_declare().message_count == 1
        Queue("celery", on_declared=lambda _, count, __: counts.append(count))(channel).declare()
        assert counts == [1]
        monkeypatch.delattr(Broker, "size")
        Queue("celery")(channel).declare()


def test_kombu_finds_the_transport_without_celery(site):
    # An editable installation lacks the package's .pth file, so the program loads it.
    program = f"""
import site, sys
site.addsitedir({str(Path(ftqueue.__file__).parents[1])!r})
assert not {{"kombu", "ftqueue"}} & sys.modules.keys()
sys.modules["celery"] = None
from kombu import Connection
with Connection({site.broker!r}) as connection:
    connection.SimpleQueue("celery").put("hello")
"""
    subprocess.run([sys.executable, "-c", program], check=True)
    assert site.counts() == {"ready": 1}


@pytest.mark.parametrize("strategy", ["priority", "sorted"])
def test_queues_are_emptied_in_the_order_of_the_strategy(site, strategy):
    # More than one Receive can name.
    names = list("jihgfedcba")
    filled = [name for name in (sorted(names) if strategy == "sorted" else names) if name in "abeij"]
    got = []

    def take(body, message):
        got.append(body)
        message.ack()

    with Connection(site.broker, transport_options={"queue_order_strategy": strategy}) as connection:
        for name in 3 * filled:
            connection.Producer().publish(name, routing_key=name)
        with connection.Consumer(list(map(Queue, names)), callbacks=[take], prefetch_count=1):
            for _ in 3 * filled:
                # Less than the wait of a Receive, which an empty earlier queue must not cost.
                connection.drain_events(timeout=15)
    assert got == [name for name in filled for _ in range(3)]


def test_the_agent_starts_in_a_server_that_embeds_python(site, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/usr/bin/false")
    with Connection(site.broker) as connection, connection.SimpleQueue("celery") as queue:
        queue.put("hello")
        assert queue.get(timeout=60).payload == "hello"


def test_a_worker_prefers_its_first_queue_and_reads_long_tasks(site):
    site.configure(broker_transport_options={"queue_order_strategy": "priority"})
    for queue in 3 * ["a", "b"]:
        site.send("note", queue, queue=queue)
    site.send("shorten", "é" * 2**20, queue="a")
    worker = site.worker("--queues", "b,a", "--prefetch-multiplier", "1")
    wait_for("the retry", lambda: worker.said("length") == [str(2**20), "3"])
    assert worker.said("finished") == list("bbbaaa")


def test_only_what_does_not_fit_is_compressed_and_kombu_alone_undoes_it(site):
    def stored(length):
        with Connection(site.broker) as connection, ftqueue.Client(site.replicas.endpoints) as client:
            connection.Producer().publish("x" * length, routing_key="celery", priority=5)
            return client.receive(site.queue, lease=600)[0].body

    longest = 2**20 - len(stored(0))
    assert len(stored(longest)) == 2**20
    # This is all that a worker of an earlier release does with an item.
    message = loads(body := stored(longest + 1))
    assert Message(message["body"], headers=message["headers"]).body == b"x" * (longest + 1)
    # A receiver that passes the headers on must not call its own body compressed.
    assert unpack(body, 1, 1, None).headers == {}


def test_an_option_that_is_not_json_is_left_out(site):
    with Connection(site.broker) as connection:
        connection.Producer().publish("hello", routing_key="celery", signal=object(), colour="red")
        properties = connection.default_channel.basic_get("celery").properties
    assert ("signal" in properties, properties["colour"]) == (False, "red")


def test_a_worker_names_the_cure_for_the_arguments_of_rabbitmq(site):
    site.configure(arguments={"x-max-priority": 9, "x-max-length": 5})
    worker = site.worker(LOG_FTQUEUE="1")
    site.send("note", "first")
    wait_for("the task", lambda: worker.said("finished"))
    [warning] = worker.said("logged")
    assert "ignores RabbitMQ's x-max-length: use `ftqueue set`" in warning


def test_higher_priorities_run_first(site):
    for priority in (3, None, 200, 5):
        site.send("note", priority, priority=priority)
    worker = site.worker()
    wait_for("all tasks", lambda: len(worker.said("finished")) == 4)
    assert worker.said("finished") == ["200", "5", "3", "None"]


def test_a_chain_goes_on_in_children_that_are_forked_later(site):
    worker = site.worker("--max-tasks-per-child", "1", SEND_WHEN_READY="from-the-main-process")
    add = site.app.tasks["add"]
    chain(add.s(1, 2), add.s(3), add.s(4), add.s(5)).delay()
    wait_for("the chain", lambda: worker.said("sum") == ["3", "6", "10", "15"])
    assert worker.said("finished") == ["from-the-main-process"]
    assert not site.connections_of(worker)


def test_results_come_back_by_rpc_and_their_queue_goes_with_the_caller(site):
    site.configure(result_backend="rpc://")
    site.worker()
    results = [site.send("add", 0, 1)]
    wait_for("the first result", results[0].ready)
    results += [site.send("add", number, 1) for number in (1, 2)]
    assert [result.get(timeout=60) for result in results] == [1, 2, 3]
    assert site.app.backend.oid in site.queues()
    site.app.backend.result_consumer.stop()
    assert site.app.backend.oid not in site.queues()


def test_pickle_and_compression_arrive_whole(site):
    site.configure(accept_content=["pickle"], task_serializer="pickle", task_compression="gzip")
    worker = site.worker(C_FORCE_ROOT="1")
    site.send("add", b"\xff", b"\x00")
    wait_for("the task", lambda: worker.said("sum") == [r"b'\xff\x00'"])


def test_a_task_whose_child_dies_runs_again(site):
    worker = site.worker()
    site.send("crash")
    wait_for("the second attempt", lambda: worker.said("survived"))
    site.wait_until()


def test_what_a_worker_rejects_or_cannot_read_stays_as_dead(site):
    worker = site.worker()
    site.send("refuse")
    site.app.send_task("unregistered")
    site.replicas.command("send", site.queue, "no JSON", "[]")
    site.send("note", "next")
    site.wait_until(dead=4)
    assert [item["last_error"][:13] for item in site.items()] == 2 * ["rejected by t"] + 2 * ["not a message"]
    assert worker.said("finished") == ["next"]


def test_a_warm_shutdown_finishes_its_task_and_gives_back_the_others(site):
    for number in range(6):
        site.send("note", number, 2 * LEASE)
    worker = site.worker()
    wait_for("the start", lambda: worker.said("started"))
    # Celery's prefetch count.
    assert site.counts() == {"leased": 4, "ready": 2}
    agent_of(worker).terminate()
    worker.process.terminate()
    assert worker.ended() == 0
    assert worker.said("finished") == ["0"]
    assert [(item["state"], item["attempts"]) for item in site.items()] == 5 * [("ready", 0)]


def drain(worker):
    """Returns once Celery's loop has ended."""
    worker.process.terminate()
    wait_for("the drain", lambda: worker.said("draining"))


@pytest.mark.parametrize("pool", ["prefork", "gevent", "threads"])
def test_a_task_is_cancelled_during_a_warm_shutdown(site, pool, tmp_path):
    worker = site.worker("--pool", pool, "-c3", LOG_FTQUEUE="1")
    tasks, gate = site.app.tasks, tmp_path / "gate"
    chain(tasks["wait"].si("cancelled", str(gate)), tasks["note"].si("next")).delay()
    site.send("wait", "other", str(gate))
    wait_for("the starts", lambda: len(worker.said("started")) == 2)
    drain(worker)
    id = min(item["id"] for item in site.items())
    site.replicas.command("cancel", site.queue, str(id))
    wait_for("the log", lambda: f"job {id} of queue '{site.queue}' was cancelled" in worker.said("logged"), 20)
    if pool != "threads":
        wait_for("the termination", lambda: worker.said("left") == ["cancelled"])
    gate.touch()
    assert worker.ended() == 0
    assert sorted(worker.said("finished")) == (["cancelled", "other"] if pool == "threads" else ["other"])
    assert site.counts() == ({"dead": 1, "ready": 1} if pool == "threads" else {"dead": 1})


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_warm_shutdown_gives_back_prefetched_tasks_at_its_start(site, pool, tmp_path):
    worker = site.worker("--pool", pool)
    site.send("wait", "slow", str(tmp_path / "gate"))
    for number in range(3):
        site.send("note", number)
    wait_for("the tasks", lambda: worker.said("started") and len(worker.said("received")) == 4)
    drain(worker)
    given_back = [("leased", 1), *(3 * [("ready", 0)])]
    wait_for("the return", lambda: sorted((it["state"], it["attempts"]) for it in site.items()) == given_back, 20)
    (tmp_path / "gate").touch()
    assert worker.ended() == 0
    assert worker.said("started") == worker.said("finished") == ["slow"]
    assert site.counts() == {"ready": 3}


def test_a_warm_shutdown_does_not_give_back_a_running_task_with_its_own_strategy(site, tmp_path):
    worker = site.worker(OWN_STRATEGY="1")
    site.app.send_task("own", ["running", str(tmp_path / "gate")])
    wait_for("the start", lambda: worker.said("started"))
    drain(worker)
    (tmp_path / "gate").touch()
    assert worker.ended() == 0
    assert (worker.said("finished"), site.counts()) == (["running"], {})


def test_a_warm_shutdown_keeps_and_acks_a_task_that_is_on_its_way_to_a_child(site):
    worker = site.worker()
    [child] = set(psutil.Process(worker.process.pid).children()) - {agent_of(worker)}
    child.suspend()
    site.send("note", "in the pipe")
    site.send("note", "prefetched")
    wait_for("the tasks", lambda: len(worker.said("received")) == 2)
    # The loop writes to the child before it answers.
    assert site.ask("ping")
    drain(worker)
    site.wait_until(leased=1, ready=1)
    child.resume()
    assert worker.ended() == 0
    assert worker.said("finished") == ["in the pipe"]
    assert site.counts() == {"ready": 1}


def test_the_tasks_of_a_killed_main_process_do_not_wait_for_their_leases(site):
    site.configure(broker_transport_options={"lease": 3600})
    worker = site.worker("--max-tasks-per-child", "1")
    site.send("note", "first")
    site.send("note", "second", 600)
    wait_for("the start", lambda: "second" in worker.said("started"))
    os.kill(worker.process.pid, signal.SIGKILL)
    site.wait_until(ready=1)
    assert site.items()[0]["last_error"].endswith(" died")


def test_the_tasks_of_a_stopped_main_process_go_back(site):
    worker = site.worker("--prefetch-multiplier", "1")
    site.send("note", "slow", 600)
    wait_for("the start", lambda: worker.said("started"))
    os.kill(worker.process.pid, signal.SIGSTOP)
    site.wait_until(ready=1)


def test_a_worker_that_was_cut_off_for_a_whole_lease_does_not_take_its_own_task_again(site):
    proxies = site.cleanup.enter_context(contextlib.closing(Proxies(site.replicas.endpoints[:1])))
    site.broker = f"ftqueue://{proxies.endpoints}/{site.name}"
    site.configure(broker_transport_options={})
    worker = site.worker()
    site.send("note", "slow", 600)
    wait_for("the start", lambda: worker.said("started"))
    with proxies[0].cut():
        site.wait_until(ready=1)
        # Otherwise the usual renewal could win the race by luck.
        os.kill(worker.process.pid, signal.SIGSTOP)
    site.wait_until(leased=1)
    assert [item["attempts"] for item in site.items()] == [1]


def test_a_worker_replaces_an_agent_that_dies(site):
    worker = site.worker()
    agent_of(worker).kill()
    site.send("note", "after")
    wait_for("the task", lambda: worker.said("finished"))
    assert site.ask("ping")
    assert not site.connections_of(worker)


def test_a_full_queue_starves_none_of_many_others(site):
    site.configure(task_acks_late=False)
    queues = [f"q{number}" for number in range(10)]
    for _ in range(60):
        site.send("note", "q0", queue="q0")
    for queue in queues[1:]:
        site.send("note", queue, queue=queue)
    worker = site.worker("--queues", ",".join(queues))
    wait_for("all tasks", lambda: len(worker.said("finished")) == 69)
    assert set(worker.said("finished")[:55]) == set(queues)


@pytest.mark.parametrize("pool", ["solo", "threads", "gevent"])
def test_other_pools_work(site, pool):
    worker = site.worker("--pool", pool)
    add = site.app.tasks["add"]
    chain(add.s(1, 2), add.s(3)).delay()
    wait_for("the chain", lambda: worker.said("sum") == ["3", "6"])
    assert site.ask("ping")
    site.wait_until()


def test_a_send_of_unknown_outcome_is_not_repeated_by_kombu(site):
    proxies = site.cleanup.enter_context(contextlib.closing(Proxies(site.replicas.endpoints[:1])))
    site.broker = f"ftqueue://{proxies.endpoints}/{site.name}"
    site.configure(broker_transport_options={"timeout": 3})
    site.send("note", "answered")
    proxies[0].loses_answers = True
    with pytest.raises(OperationalError, match="outcome unknown"):
        site.send("note", "unanswered")
    site.wait_until(ready=2)


def test_a_send_to_two_queues_that_fails_halfway_is_not_repeated_by_kombu(site, monkeypatch):
    topics = Exchange("topics", "topic")
    site.configure(task_queues=[Queue(name, topics, routing_key="#") for name in ("celery", "later")])
    push = Broker.push

    def push_only_to_the_first(broker, queue, item):
        if queue != site.queue:
            raise Unreachable("no replica answers")
        push(broker, queue, item)

    monkeypatch.setattr(Broker, "push", push_only_to_the_first)
    with pytest.raises(OperationalError) as raised:
        site.send("note", "once", exchange="topics", routing_key="any")
    assert site.counts() == {"ready": 1}
    assert "stored only in celery" in str(raised.value)


def test_addresses_can_be_separated_by_semicolons(site):
    site.broker = ";".join(f"ftqueue://{endpoint}/{site.name}" for endpoint in site.replicas.endpoints)
    site.configure()
    with site.replicas.paused(0):
        site.send("note", "sent")
    assert site.counts() == {"ready": 1}


def test_a_secured_cluster_takes_tls_and_a_token(site, binary, tmp_path):
    cluster = site.cleanup.enter_context(DevCluster(binary, tmp_path, "--secure"))
    site.broker = f"ftqueue://{','.join(cluster.endpoints)}"
    options = {"tls_ca": str(tmp_path / "data/certs/ca.pem")}
    site.configure(broker_transport_options=options)
    with pytest.raises(OperationalError, match="CREDENTIALS_MISSING"):
        site.send("note", "refused")
    site.configure(broker_transport_options=options | {"token_file": str(tmp_path / "data/certs/admin.token")})
    site.send("note", "allowed")
    worker = site.worker()
    wait_for("the task", lambda: worker.said("finished") == ["allowed"])


def test_what_cannot_work_is_an_error(site):
    with pytest.raises(OperationalError, match="no queue of task_queues is bound"):
        site.send("note", "lost", exchange="topics", routing_key="other")
    noise = random.randbytes(2**20).hex()
    with pytest.raises(OperationalError, match=r"task note has 1,\d+,\d+ bytes when compressed, and 2,.*not_executed"):
        site.send("note", noise)
    with pytest.raises(OperationalError, match=r"task note has 1,\d+,\d+ bytes, but the limit is 1,048,576: store large data elsewhere"):
        site.send("note", noise, compression="zlib")

    for misspelt in ("tls_ca_file", "tsl_ca", "TLS-CA", "tokenfile"):
        with pytest.raises(ValueError, match=f"has no '{misspelt}'"):
            site.app.connection_for_write(transport_options={misspelt: "ca.pem"}).connect()

    site.configure(broker_use_ssl=True)
    with pytest.raises(ValueError, match="set tls_ca"):
        site.app.connection_for_write().connect()
    connection = site.app.connection_for_write("ftqueue://user:secret@127.0.0.1:1")
    assert "secret" not in connection.as_uri()
    with pytest.raises(ValueError, match="without user, password"):
        connection.connect()
