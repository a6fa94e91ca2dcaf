"""Rolling deploys and rollbacks."""

import asyncio
import contextlib
import hashlib
import threading
from datetime import date, timedelta

import pytest
from support import TIMEOUT, Refusal, counts, until
from test_flows_faults import proxy

import ftqueue
from ftqueue._plain.steps import run
from ftqueue._tasks import misfit, missing, register, release

pytestmark = pytest.mark.ftqueue(replicas=1)
REGISTER = "ftqueue.releases.shop"


def old():
    app = ftqueue.App(name="shop")
    app.queue("default", max_attempts=3, lease=30)
    app.task(lambda job: None, name="report", cron="0 3 29 2 *")
    return app


def new():
    app = ftqueue.App(name="shop")
    app.queue("default", max_attempts=5, max_items=99, max_per_hour=36_000)
    app.task(lambda job: None, name="daily", cron="0 4 29 2 *")
    app.task(lambda job: None, name="sweep", queue="extra", cron="0 5 29 2 *")
    return app


OLD = (["report"], 3, 30, 0, 0)
NEW = (["daily", "sweep"], 5, 60, 99, 36_000)


def state(client):
    queue = client.get_queue("default")
    names = [schedule.name for each in client.list_queues() for schedule in client.list_schedules(each.name)]
    return names, queue.max_attempts, queue.lease, queue.policy.max_items, queue.policy.max_per_hour


@contextlib.contextmanager
def working(app):
    loop, stop = asyncio.new_event_loop(), asyncio.Event()
    thread = threading.Thread(target=loop.run_until_complete, args=[app.work(stop=stop)])
    thread.start()
    try:
        yield
    finally:
        loop.call_soon_threadsafe(stop.set)
        thread.join(TIMEOUT)
        loop.close()


class Worker:
    """Only a worker's part in deploys, so that the test decides the order of all rounds."""

    def __init__(self, app, queues=None):
        self._session, self.missing = app.client._session, missing.Missing(app.client._session)
        self.part = release.Release(self._session, app._declared, queues or app._queues(), self.missing, app._queues())
        run(self.part.begin())

    def round(self):
        run(self.part._apply(run(self.part._announce())))

    def leave(self):
        run(self.part.leave(self._session))


def test_running_workers_follow_a_deploy_and_its_rollback(client, monkeypatch):
    monkeypatch.setattr(release, "ROUND", 0.2)
    with working(old()):
        until(lambda: client.list_queues("default") and state(client) == OLD)
        with working(new()):
            until(lambda: state(client) == NEW)
            old().run(until_empty=True)
            assert state(client) == NEW
        until(lambda: state(client) == OLD)
    assert [item.key for item in client.list_items(REGISTER) if item.key.startswith("worker/")] == []


def test_each_deploy_says_once_what_it_has_deleted(client, caplog):
    caplog.set_level("INFO", "ftqueue")
    back = Worker(old())
    for deploys in (1, 2):
        ahead = Worker(new())
        ahead.round()
        ahead.round()
        assert caplog.text.count("deleted schedule 'report'") == deploys
        ahead.leave()
        back.round()
        back.round()
        assert caplog.text.count("deleted schedule 'daily'") == deploys


@pytest.mark.parametrize(
    ("before", "after", "old_runs", "stays"),
    [
        (["a.old"], ["a.new"], True, ["a.old"]),
        (["a.old"], ["a.new"], False, []),
        (["a.old"], ["a.*"], True, []),
        (["a.old"], ["a.old", "a.new"], True, []),
        (["a.old", "a.new"], ["a.new"], True, []),
    ],
)
def test_a_renamed_topic_stays_subscribed_while_old_workers_run(client, before, after, old_runs, stays):
    def worker(topics):
        app = ftqueue.App(name="shop")
        app.task(lambda job: None, name="notify", topics=topics)
        return Worker(app)

    back = worker(before)
    if not old_runs:
        back.leave()
    ahead = worker(after)
    ahead.round()
    assert {it.pattern for it in client.list_subscriptions()} == {*after, *stays}
    back.leave()
    ahead.round()
    assert {it.pattern for it in client.list_subscriptions()} == {*after}


def test_a_release_holds_until_its_last_worker_is_gone(client):
    Worker(old()).leave()
    first, second = Worker(new()), Worker(new())
    back = Worker(old())
    first.leave()
    back.round()
    assert state(client) == NEW
    second.leave()
    back.round()
    assert state(client) == OLD
    Worker(new())
    assert state(client) == NEW


def test_killed_workers_count_as_gone_but_an_outage_kills_none(client, monkeypatch):
    back = Worker(old())
    Worker(new())
    monkeypatch.setattr(release, "SILENCE", timedelta(0))
    # However long both were silent, the newer one has spoken since this one's last round.
    back.round()
    assert state(client) == NEW
    back.round()
    assert state(client) == OLD


def test_an_old_worker_that_wins_a_race_is_corrected(client):
    Worker(old())
    ahead = Worker(new())
    # The calls of an old worker that decided to store just before.
    old().declare()
    ahead.round()
    assert state(client) == NEW
    # After that, rounds change nothing.
    client.set_queue("default", lease=7, max_attempts=7)
    ahead.round()
    assert state(client)[1:3] == (7, 7)


def test_the_jobs_of_a_renamed_cron_task_do_not_hold_up_its_group(client):
    def deploy(name):
        app = ftqueue.App(name="shop")
        app.task(lambda job: None, name=name, cron="0 3 29 2 *", group="g")
        return Worker(app)

    def states():
        return [item.state for item in client.list_items("default")]

    deploy("sweep").leave()
    fired = client.list_schedules("default")[0].item
    client.push("default", [fired, fired, ftqueue.NewItem("", headers={"task": "cleanup"}, group="g")])
    client.send("default", "", headers=fired.headers, group="other", delay=3600)
    leased = client.receive("default")
    worker = deploy("cleanup")
    assert states() == ["leased", "dead", "ready", "delayed"]
    client.release(leased, untried=True, delay=3600)
    worker.round()
    assert states() == ["dead", "dead", "ready", "delayed"]
    assert [item.headers["task"] for item in client.receive("default")] == ["cleanup"]


def test_a_deploy_step_leaves_the_jobs_of_a_deleted_schedule_to_the_workers(client):
    before, after = ftqueue.App(name="shop"), ftqueue.App(name="shop")
    for app, name in ((before, "sweep"), (after, "cleanup")):
        app.task(lambda job: None, name=name, cron="0 3 29 2 *", group="g")
    behind = Worker(before)
    client.push("default", [client.list_schedules("default")[0].item])
    after.declare(prune=True)
    behind.round()
    assert [item.state for item in client.list_items("default")] == ["ready"]
    behind.leave()
    Worker(after)
    assert [item.state for item in client.list_items("default")] == ["dead"]


@pytest.mark.parametrize(
    ("cron", "has_run", "made_up"), [("0 3 29 2 *", False, 1), ("0 3 29 2 *", True, 0), ("0 4 29 2 *", False, 0)]
)
def test_a_rollback_makes_up_the_firing_that_a_renamed_task_has_missed(client, cron, has_run, made_up):
    def deploy(name, cron):
        app = ftqueue.App(name="shop")
        app.task(lambda job: None, name=name, cron=cron, key="nightly", group="g")
        return Worker(app)

    deploy("sweep", cron).leave()
    client.set_queue("default", keep_keys=3600)
    client.push("default", [client.list_schedules("default")[0].item])
    client.ack(client.receive("default"))
    ahead = deploy("cleanup", "0 3 29 2 *")
    back = [deploy("sweep", cron), deploy("sweep", cron)]
    # The schedule fires before the old release has taken over.
    item = client.list_schedules("default")[0].item
    client.set_schedule("default", "cleanup", "@every 1s", item)
    until(lambda: client.list_items("default"))
    fired = client.set_schedule("default", "cleanup", "0 3 29 2 *", item).last_time
    if has_run:
        client.ack(client.receive("default"))
    ahead.leave()
    for worker in back:
        worker.round()
    assert [(job.headers["task"], job.due_time) for job in client.receive("default")] == [("sweep", fired)] * made_up
    assert len(client.find_items("default", ftqueue.Filter(task="sweep"))) == made_up


def test_a_rollback_ends_a_rate_per_group(client):
    back, app = Worker(old()), new()
    app.queue("extra", rate_per_group=ftqueue.Rate(5, timedelta(minutes=1)))
    ahead = Worker(app)
    assert client.get_queue("extra").policy.rate_per_group == (5, 60)
    ahead.leave()
    back.round()
    assert client.get_queue("extra").policy.rate_per_group is None


def test_what_an_operator_has_set_stays(client):
    client.set_queue("default", rate=(7, 60), max_bytes=1 << 20)
    client.set_schedule("default", "by an operator", "0 0 29 2 *")
    back = Worker(old())
    Worker(new()).leave()
    back.round()
    client.set_queue("default", max_attempts=8)
    back.round()
    assert state(client) == (["by an operator", "report"], 8, 30, 0, 420)
    policy = client.get_queue("default").policy
    assert (policy.rate, policy.max_bytes) == ((7, 60), 1 << 20)


def test_a_rollback_undoes_a_deploy_step_but_no_call_of_declare(client):
    back = Worker(old())
    new().declare(prune=True)
    Worker(new()).leave()
    script = old()
    script.tasks["report"].schedule("0 0 29 2 *", name="for a customer")
    script.declare()
    back.round()
    assert state(client) == (["for a customer", "report"], *OLD[1:])


def test_other_apps_keep_their_schedules(client):
    named = ftqueue.App(name="billing")
    named.task(lambda job: None, name="bill", cron="0 0 29 2 *")
    namesake = ftqueue.App(name="shop", queue="other")
    namesake.task(lambda job: None, name="crawl", cron="0 0 29 2 *")
    Worker(named).leave()
    Worker(namesake).leave()
    shop = old()
    shop.task(lambda job: None, name="only sent", queue="other")
    Worker(shop, ["default"])
    assert state(client)[0] == ["bill", "report", "crawl"]


def test_the_register_stays_small_and_quiet(client, monkeypatch):
    monkeypatch.setattr(release, "_REMEMBERED", 2)
    monkeypatch.setattr(register, "_DELAY", None)
    for body in ("[", "[]", '{"release": "x", "queues": [[]]}'):
        client.send(REGISTER, body, key=f"release/{body}")
    client.send(REGISTER, '{"queue": "default", "setting": "lease", "value": {}}', key="setting/lease/default")
    for attempts in range(1, 7):
        app = new()
        app.queue("default", max_attempts=attempts)
        last = Worker(app)
        last.leave()
    last.round()
    keys = [item.key for item in client.list_items(REGISTER)][3:]
    assert sum(key.startswith("release/") for key in keys) == 3
    assert counts(client, REGISTER)[:2] == (0, 0)


@pytest.mark.ftqueue(replicas=1, secure=True)
def test_with_few_rights_a_worker_still_declares_and_never_repeats_a_refused_job(cluster, client, caplog):
    token = (cluster.folder / "certs/admin.token").read_text().strip()[:-8] + "0" * 8
    with (cluster.folder / "certs/callers.toml").open("a") as callers:
        digest = hashlib.sha256(token.encode()).hexdigest()
        rights = 'read = ["*"]\npush = ["default", "ftqueue.*"]\nwork = ["default"]\nmanage = ["default"]'
        callers.write(f'\n[callers.shop]\ntokens = ["sha256:{digest}"]\n{rights}\n')
    cluster.kill(0)
    cluster.start(0)
    app = old()
    forbidden = app.task(lambda job: None, name="forbidden", queue="other")
    app.task(lambda job: job.then(forbidden), name="first").send()
    with ftqueue.testing.redirect_apps(cluster.client(token=token, token_file=None)):
        app.run(queues=["default"], until_empty=True)
    assert state(client) == OLD
    assert [queue.name for queue in client.list_queues()] == ["default"]
    assert "a deploy can leave old schedules and settings behind" in caplog.text
    [item] = client.list_items("default")
    assert (item.state, item.attempts, "RIGHT_MISSING" in item.last_error) == ("dead", 1, True)
    assert "Give the worker that permission, and then retry the job" in item.last_error


def test_what_only_a_new_worker_can_run_waits_for_it(cluster, client, monkeypatch):
    before, after, done = ftqueue.App(), ftqueue.App(), []
    before.queue("default", max_attempts=1)
    before.task(lambda job, to: None, name="mail")

    @before.task
    async def ship(job, when: timedelta):
        pass

    after.task(lambda job, to, cc: done.append("mail"), name="mail").send("ada", "bob")

    @after.task(name="ship")
    def ship_on(job, when: date):
        done.append("ship")

    ship_on.send(date(2030, 1, 2))
    newer = after.task(lambda job: done.append("newer"), name="newer")
    newer.send()
    monkeypatch.setattr(misfit, "_SHORTEST", 60)
    before.run(until_empty=True)
    assert [(item.state, item.attempts) for item in client.list_items("default")] == [("delayed", 0)] * 3
    client.change_items("default", "retry_now", [1, 2, 3])
    cluster.run(after)
    assert sorted(done) == ["mail", "newer", "ship"]

    monkeypatch.setattr(misfit, "_PATIENCE", 0)
    newer.send()
    before.run(until_empty=True)
    assert counts(client, "default") == (0, 0, 0, 1)


def without_room(cluster, refused):
    """A proxy that refuses the settings of these queues, and the schedules with these names."""
    # It cannot pass on that a queue is missing.
    cluster.client(timeout=TIMEOUT).set_queue(REGISTER)

    def call(request, send):
        if (request.schedule.name if hasattr(request, "schedule") else request.queue) in refused:
            raise Refusal("RESOURCE_EXHAUSTED", "QUEUES_FULL", "no room", sequence="1")
        return send(request)

    return proxy(cluster, SetQueue=call, SetSchedule=call)


def test_only_a_queue_whose_limits_find_no_room_waits(cluster, client, caplog, monkeypatch):
    monkeypatch.setattr(release, "ROUND", 0.2)
    caplog.set_level("INFO")
    app, rates, refused = ftqueue.App(name="shop"), {}, {"limited", "plain", "refused"}
    app.queue("limited", max_per_hour=36_000)
    app.queue("plain", lease=30)

    def note(job):
        rates[job.item.queue] = client.get_queue(job.item.queue).policy.max_per_hour

    for queue in ("limited", "plain"):
        app.task(note, name=queue, queue=queue).send()
    for schedule in ("refused", "stored"):
        app.task(note, name=schedule, queue="plain", cron="0 3 29 2 *")
    with without_room(cluster, refused):
        with pytest.raises(ftqueue.Full):
            app.declare()
        with working(app):
            until(lambda: rates)
            assert [it.name for it in client.list_schedules("plain")] == ["stored"]
            refused.clear()
            until(lambda: len(rates) == 2 and caplog.text.count("now in force") == 3)
    assert (rates, len(list(client.list_schedules("plain")))) == ({"limited": 36_000, "plain": 0}, 2)
    [warning] = [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]
    assert "schedule 'refused' of queue 'plain': no room" in warning and "takes no jobs of 'limited'" in warning


def test_a_refused_schedule_is_not_stored_once_a_newer_release_runs(cluster, client):
    with without_room(cluster, refused := {"report"}):
        first = Worker(old())
        Worker(new())
        refused.clear()
        first.round()
        run(first.missing.retry())
    assert state(client) == NEW


def test_apps_without_a_name_undo_nothing_and_keep_no_notes(client):
    first, second = ftqueue.App(), ftqueue.App()
    first.queue("default", max_attempts=3)
    first.task(lambda job: None, name="bill")
    second.task(lambda job: None, name="crawl")
    for app in (first, second):
        app.run(until_empty=True)
    assert client.get_queue("default").max_attempts == 3
    assert [queue.name for queue in client.list_queues()] == ["default"]
