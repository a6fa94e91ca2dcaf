"""What a job raises: its stored error, its delay, and what it leaves behind."""

import asyncio
import contextlib
import fcntl
import json
import threading
import traceback

import pytest
from support import TIMEOUT, counts, until
from test_tasks import work_during

import ftqueue
from ftqueue._tasks import local
from ftqueue._tasks.causes import describe

pytestmark = pytest.mark.ftqueue(replicas=1)
DAY = 86_400


def after(client, function):
    """The job's item after one attempt."""
    app = ftqueue.App()
    app.queue("default", retry_delay=600)
    app.task(function).send()
    app.run(until_empty=True)
    return client.get_item("default", id=1)


def together(*errors):
    async def fetch(error):
        raise error

    async def fetch_all(job):
        async with asyncio.TaskGroup() as group:
            for error in errors:
                group.create_task(fetch(error))

    return fetch_all


def test_a_long_message_hides_no_other_error_of_a_group(client):
    error = after(
        client, together(ValueError("é" * 5000), *[KeyError("same") for _ in range(50)], OSError("503"))
    ).last_error
    assert "; with KeyError: 'same'; with OSError: 503 (at " in error and error.endswith(", in fetch)")


def test_the_root_of_a_long_chain_is_named(client):
    def call(job, depth=30):
        try:
            return call(job, depth - 1) if depth else json.loads("<503>")
        except ValueError as error:
            raise ValueError(f"level {depth}") from error

    error = after(client, call).last_error
    assert error.startswith("ValueError: level 30; caused by ValueError: level 29") and "JSONDecodeError" in error


def test_the_frame_is_in_the_code_of_the_user(client):
    assert f"(at {__file__}:" in after(client, lambda job: json.loads("")).last_error


@pytest.mark.parametrize(
    ("errors", "attempts", "seen"),
    [
        ([ftqueue.Retry(delay=60), ftqueue.Retry(delay=DAY)], 1, ftqueue.Retry),
        ([ftqueue.Snooze(DAY), ftqueue.Snooze(60)], 0, ftqueue.Snooze),
        ([ftqueue.Snooze(DAY), ftqueue.Retry()], 1, ftqueue.Retry),
        ([ftqueue.Snooze(DAY), OSError()], 1, ExceptionGroup),
    ],
)
def test_a_group_waits_for_its_longest_delay(client, request, errors, attempts, seen):
    class Watching(ftqueue.Hook):
        @contextlib.contextmanager
        def around_job(self, job):
            try:
                yield
            except Exception as error:  # noqa: BLE001 - a hook cannot suppress it
                self.seen = type(error)

    ftqueue.add_hook(hook := Watching())
    request.addfinalizer(lambda: ftqueue.remove_hook(hook))
    item = after(client, together(*errors))
    assert (item.attempts, hook.seen) == (attempts, seen) and DAY - TIMEOUT < item.time_left <= DAY + 1


def test_a_reject_in_a_group_is_final(client):
    assert after(client, together(OSError(), ftqueue.Reject("gone"))).state == "dead"


def test_a_delay_out_of_range_is_no_quick_retry(client):
    item = after(client, lambda job: ftqueue.Snooze(367 * DAY))
    assert item.state == "dead" and "366 days" in item.last_error
    assert ftqueue.Retry(delay=-5).delay == ftqueue.Snooze(-0.001).delay == 1
    assert ftqueue.Snooze(0).delay == 0


def test_a_test_of_a_job_that_always_snoozes_ends(cluster, client):
    app = ftqueue.App()
    app.task(together(ftqueue.Snooze(DAY))).send()
    cluster.run(app)
    assert counts(client, "default") == (0, 0, 1, 0)


@pytest.mark.parametrize("how", ["raises", "keeps its error", "is stopped", "async"])
def test_a_failed_job_frees_its_local_variables(cluster, client, tmp_path, how):
    app, attempts = ftqueue.App(), []

    def lock(job):
        file = open(tmp_path / "lock", "w")  # noqa: SIM115 - the habit that is tested
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        attempts.append(job.attempts)
        return file

    def plain(job):
        _file = lock(job)
        while how == "is stopped":
            threading.Event().wait(0.01)
        error = OSError()
        raise error if how == "keeps its error" else OSError

    async def awaited(job):
        _file = lock(job)
        raise OSError

    app.task(awaited if how == "async" else plain, max_attempts=3, time_limit=1).send()
    cluster.run(app, raise_errors=False)
    assert attempts == [1, 2, 3]


def test_a_coroutine_that_has_passed_an_error_to_a_job_goes_on(client):
    async def read(answer, go_on):
        try:
            raise OSError
        except OSError as error:
            answer.set_exception(error)
        return await go_on.wait()

    async def main():
        app, answer, go_on = ftqueue.App(), asyncio.Future(), asyncio.Event()
        reader = asyncio.create_task(read(answer, go_on))
        await app.task(lambda job: answer, max_attempts=1).send_async()
        await app.work(until_empty=True)
        go_on.set()
        return await reader

    assert asyncio.run(main()) and counts(client, "default")[3] == 1


def test_without_a_supervisor_an_attempt_waits_for_the_thread_of_the_one_before(client, monkeypatch):
    monkeypatch.setattr(local, "GRACE", 0.1)
    app, attempts, free = ftqueue.App(), [], threading.Event()

    @app.task(time_limit=0.5)
    async def slow(job):
        attempts.append(job.attempts)
        await asyncio.to_thread(free.wait)

    def scenario():
        try:
            first = until(lambda: client.get_item("default", id=1).lease)
            until(lambda: client.get_item("default", id=1).lease >= first + 2)
            assert attempts == [1]
        finally:
            free.set()
        until(lambda: counts(client, "default") == (0, 0, 0, 0))

    slow.send()
    work_during(app, scenario)


def test_a_chain_of_a_thousand_errors_is_read_only_once(monkeypatch):
    """Each error that Python formats reads the rest of the chain again. That blocked a worker for half a minute."""
    error, formatted, real = KeyError("root"), [], traceback.format_exception_only
    for _ in range(1000):
        error, error.__context__ = ConnectionError("refused"), error
    monkeypatch.setattr(traceback, "format_exception_only", lambda each: formatted.append(each) or real(each))
    assert describe(error) == "ConnectionError: refused; while handling KeyError: 'root'"
    assert len(formatted) == 1
