"""Mistakes that would lose or double jobs. Each works, or is refused at once with its cure."""

import asyncio
import contextlib
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest
from support import TIMEOUT, counts, until
from test_deploys import working

import ftqueue


@pytest.fixture
def app():
    return ftqueue.App(name="shop")


class Headers(ftqueue.Hook):
    def __init__(self, **headers):
        self.headers = headers

    @contextlib.contextmanager
    def around_send(self, send):
        send.headers |= self.headers
        yield


@pytest.fixture(params=["send", "send_async", "publish", "publish_async"])
def send_once(request, fake_or_shared, app):
    """Sends the same job under one `request_id`, in each of the four ways."""
    once = app.task(lambda job, n: None, name="mail", topics="paid").using(request_id=request.node.name)
    app.declare()
    return {
        "send": lambda n=1: once.send(n),
        "send_async": lambda n=1: asyncio.run(once.send_async(n)),
        "publish": lambda n=1: app.publish("paid", {"n": n}, request_id=request.node.name),
        "publish_async": lambda n=1: asyncio.run(app.publish_async("paid", {"n": n}, request_id=request.node.name)),
    }[request.param]


def test_the_headers_of_a_hook_arrive_with_a_request_id(app, send_once):
    app.add_hook(hook := Headers(tenant="acme", traceparent="first"))
    first = send_once()
    hook.headers["traceparent"] = "second"
    assert send_once() == first
    with pytest.raises(ftqueue.InvalidRequest, match="the same headers from hooks"):
        send_once(2)
    [item] = app.client.list_items("default")
    assert item.headers["tenant"] == "acme"


def test_a_request_id_whose_first_try_had_no_headers_of_hooks_counts_once(app, send_once):
    first = send_once()
    app.add_hook(Headers(tenant="acme"))
    assert send_once() == first
    assert counts(app.client, "default") == (1, 0, 0, 0)


def test_a_job_without_room_for_the_header_of_a_hook(ftqueue_fake, app):
    app.add_hook(Headers(tenant="acme"))
    with pytest.raises(ValueError, match=r"no room for the headers \['tenant'\]"):
        app.task(lambda job: None).using(headers={str(n): "" for n in range(15)}).send()
    assert not ftqueue_fake.sent()


@pytest.mark.parametrize("option", ["key", "group"])
def test_a_template_in_the_key_or_group_of_a_send(ftqueue_fake, app, option):
    mail = app.task(lambda job, user: None, name="mail")
    for text in ("mail-{user}", "mail-{user.id}"):
        with pytest.raises(ValueError, match=f"cannot send mail: all jobs would share the {option} .*f-string"):
            mail.using(**{option: text}).send(user=7)
        with pytest.raises(ValueError, match=f"cannot publish to 'paid': all jobs would share the {option}"):
            app.publish("paid", {"user": 7}, **{option: text})
    texts = ["mail-7", '{"user": 1}', "{other}", "{users}"]
    for text in texts:
        mail.using(**{option: text}).send(user=7)
    assert [getattr(job, option) for job in ftqueue_fake.sent()] == texts


def test_an_empty_scope(ftqueue_fake, app):
    for mistake in (
        lambda: app.task(lambda job: None, key="7", key_scope=""),
        lambda: app.task(lambda job: None).using(key="7", key_scope="").send(),
        lambda: app.publish("paid", key="7", key_scope=""),
    ):
        with pytest.raises(ValueError, match="give the tasks that share keys one scope"):
            mistake()


def test_a_function_without_a_parameter_for_the_job(app):
    def mail(to): ...

    def annotated(job_id: int): ...

    def unusual(to: ftqueue.Job): ...

    for function in (mail, annotated):
        with pytest.raises(TypeError, match="would get the job: add `job` before it"):
            app.task(function)
    app.task(unusual)
    assert list(app.tasks) == ["unusual"]


@pytest.mark.parametrize(
    ("options", "cure"),
    [
        ({"group": "{n}"}, "give it to publish"),
        ({"key": "{n}"}, "give it to publish"),
        ({"replace": True}, "give it to publish"),
        ({"on_failure": lambda job, failure, arguments: None}, "by job.then to a task without topics"),
    ],
)
def test_an_option_of_a_subscriber_that_events_would_go_without(app, options, cure):
    with pytest.raises(ValueError, match=cure):
        app.task(lambda job, n: None, topics="paid", **options)
    assert not app.tasks and not app._all_queues()


def test_a_delay_beyond_max_age(ftqueue_fake, app):
    app.queue("default", max_age=3600)
    remind = app.task(lambda job: None, name="remind")
    for mistake, whose in [
        (lambda: remind.using(delay=3600).send(), "its queue's"),
        (lambda: remind.using(due_time=datetime.now(UTC) + timedelta(hours=2)).send(), "its queue's"),
        (lambda: remind.using(delay=60, max_age=30).send(), "its"),
        (lambda: app.publish("paid", delay=60, max_age=30), "its"),
        (lambda: app.task(lambda job: None, delay=60, max_age=30), "its"),
    ]:
        with pytest.raises(ValueError, match=f"shorten its delay, or raise {whose} max_age"):
            mistake()
    remind.using(delay=3000, max_age=3001).send()
    assert len(ftqueue_fake.sent()) == 1


@pytest.mark.parametrize("setting", ["keep_keys", "key_window"])
def test_a_follow_up_with_the_kept_key_of_its_job_runs(fake_or_shared, app, setting):
    app.queue("default", **{setting: 600})
    ran = []

    @app.task(key="sync")
    def sync(job, page):
        ran.append(page)
        if page < 3:
            job.then(sync, page + 1)

    app.declare()
    sync.send(1)
    fake_or_shared.run(app)
    assert (ran, sync.send(1)) == ([1, 2, 3], None)


@pytest.mark.parametrize(("interval", "stored"), [("300d", "7200h"), ("1d 12h", "36h"), ("2weeks", "336h")])
def test_an_interval_is_spelled_like_any_duration(shared, app, interval, stored):
    app.task(lambda job: None, name="rotate", cron=f"@every {interval}")
    app.declare()
    assert [it.cron for it in app.client.list_schedules("default")] == [f"@every {stored}"]
    assert not app._differences()


def test_the_first_of_a_month_in_berlin_is_in_that_month(ftqueue_fake, app):
    times = []
    app.task(lambda job: times.append(job.item.due_time), name="bill", cron="0 0 1 * *", time_zone="Europe/Berlin")
    ftqueue_fake.advance(timedelta(days=62))
    ftqueue_fake.run(app)
    assert {(it.day, it.hour, str(it.tzinfo)) for it in times} == {(1, 0, "Europe/Berlin")}


def test_each_schedule_of_a_task_has_its_own_zone(shared, app):
    zones = {}
    tick = app.task(lambda job, name: zones.update({name: str(job.item.due_time.tzinfo)}), name="tick")
    tick.schedule("@every 1s", name="a", time_zone="asia/tokyo", arguments={"name": "option"})
    tick.schedule("CRON_TZ=Europe/Berlin @every 1s", name="b", arguments={"name": "prefix"})
    tick.schedule("@every 1s", name="c", arguments={"name": "none"})
    with working(app):
        until(lambda: len(zones) == 3)
    assert zones == {"option": "Asia/Tokyo", "prefix": "Europe/Berlin", "none": "UTC"}


@pytest.mark.parametrize("delay", [90, timedelta(seconds=90)])
def test_a_retry_with_a_time_in_the_place_of_its_reason(delay):
    assert ftqueue.Retry(delay).delay == delay


@pytest.mark.parametrize(("options", "code", "sent"), [("", 1, 0), ("key='seed'", 0, 1)])
def test_a_send_that_each_worker_process_would_repeat(shared, tmp_path, options, code, sent):
    source = f"import ftqueue\napp = ftqueue.App()\napp.task(lambda job: None, name='mail', {options}).send()"
    (tmp_path / "shop.py").write_text(source)
    command = [sys.executable, "-m", "ftqueue", "shop", "--declare"]
    ran = subprocess.run(
        command, cwd=tmp_path, env=shared.environment, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )
    assert (ran.returncode, "put that under `if __name__" in ran.stderr) == (code, bool(code))
    assert sum(it.ready for it in shared.client().list_queues()) == sent
