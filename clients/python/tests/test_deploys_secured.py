"""What a caller can do through `Declare`, whose notes the cluster writes with its own authority."""

import hashlib

import pytest
from test_deploys import NEW, OLD, REGISTER, Worker, new, old, state

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1, secure=True)
NO_NOTES = "a deploy can leave old schedules and settings behind"


def warnings(caplog):
    """The two apps also look like a rename."""
    return [line for line in caplog.messages if "has lost the task" not in line]


def on(*queues, rights=("push", "work", "manage")):
    return "".join(f"{right} = {list(queues)}\n" for right in rights)


@pytest.fixture
def callers(cluster):
    """Gives a client for each of these entries of the callers file."""

    def add(*entries):
        admin = (cluster.folder / "certs/admin.token").read_text().strip()
        tokens = [f"{admin[:-8]}{number:08}" for number in range(len(entries))]
        with (cluster.folder / "certs/callers.toml").open("a") as file:
            for number, (token, entry) in enumerate(zip(tokens, entries, strict=True)):
                digest = hashlib.sha256(token.encode()).hexdigest()
                file.write(f'\n[callers.c{number}]\ntokens = ["sha256:{digest}"]\n{entry}')
        cluster.kill(0)
        cluster.start(0)
        return [cluster.client(token=token, token_file=None, timeout=30) for token in tokens]

    return add


def test_a_deploy_needs_permissions_only_on_what_it_declares(callers, client, caplog):
    [shop] = callers(on("default", "extra"))
    back, ahead = Worker(old(), client=shop), Worker(new(), client=shop)
    assert state(client) == NEW
    ahead.leave()
    back.round()
    assert (state(client), warnings(caplog)) == (OLD, [])
    with pytest.raises(ftqueue.Denied):
        shop.list_items(REGISTER)


def test_a_release_that_lacks_one_permission_changes_nothing(callers, client):
    [shop] = callers(on("default", "extra", rights=("work", "manage")) + on("default", rights=["push"]))
    Worker(old(), client=shop)
    with pytest.raises(ftqueue.Denied, match="push on queue extra"):
        Worker(new(), client=shop)
    assert state(client) == OLD


def test_a_caller_that_only_works_cannot_keep_a_queue_from_its_release(callers, client):
    shop, runner = callers(on("default"), on("default", rights=["work"]) + "manage = ['own']\n")
    back, app = Worker(old(), client=shop), ftqueue.App(name="shop")
    app.task(lambda job: None, name="report")
    Worker(app, client=runner)
    client.delete_queue("default")
    back.round()
    assert state(client) == OLD


def test_another_team_cannot_write_the_notes_of_a_name(callers, client, caplog):
    shop, other = callers(on("default"), on("other"))
    Worker(old(), client=shop)
    before, app = [it.id for it in client.list_items(REGISTER)], ftqueue.App(name="shop", queue="other")
    app.task(lambda job: None, name="crawl", cron="0 0 29 2 *")
    Worker(app, client=other).round()
    assert [it.id for it in client.list_items(REGISTER)] == before
    assert state(client)[0] == ["report", "crawl"]
    [warning] = warnings(caplog)
    assert NO_NOTES in warning and "belongs to an app in other queues" in warning and "default" not in warning


def test_notes_take_nothing_of_another_teams_prefix(callers, client, caplog):
    [stranger] = callers(on("default"))
    client.set_queue("billing.mail")
    app = ftqueue.App(name="billing.x")
    app.queue("default", lease=30)
    Worker(app, client=stranger).leave()
    assert [it.name for it in client.list_queues()] == ["billing.mail", "default"]
    [warning] = warnings(caplog)
    assert NO_NOTES in warning and "another team" in warning


def test_a_caller_names_ten_apps_unless_it_can_manage_their_notes(callers, client, caplog):
    few, many = callers(on("default"), on("default", "ftqueue.releases.*"))
    for caller, prefix in ((few, "a"), (many, "b")):
        for number in range(11):
            app = ftqueue.App(name=f"{prefix}{number}")
            app.queue("default", lease=30)
            Worker(app, client=caller)
    assert [len(client.list_queues(f"ftqueue.releases.{it}")) for it in "ab"] == [10, 11]
    [warning] = warnings(caplog)
    assert NO_NOTES in warning and "'ftqueue.releases.a10'" in warning


def test_a_queue_that_the_next_release_cannot_manage_keeps_its_schedule(callers, client, caplog):
    both, one = callers(on("default", "extra"), on("default"))
    Worker(new(), client=both).leave()
    Worker(old(), client=one).round()
    assert state(client)[0] == ["report", "sweep"]
    [warning] = warnings(caplog)
    assert "queue 'extra' can keep old schedules" in warning
    Worker(old(), client=both)
    assert state(client) == OLD


def test_a_worker_never_repeats_a_job_whose_follow_up_is_refused(callers, client):
    [shop] = callers(on("default"))
    app = old()
    forbidden = app.task(lambda job: None, name="forbidden", queue="other")
    app.task(lambda job: job.then(forbidden), name="first").send()
    with ftqueue.testing.redirect_apps(shop):
        app.run(queues=["default"], until_empty=True)
    [item] = client.list_items("default")
    assert (item.state, item.attempts, "RIGHT_MISSING" in item.last_error) == ("dead", 1, True)
    assert "Give the worker that permission, and then retry the job" in item.last_error
