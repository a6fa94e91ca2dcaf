"""Rolling deploys and rollbacks."""

import asyncio
import contextlib
import subprocess
import threading
from datetime import date, timedelta

import pytest
from support import TIMEOUT, counts, until

import ftqueue
from ftqueue._plain import pb
from ftqueue._plain.steps import run
from ftqueue._tasks.declarer import Declarer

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

    def __init__(self, app, queues=None, client=None):
        self._session = (client or app.client)._session
        self.part = Declarer(self._session, app._declared.request(app.tasks, queues or app._queues()), stores=True)
        self.round()

    def round(self):
        run(self.part.renew())

    def leave(self):
        run(self.part.leave(self._session))


def command(cluster, *words):
    done = subprocess.run([cluster.program, *words, "--timeout=30s"], capture_output=True, text=True, check=True)
    return done.stdout + done.stderr


def test_running_workers_follow_a_deploy_and_its_rollback(client):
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


@pytest.mark.parametrize("queue", ["default", "other"])
def test_a_rollback_subscribes_to_the_old_name_of_a_topic_at_once(client, queue):
    def worker(topics):
        app = ftqueue.App(name="shop")
        for number, (its_queue, topic) in enumerate(topics):
            app.task(lambda job: None, name=f"notify{number}", queue=its_queue, topics=topic)
        return Worker(app)

    def patterns():
        return sorted(it.pattern for it in client.list_subscriptions())

    before = [("default", "a.old")]
    worker(before).leave()
    # With `other`, the old topic's subscriber has moved there, and must not get its events twice.
    ahead = worker([("default", "a.new"), *([("other", "a.old")] if queue == "other" else [])])
    back = worker(before)
    for _ in range(2):
        assert patterns() == ["a.new", "a.old"]
        ahead.round()
    back.leave()
    ahead.round()
    assert [it.pattern for it in client.list_subscriptions("default")] == ["a.new"]


def test_a_worker_leaves_by_its_name_alone(client):
    back, ahead = Worker(old()), Worker(new())
    run(
        client._session.call(
            "Declare", pb.DeclareRequest(app="shop", worker=ahead.part._request.worker, mode="MODE_LEAVE")
        )
    )
    back.round()
    assert state(client) == OLD


def test_a_pause_outlasts_a_worker_that_declares_none(cluster, client):
    app = old()
    app.queue("default", paused=False)
    for word, is_paused in (("resume", False), ("pause", True), ("resume", False)):
        Worker(app)
        command(cluster, word, "default")
        Worker(app)
        assert (client.get_queue("default").paused, bool(client.get_queue("default").overrides)) == (is_paused,) * 2


def test_a_moved_subscriber_stays_until_the_workers_of_its_new_queue_have_subscribed(cluster, client):
    def release(queue):
        app = ftqueue.App(name="shop")
        app.queue("a")
        app.task(lambda job: None, name="notify", queue=queue, topics="paid")
        return app

    client.set_queue("team.other")
    command(cluster, "quota", "team", "--queues=1")
    before = Worker(release("a"))
    of_old_queue, of_new_queue = (Worker(release("team.b"), queues) for queues in (["a", "c"], ["team.b"]))
    before.leave()
    for worker in (of_old_queue, of_new_queue):
        worker.round()
    assert [it.queue for it in client.list_subscriptions()] == ["a"]
    command(cluster, "quota", "team", "--queues=9")
    of_new_queue.round()
    assert [it.queue for it in client.list_subscriptions()] == ["team.b"]


def test_what_an_operator_adds_again_stays_although_an_old_worker_runs(ftqueue_fake):
    client = old().client
    Worker(old())
    ahead = Worker(new())
    ftqueue_fake.advance(10)
    ahead.round()
    client.set_schedule("default", "report", "0 0 29 2 *")
    ahead.round()
    assert state(client)[0] == ["daily", "report", "sweep"]


def test_very_many_handlers_in_very_many_queues_are_refused_at_once(client):
    tasks = [pb.DeclaredTask(name=f"t{number}", queue="q", on_failure=True) for number in range(9_000)]
    request = pb.DeclareRequest(mode="MODE_STORE", tasks=tasks, serves=[f"q{number}" for number in range(9_000)])
    with pytest.raises(ftqueue.InvalidRequest, match="may have up to 200"):
        run(client._session.call("Declare", request))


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


def test_killed_workers_count_as_gone_but_an_outage_kills_none(ftqueue_fake):
    back, client = Worker(old()), old().client
    Worker(new())
    for silence, expected in [(0, NEW), (60, NEW), (3_600, NEW), (0, OLD)]:
        # However long both were silent, the newer one had spoken a minute before this one's last round.
        ftqueue_fake.advance(silence)
        back.round()
        assert state(client) == expected


def test_a_worker_that_was_only_silent_takes_over_again(ftqueue_fake):
    ahead, client = (Worker(old()).leave(), Worker(new()))[1], old().client
    ftqueue_fake.advance(61)
    Worker(old())
    assert state(client) == OLD
    ahead.round()
    assert state(client) == NEW


def test_an_old_worker_that_wins_a_race_is_corrected(ftqueue_fake):
    client = old().client
    Worker(old())
    ahead = Worker(new())
    # The calls of an old worker that decided to store just before.
    old().declare()
    ftqueue_fake.advance(10)
    ahead.round()
    assert state(client) == NEW
    # After that, rounds change nothing.
    client.set_queue("default", lease=7, max_attempts=7)
    ahead.round()
    assert state(client)[1:3] == (7, 7)


def test_a_round_orders_two_operations_however_much_is_declared(client):
    app = new()
    for number in range(300):
        app.tasks["daily"].schedule("0 0 29 2 *", name=str(number))
    worker = Worker(app)
    assert len(client.list_schedules("default")) == 301

    def sequence():
        return run(client._session.call("GetQueue", pb.GetQueueRequest(queue="default"))).sequence

    before = sequence()
    worker.round()
    assert sequence() - before == 3


def test_more_workers_than_notes_keep_their_release_running(client):
    back, workers = Worker(old()), [Worker(new()) for _ in range(66)]
    assert sum(it.key.startswith("worker/") for it in client.list_items(REGISTER, limit=None)) == 65
    workers[0].leave()
    workers[-1].round()
    for worker in workers[1:-1]:
        worker.leave()
    back.round()
    assert state(client) == NEW


def test_the_jobs_of_a_deleted_schedule_stay(client):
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
    assert [item.state for item in client.list_items("default")] == ["ready"]
    assert [it.name for it in client.list_schedules("default")] == ["cleanup"]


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
    old().declare(prune=True)
    assert state(client)[0] == ["bill", "report", "crawl"]
    assert [(it.drift, "the app 'billing' has it" in it.text) for it in old()._differences()] == [(False, True)]
    client.delete_queue("ftqueue.releases.billing")
    old().declare(prune=True)
    assert state(client)[0] == ["report", "crawl"]


def test_the_notes_stay_few_and_quiet(ftqueue_fake):
    client = old().client
    for body in ("[", "[]", '{"release": "x", "queues": [[]]}'):
        client.send(REGISTER, body, key=f"release/{body}")
    client.send(REGISTER, '{"queue": "default", "setting": "lease", "value": {}}', key="setting/lease/default")
    for attempts in range(1, 107):
        app = new()
        app.queue("default", max_attempts=attempts)
        last = Worker(app)
        last.leave()
    ftqueue_fake.advance(timedelta(days=366))
    last.round()
    last.round()
    keys = [item.key for item in client.list_items(REGISTER, limit=None)][3:]
    assert sum(key.startswith("release/") for key in keys) == 101
    assert counts(client, REGISTER)[:2] == (0, 0)


def test_an_operators_change_of_a_declared_setting_is_an_override(cluster, client):
    app = ftqueue.App()
    app.queue("default", max_leased=8, dead_queue="letters")
    app.task(lambda job: None, name="report")
    app.declare()

    def after_a_start():
        Worker(app)
        queue = client.get_queue("default")
        overridden = sorted(queue.overrides.settings) if queue.overrides else []
        return queue.policy.max_leased, queue.policy.max_items, queue.policy.dead_queue, overridden

    assert "hides" not in command(cluster, "set", "default", "--max-leased=1", "--max-items=5", "--dead-queue=other")
    assert after_a_start() == (1, 5, "other", ["dead_queue", "max_leased"])
    command(cluster, "set", "default", "--clear-overrides", "--max-leased=2")
    assert after_a_start() == (2, 5, "letters", ["max_leased"])
    command(cluster, "set", "default", "--max-leased=8")
    assert after_a_start() == (8, 5, "letters", [])


def test_a_setting_that_the_code_has_lost_is_an_operators_again(cluster, client):
    Worker(new()).leave()
    Worker(old())
    command(cluster, "set", "default", "--max-items=5", "--lease=5s")
    assert list(client.get_queue("default").overrides.settings) == ["lease"]


def test_what_only_a_new_worker_can_run_waits_for_it(cluster, client):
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
    before.run(until_empty=True)
    assert [(item.state, item.attempts) for item in client.list_items("default")] == [("delayed", 0)] * 3
    client.change_items("default", "retry_now", [1, 2, 3])
    cluster.run(after)
    assert sorted(done) == ["mail", "newer", "ship"]


def limited_app(rates, client):
    app = ftqueue.App(name="shop")
    app.queue("team.limited", max_per_hour=36_000)
    app.queue("plain", lease=30)

    def note(job):
        rates[job.item.queue] = client.get_queue(job.item.queue).policy.max_per_hour

    for queue in ("team.limited", "plain"):
        app.task(note, name=queue, queue=queue)
    for schedule in ("first", "second"):
        app.task(note, name=schedule, queue="plain", cron="0 3 29 2 *")
    return app


def test_only_a_queue_whose_limits_find_no_room_waits(cluster, client, caplog):
    caplog.set_level("INFO")
    app = limited_app(rates := {}, client)
    client.set_queue("team.other")
    command(cluster, "quota", "team", "--queues=1")
    command(cluster, "quota", "plain", "--schedules=1")
    with pytest.raises(ftqueue.Full):
        app.declare()
    assert Worker(app).part.held == {"team.limited"}
    caplog.clear()
    app.tasks["plain"].send()
    with working(app):
        until(lambda: rates)
        assert len(client.list_schedules("plain")) == 1
        command(cluster, "quota", "team", "--queues=9")
        command(cluster, "quota", "plain", "--schedules=9")
        app.tasks["team.limited"].send()
        until(lambda: len(rates) == 2 and caplog.text.count("now in force") == 2)
    assert (rates, len(client.list_schedules("plain"))) == ({"team.limited": 36_000, "plain": 0}, 2)
    plain, limited = [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]
    assert "schedule 'second' of queue 'plain': " in plain and "takes no jobs of 'team.limited'" in limited


def test_a_refused_schedule_is_not_stored_once_a_newer_release_runs(cluster, client):
    client.set_schedule("default", "operator", "0 0 29 2 *")
    command(cluster, "quota", "default", "--schedules=1")
    first = Worker(old())
    command(cluster, "quota", "default", "--schedules=9")
    Worker(new())
    first.round()
    assert state(client) == (["daily", "operator", "sweep"], *NEW[1:])


def test_apps_without_a_name_undo_nothing_and_keep_no_notes(client):
    first, second = ftqueue.App(), ftqueue.App()
    first.queue("default", max_attempts=3)
    first.task(lambda job: None, name="bill")
    second.task(lambda job: None, name="crawl")
    for app in (first, second):
        app.run(until_empty=True)
    assert client.get_queue("default").max_attempts == 3
    assert [queue.name for queue in client.list_queues()] == ["default"]
