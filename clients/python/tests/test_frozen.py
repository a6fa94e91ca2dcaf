"""Exceptions that refuse assignments, as frozen dataclasses do."""

import contextlib
import dataclasses

import pytest
from test_causes import after

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


@dataclasses.dataclass(frozen=True)
class Declined(Exception):
    code: int


@dataclasses.dataclass(frozen=True)
class Gone(ftqueue.Reject):
    code: int


@contextlib.contextmanager
def transaction():
    yield


def throw(error):
    raise error


def plain(error):
    return lambda job: throw(error)


def awaited(error):
    async def charge(job):
        throw(error)

    return charge


def in_own_manager(error):
    def charge(job):
        with transaction():
            throw(error)

    return charge


@pytest.mark.parametrize("kind", [plain, awaited, in_own_manager])
def test_the_error_names_a_frozen_exception(shared, kind):
    app = ftqueue.App()
    app.task(kind(Declined(3)), name="charge", max_attempts=1).send()
    app.run(until_empty=True)
    [item] = shared.client().list_items("default")
    assert "Declined: 3 (at " in item.last_error and "Frozen" not in item.last_error


@pytest.mark.parametrize("kind", [plain, awaited, in_own_manager])
def test_a_frozen_reject_is_dead_at_once(client, kind):
    item = after(client, kind(Gone(3)))
    assert (item.state, item.last_error) == ("dead", "3")


def test_each_hook_sees_a_frozen_exception_and_can_raise_one(shared):
    app, seen = ftqueue.App(), []

    class Noting(ftqueue.Hook):
        def __init__(self, instead=None):
            self.instead = instead

        @contextlib.contextmanager
        def around_job(self, job):
            try:
                yield
            except Exception as error:
                seen.append(error)
                if self.instead:
                    raise self.instead from error
                raise

    for hook in Noting(), Noting(Gone(4)), Noting():
        app.add_hook(hook)
    app.task(plain(Declined(3)), name="charge").send()
    app.run(until_empty=True)
    assert seen == [Declined(3), Declined(3), Gone(4)]
    assert [item.state for item in shared.client().list_items("default")] == ["dead"]


def test_a_job_can_catch_the_frozen_exception_of_a_step(shared):
    app, seen = ftqueue.App(), []

    @app.task(max_attempts=1)
    def order(job):
        try:
            job.step("charge", lambda: throw(Declined(3)))
        except Declined as error:
            seen.append(error)
            raise

    order.send()
    app.run(until_empty=True)
    assert seen == [Declined(3)]


def test_a_test_gets_the_frozen_exception(shared):
    app = ftqueue.App()
    app.task(plain(Declined(3)), name="charge").send()
    with pytest.raises(Declined) as raised:
        app.run(until_empty=True, raise_errors=True)
    assert raised.value.__notes__[0].startswith("in ")


def test_a_fake_raises_the_frozen_exception(ftqueue_fake):
    app = ftqueue.App()
    app.task(plain(Declined(3)), name="charge").send()
    with pytest.raises(Declined):
        ftqueue_fake.run(app)


def test_a_jobs_own_assignment_is_still_its_error(client):
    def charge(job):
        try:
            raise Gone(3)
        except Gone as error:
            error.code = 4

    item = after(client, charge)
    assert item.state == "delayed" and "FrozenInstanceError" in item.last_error
