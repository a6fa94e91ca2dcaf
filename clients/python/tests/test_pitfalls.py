"""Mistakes that are mended, or that get a message with their cure."""

import asyncio
import contextlib
import dataclasses
import itertools
import logging
import pickle
import re
import signal
import subprocess
import sys
import time
from datetime import UTC, datetime, timedelta

import pytest
from support import TIMEOUT, counts, until
from test_deploys import working
from test_flows_backlog import replica

import ftqueue
from ftqueue import Rate
from ftqueue.testing import Cluster, FakeCluster

LARGE = "x" * 2**20
SEND_A_NAME = "put large data into object storage or a database, and pass its name"


@pytest.fixture
def app():
    return ftqueue.App(name="shop")


@pytest.fixture
def fake(ftqueue_fake):
    return ftqueue_fake


def last_error(fake, app, function, **options):
    """That of one job with this function."""
    task = app.task(function, name="tried", **options)
    task.send()
    fake.run(app, raise_errors=False)
    return fake.sent(task)[0].last_error


def command(cluster, folder, source, *flags):
    (folder / "shop.py").write_text(f"import ftqueue\n{source}")
    words = [sys.executable, "-B", "-m", "ftqueue", "shop", *flags]
    return subprocess.run(
        words, cwd=folder, env=cluster.environment, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )


def test_a_starting_worker_leaves_an_override_and_its_own_values_return(fake_or_shared, app, caplog):
    caplog.set_level(logging.INFO, "ftqueue")
    app.queue("default", max_leased=50, rate=(100, 60), lease=30)
    app.task(lambda job: None)
    app.client.set_queue("default", override=True, max_leased=1, rate=(0, 1), lease=5)
    fake_or_shared.run(app)
    queue = app.client.get_queue("default")
    assert (queue.policy.max_leased, queue.policy.rate, queue.lease) == (1, None, 5)
    assert list(queue.overrides.settings) == ["lease", "max_leased", "rate"]
    said = [(it.levelname, it.message.split()[0]) for it in caplog.records if "is overridden" in it.message]
    assert said == [("INFO", name) for name in queue.overrides.settings]
    assert app.client.set_queue("default", clear_overrides="lease").lease == 30
    queue = app.client.set_queue("default", clear_overrides="*")
    assert (queue.policy.max_leased, queue.policy.rate, queue.overrides) == (50, (100, 60), None)


def test_a_release_restores_the_value_beneath_an_override(shared):
    before, after = ftqueue.App(name="shop"), ftqueue.App(name="shop")
    before.queue("default", max_leased=50, rate=(100, 60))
    before.client.set_queue("default", max_leased=7, rate=Rate(9, 3600, burst=3))
    before.client.set_queue("default", override=True, max_leased=1)
    for app in (before, after):
        app.task(lambda job: None)
        shared.run(app)
    assert after.client.get_queue("default").policy.max_leased == 1
    policy = after.client.set_queue("default", clear_overrides=["max_leased"]).policy
    assert (policy.max_leased, policy.rate) == (7, Rate(9, 3600, burst=3))


SHOP = """
app = ftqueue.App(name="shop")
app.queue("default", max_leased=5, lease=1.5, rate=ftqueue.Rate(500, 86400, burst=50), dead_queue="failed")
app.queue("events", max_per_hour=10)
app.task(lambda job: None, name="report", cron="CRON_TZ=asia/tokyo 10/15 3 ? * mon", key="r", ttl=60, keep_result=60)
app.task(lambda job: None, name="poll", cron="@every 525600m", max_attempts=25, on_failure=lambda job, _, __: None)
app.task(lambda job: None, name="audit", queue="events", topics="order.*")
"""


def test_check_prints_the_drift_and_changes_nothing(shared, tmp_path):
    client = shared.client(timeout=TIMEOUT)

    def check():
        ran = command(shared, tmp_path, SHOP, "--declare", "--check")
        return ran.returncode, ran.stdout.replace("queue 'default': ", "").splitlines()

    code, lines = check()
    assert (code, lines[0], client.list_queues()) == (1, "drift: it does not exist", [])
    assert command(shared, tmp_path, SHOP, "--declare").returncode == 0
    client.set_queue("default", override=True, max_leased=1)
    client.set_schedule("default", "by hand", "@yearly")
    client.subscribe("events", "user.*")
    notes = [
        "note: max_leased is overridden with 1, and returns to 5",
        "note: schedule 'by hand': it was set by hand",
        "note: queue 'events': subscription 'user.*': the code does not have it",
    ]
    assert check() == (0, [*notes, "no drift"])

    item = next(it.item for it in client.list_schedules("default") if it.name == "report")
    client.set_queue("default", rate=(500, 86400))
    client.set_schedule("default", "old", "@yearly", item)
    client.set_schedule("default", "report", "0 4 * * *", dataclasses.replace(item, priority=1))
    client.delete_schedule("default", "poll")
    client.subscribe("events", "order.*", lossy=True)
    client.delete_queue("failed")
    before = client.list_queues(), client.list_schedules("default")
    code, lines = check()
    assert (code, before) == (1, (client.list_queues(), client.list_schedules("default")))
    assert [line.removeprefix("drift: ") for line in lines if line not in notes] == [
        "rate is 500 in 86400 s in the cluster, and 500 in 86400 s with a burst of 50 in the code",
        "schedule 'poll': it is missing in the cluster",
        "schedule 'report': cron is '0 4 * * *' in the cluster, and '10-59/15 3 * * mon' in the code",
        "schedule 'report': time_zone is 'UTC' in the cluster, and 'asia/tokyo' in the code",
        "schedule 'report': its job differs in options",
        "schedule 'old': the code no longer has it",
        "its dead-letter queue 'failed' does not exist",
        "queue 'events': subscription 'order.*': lossy is true in the cluster, and false in the code",
    ]


@pytest.mark.parametrize("settings", [{}, {"keep_keys": 600}, {"key_window": 600}, {"dead_queue": "failed"}])
def test_the_newest_data_of_a_debounce_runs_last(fake_or_shared, app, settings):
    app.queue("default", **settings)
    app.queue("failed", work=False)
    ran = []

    @app.task(key="page", replace=True)
    def render(job, draft):
        ran.append(draft)
        if draft == 1:
            raise ftqueue.Reject

    for draft in (1, 2, 3):
        app.declare()
        assert render.send(draft)
        fake_or_shared.run(app, raise_errors=False)
    assert ran == [1, 2, 3]
    [first] = [*app.client.list_items("default"), *app.client.list_items("failed")]
    assert (first.body, first.outdated) == (b'{"draft":1}', True)


def test_a_result_stays_for_the_time_of_its_own_task(fake_or_shared, app):
    brief = app.task(lambda job: 1, name="brief", key="brief", keep_result=1)
    lasting = app.task(lambda job: 2, name="lasting", keep_result=timedelta(days=30))
    ids = brief.send(), lasting.send()
    fake_or_shared.run(app)
    if isinstance(fake_or_shared, FakeCluster):
        assert brief.result(ids[0]) == 1
        fake_or_shared.advance(1)
    until(lambda: sum(counts(app.client, "ftqueue.results.default")) == 1)
    assert (brief.status(ids[0]).state, lasting.result(ids[1])) == ("gone", 2)
    with pytest.raises(ftqueue.NoResult):
        brief.result(key="brief")


def test_a_snooze_for_a_header_that_is_missing():
    with pytest.raises(TypeError, match="a delay is a number of seconds or a timedelta, not None"):
        ftqueue.Snooze({}.get("Retry-After"))


@pytest.mark.parametrize("error", [ftqueue.Retry(delay=0.25), ftqueue.Snooze(0.25)])
def test_a_delay_is_not_rounded(fake, app, error):
    def wait(job):
        raise error

    app.task(wait).send()
    fake.run(app, retry_at_once=False)
    states = []
    for _ in range(2):
        fake.advance(0.125)
        states.append(fake.sent()[0].state)
    assert states == ["delayed", "ready"]


@pytest.mark.parametrize("setting", ["rate", "rate_per_group"])
def test_a_rate_can_have_a_burst(fake_or_shared, setting):
    app = ftqueue.App()
    rate, ran = Rate(500, timedelta(days=1), burst=3), []
    app.queue("default", max_leased_per_group=0, **{setting: rate})
    app.task(lambda job: ran.append(job), group="g").send_many([{}] * 5)
    fake_or_shared.run(app)
    assert len(ran) == 3
    if isinstance(fake_or_shared, FakeCluster):
        fake_or_shared.advance(3 * 86_400 / 490)
        fake_or_shared.run(app)
        assert len(ran) == 5
    assert getattr(app.client.get_queue("default").policy, setting) == Rate(500, 86_400, 3) != Rate(500, 86_400)
    # A supervisor gets it by pickle, and programs unpack it.
    assert (pickle.loads(pickle.dumps(rate)).burst, *rate) == (3, 500, timedelta(days=1))


def test_a_schedule_can_fire_each_second(shared, app):
    times = []
    app.task(lambda job: times.append(job.item.due_time), cron="@every 1s")
    with working(app):
        until(lambda: len(times) >= 2)
    assert timedelta(seconds=1) <= abs(times[1] - times[0]) < timedelta(minutes=1)
    app.task(lambda job: None, name="seconds", cron="*/10 * * * * *")
    with pytest.raises(ftqueue.InvalidRequest, match="@every 10s"):
        app.declare()


def test_a_renamed_cron_task_fires_while_an_old_job_holds_its_key(shared):
    before, after, keys = ftqueue.App(name="shop"), ftqueue.App(name="shop"), []
    report = before.task(lambda job: None, name="report", cron="0 3 29 2 *", key="nightly", key_scope="shop")
    after.task(lambda job: keys.append(job.item.key), name="daily", cron="@every 1s", key="nightly", key_scope="shop")
    shared.run(before)
    old = report.send()
    with working(after):
        until(lambda: keys)
    assert keys[0] == "nightly"
    assert report.cancel(old) == 1


def test_a_renamed_cron_task_keeps_its_key_if_no_old_job_is_left(shared):
    for name in ("report", "daily"):
        app = ftqueue.App(name="shop")
        app.task(lambda job: None, name=name, cron="0 3 29 2 *", key="nightly")
        shared.run(app)
    assert [(it.name, it.item.key) for it in app.client.list_schedules("default")] == [("daily", "nightly")]


def test_a_job_that_is_too_large(fake_or_shared, app):
    task = app.task(lambda job, text: None, name="upload")
    for send in (lambda: task.send(LARGE), lambda: app.publish("uploaded", {"text": LARGE})):
        with pytest.raises(ftqueue.InvalidRequest, match=SEND_A_NAME):
            send()


def test_a_job_from_before_a_new_parameter(fake, app):
    ftqueue.App().task(lambda job: None, name="mail").send()
    app.task(lambda job, cc: None, name="mail")
    job = fake.run_one(app, raise_errors=False)
    assert job.state == "delayed" and "'cc'. Give a new parameter a default" in job.last_error
    assert job.last_error.startswith("waits for a worker with other code: TypeError: the arguments do not fit")


def test_a_job_of_a_renamed_function(fake, app):
    ftqueue.App().task(lambda job: None, name="mail").send()
    app.task(lambda job: None, name="send_mail")
    job = fake.run_one(app, raise_errors=False)
    assert job.state == "delayed" and "keep its name with @app.task(name='mail')" in job.last_error


def test_a_request_that_can_never_fit_is_not_split_under_a_request_id(fake_or_shared, app):
    app.client.set_queue("default", max_items=7)
    with pytest.raises(ftqueue.Full, match="send fewer jobs at a time"):
        app.task(lambda job: None).using(request_id="once").send_many([{}] * 8)
    assert counts(app.client, "default") == (0, 0, 0, 0)


def test_a_batch_that_is_too_large(app):
    part, end = app.task(lambda job, text: None, name="part"), app.task(lambda job, results: None, name="end")
    with pytest.raises(ValueError, match="send a task that calls job.spawn instead"):
        end.after([part.child(LARGE[:600_000])] * 2).item()


def test_a_batch_with_a_queue_that_its_callback_does_not_know(fake, app):
    part, end = app.task(lambda job: None, name="part"), app.task(lambda job, results: None, name="end")
    end.after([part.using(queue="bulk").child()]).send()
    assert "add that queue to the batch_queues of end" in fake.run_one(app, raise_errors=False).last_error


def test_early_batches_finish_before_all_others_have_started(shared, app):
    part, unstarted = app.task(lambda job: None, name="part"), []

    @app.task
    def end(job, results):
        unstarted.append(sum(it.task == "end" and it.saved is None for it in app.client.list_items("default")))

    for _ in range(30):
        end.after([part.child()] * 3).send()
    shared.run(app, concurrency=1)
    assert len(unstarted) == 30 and unstarted[0] > 15


def test_a_batch_whose_child_was_removed(fake_or_shared, app):
    part = app.task(lambda job: 1, name="part", queue="parts")
    end = app.task(lambda job, results: sum(results), name="end", keep_result=600)
    id = end.after([part.child()] * 2).send()
    fake_or_shared.run(app, queues=["default"])
    app.client.remove_items("parts", ids=[next(iter(app.client.list_items("parts"))).id])
    fake_or_shared.run(app, raise_errors=False)
    assert "after a removal, retry from the start" in end.status(id).error
    end.retry(id, from_start=True)
    fake_or_shared.run(app)
    assert end.result(id) == 2


def test_a_result_that_is_too_large(fake, app):
    assert SEND_A_NAME in last_error(fake, app, lambda job: LARGE, keep_result=60)
    child = app.task(lambda job: LARGE[:70_000], name="child")
    app.task(lambda job: job.spawn("one", [child.child()]), name="parent").send()
    fake.run(app, raise_errors=False)
    assert f"64 KiB: {SEND_A_NAME}" in fake.sent(child)[0].last_error


@pytest.mark.parametrize(
    ("mistake", "cure"),
    [
        (lambda job: [job.step("row", int) for _ in "ab"], "give each step and spawn its own"),
        (lambda job: job.step("rows", str, LARGE), "put large data into object storage"),
        (lambda job: [job.publish("a") for _ in range(101)], "for more, start them with job.spawn"),
        (lambda job: [job.publish(topic) for topic in "abcdefghi"], "for more, start them with job.spawn"),
    ],
    ids=["step name", "long step", "101 follow-ups", "9 targets"],
)
def test_a_mistake_inside_a_job(fake, app, mistake, cure):
    assert cure in last_error(fake, app, mistake)


@pytest.mark.parametrize("by_key", [True, False])
def test_a_cancel_always_reaches_children(fake, app, by_key):
    child = app.task(lambda job: None, name="child", delay=60)
    parent = app.task(lambda job: job.spawn("one", [child.child()]), name="parent", key="7")
    id = parent.send()
    fake.run(app)
    which = {"key": "7"} if by_key else {"id": id}
    with pytest.raises(ValueError, match="children end with their parent"):
        parent.cancel(**which, with_children=False)
    assert fake.sent(child)[0].state == "delayed"
    parent.cancel(**which)
    assert fake.sent(child)[0].state == "dead"


def test_a_client_that_knows_one_of_several_replicas(cluster, caplog):
    assert not caplog.messages
    with ftqueue.Client(cluster.endpoints[0], timeout=TIMEOUT) as client:
        client.list_queues(), client.list_queues()
        until(lambda: caplog.messages)
    assert f"list all, as in {','.join(cluster.endpoints)!r}" in caplog.text
    cluster.kill(0)
    refused = pytest.raises(ftqueue.Unavailable, match="if the cluster has more replicas, list them all")
    with ftqueue.Client(cluster.endpoints[0], timeout=2) as client, refused:
        client.list_queues()


def test_a_token_without_tls_stays_on_this_machine(monkeypatch):
    """None of these clients connects."""
    ftqueue.Client("127.0.0.1:7001,[::1]:7001,localhost:7001", token="ftq_a", tls_ca=None)
    ftqueue.Client("q0.invalid:7001", token="ftq_a", tls_ca="ca.pem")
    with pytest.raises(ValueError, match=r"would travel unencrypted to q0\.invalid:7001"):
        ftqueue.App("q0.invalid:7001", token="ftq_a", tls_ca=None)
    monkeypatch.setenv("FTQUEUE_TRUSTED_NETWORK", "true")
    ftqueue.App("q0.invalid:7001", token="ftq_a", tls_ca=None)


def test_a_debounce_behind_a_job_without_replace(fake, app, caplog):
    render = app.task(lambda job: None, name="render", key="page")
    render.send(), render.send()
    assert not caplog.messages
    assert render.using(replace=True).send() is None
    assert "give both replace" in caplog.text


def test_a_datetime_without_a_time_zone(fake, app):
    with pytest.raises(ValueError, match=r"needs a time zone, as in datetime.now\(UTC\)"):
        app.task(lambda job: None).using(due_time=datetime.now(UTC).replace(tzinfo=None)).send()


def test_a_worker_inside_a_server_that_handles_signals(shared, app, caplog):
    app.task(lambda job: None)
    app.run(until_empty=True)
    before = signal.signal(signal.SIGTERM, lambda *_: None)
    try:
        shared.run(app)
        assert not caplog.messages
        app.run(until_empty=True)
    finally:
        signal.signal(signal.SIGTERM, before)
    assert "call app.work(stop=event)" in caplog.text


def test_a_hook_that_suppresses_an_exception(fake, app, caplog):
    class Quiet(ftqueue.Hook):
        def around_job(self, job):
            return contextlib.suppress(ZeroDivisionError)

    app.add_hook(Quiet())
    assert "ZeroDivisionError" in last_error(fake, app, lambda job: 1 / 0, max_attempts=1)
    assert "raised again: catch it inside the task" in caplog.text


CRASHES = """import os
app = ftqueue.App()
def alert(job, failure, arguments):
    print(failure.task, failure.cause, arguments, flush=True)
app.task(lambda job, page: os._exit(1), name="render", max_attempts=1, on_failure=alert)
"""


def test_a_failure_handler_sees_the_crash_that_no_hook_sees(shared, tmp_path):
    shared.client(timeout=TIMEOUT).send("default", '{"page": 7}', headers={"task": "render"})
    ran = command(shared, tmp_path, CRASHES, "--until-empty")
    assert ran.stdout == "render failed {'page': 7}\n", ran.stderr


def test_status_names_kept_keys_before_they_fill_the_memory():
    def status():
        words = [Cluster().program, "status", "--endpoints", ",".join(client._endpoints)]
        return " ".join(subprocess.run(words, capture_output=True, text=True, check=False).stdout.split())

    keys = (f"{number:0100}" for number in itertools.count())
    with replica(FTQUEUE_MEMORY="64MiB") as client:
        # Annotations are the cheapest way to take most of the memory.
        for number in range(200):
            client.set_queue(f"ballast-{number}", annotations={"text": "x" * 64_000})
        client.set_queue("mail", keep_keys=86_400)
        # A push that is refused before the warning raises.
        while "'ftqueue set mail --keep-keys 1m'" not in status():
            for _ in range(20):
                client.push("mail", [ftqueue.NewItem("", key=next(keys)) for _ in range(100)])
                client.ack(client.receive("mail", max_items=100))
        client.set_queue("mail", keep_keys=1)
        until(lambda: "--keep-keys" not in status())


def test_a_send_without_an_id(fake, app):
    task = app.task(lambda job: None, keep_result=60)
    for ask in (task.result, task.status, task.cancel):
        with pytest.raises(TypeError, match="skipped, .* or went through an outbox, .* a key, and ask by its key"):
            ask(None)


def test_a_job_that_waits_for_a_result(fake, app, caplog):
    quote = app.task(lambda job: 7, name="quote", keep_result=60)
    id = quote.send()
    fake.run(app)
    assert quote.result(id) == 7 and not caplog.messages
    last_error(fake, app, lambda job: quote.result(id))
    assert "deadlock if all slots do: use job.spawn and job.join" in caplog.text


@pytest.mark.parametrize("base", [ftqueue.Retry, ftqueue.Snooze])
def test_a_subclass_of_retry_without_a_delay_fails_its_attempt(fake, app, base):
    class Busy(base):
        def __init__(self, status):
            self.status = status

    def pay(job):
        raise Busy(503)

    assert "503" in last_error(fake, app, pay, max_attempts=2)
    assert [(job.state, job.attempts) for job in fake.sent(app.tasks["tried"])] == [("dead", 2)]


def test_two_schedules_with_one_key_and_other_arguments(ftqueue_fake, app, caplog):
    task = app.task(lambda job, tenant: None, name="sync", key="sync")
    for name, tenant in [("morning", "acme"), ("evening", "acme"), ("zenith", "zenith")]:
        task.schedule("@daily", name=name, arguments={"tenant": tenant})
    app.declare()
    [warning] = [message for message in caplog.messages if "share the key" in message]
    assert "'evening' and 'zenith'" in warning


def test_a_time_zone_without_daylight_saving_time(ftqueue_fake, app, caplog):
    task = app.task(lambda job: None)
    for zone in ("", "UTC", "Asia/Tokyo", "EST", "Etc/GMT+5"):
        task.schedule("@daily", time_zone=zone, name=f"in {zone}")
    task.schedule("CRON_TZ=GMT @daily")
    app.declare()
    named = {message.split("'")[1] for message in caplog.messages if "name a city" in message}
    assert named == {"EST", "Etc/GMT+5", "GMT"}


def test_a_run_at_the_top_level_of_the_module(shared, tmp_path):
    shared.client(timeout=TIMEOUT).send("default", "{}", headers={"task": "mail"})
    source = "app = ftqueue.App()\napp.task(lambda job: None, name='mail')\napp.run(until_empty=True)"
    assert "the import calls app.run, so jobs run without" in command(shared, tmp_path, source, "--declare").stderr


def test_a_client_of_your_own_beside_a_fake(shared, app, caplog):
    client = shared.client(timeout=TIMEOUT)
    with FakeCluster():
        app.client.send("default", "to the fake")
        assert not caplog.messages
        client.list_queues(), client.list_queues()
    shared.client(timeout=TIMEOUT).list_queues()
    assert caplog.messages == ["this Client calls a real cluster, and not the test's fake: use app.client instead"]


def test_two_handlers_of_one_event_in_one_queue(app):
    app.task(lambda job: None, name="audit", topics="order.*")
    with pytest.raises(ValueError, match="give this one another queue"):
        app.task(lambda job: None, name="ship", topics="order.paid")


@pytest.mark.ftqueue(replicas=1)
@pytest.mark.parametrize("dead_queue", ["", "failed"])
def test_each_retry_says_that_a_job_stays_dead_for_its_key(client, app, caplog, dead_queue):
    client.set_queue("failed")
    client.set_queue("default", keep_keys=3600, dead_queue=dead_queue)
    task = app.task(lambda job: None, name="pay", key="k")
    id = task.send()
    client.release(client.receive("default"), dead=True)
    task.send()
    client.ack(client.receive("default"))
    said = "1 job.s. of queue .* stay dead: .* is outdated.* free the key"

    with pytest.raises(ftqueue.Error, match=said) as raised:
        task.retry(id)
    assert (raised.value.reason, raised.value.outcome) == ("KEY_USED", "executed")
    assert client.retry_flow("default", id) == client.change_items("default", "retry", [id]) == 0
    if dead_queue:
        assert client.move_items("failed") == ftqueue.Moved(moved=0, stayed=1, skipped=1)
    else:
        assert client.retry_items("default") == 0
    assert len(re.findall(said, caplog.text)) == 3

    client.free_key("default", "k")
    assert task.retry(id) == 1


@pytest.mark.ftqueue(replicas=1)
def test_a_short_blocking_call_in_async_def_is_named_once_with_its_cure(client, app, caplog):
    @app.task
    async def blocks(job):
        time.sleep(1.5)  # noqa: ASYNC251 - the mistake that is tested

    @app.task
    async def awaits(job):
        await asyncio.sleep(1.5)

    for task in (awaits, blocks, blocks):
        task.send()
    app.run(until_empty=True)
    [said] = [line for line in caplog.messages if "holds up all jobs" in line]
    assert re.search("blocks.*test_pitfalls.py.*make the task a plain function", said)
