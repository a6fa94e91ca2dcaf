"""What only Python has in a replay: asyncio, and classes. tests/scripted/workers has the rules of all languages."""

import asyncio
import contextlib
import errno
import json
from collections import Counter
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from http import HTTPStatus

import pydantic
import pytest
from test_flows import app, echo  # noqa: F401 - fixtures

import ftqueue

# ruff: noqa: F811 - the fixtures


async def gathered(wait):
    return (await asyncio.gather(wait(), asyncio.sleep(0), return_exceptions=True))[0]


async def in_groups(wait):
    async with asyncio.TaskGroup() as outer:
        task = outer.create_task(in_group(wait))
    return task.result()


async def in_group(wait):
    async with asyncio.TaskGroup() as group:
        task = group.create_task(gathered(wait))
    return task.result()


async def watched(wait):
    [task], _ = await asyncio.wait([asyncio.create_task(wait())])
    return task.exception() or task.result()


@pytest.mark.parametrize("around", [gathered, in_groups, watched])
@pytest.mark.parametrize("how", ["async", "thread", "plain"])
def test_no_other_task_makes_a_value_of_a_wait(ftqueue_fake, app, caplog, around, how):
    seen = []

    @app.task(max_attempts=1, time_limit=600)
    async def order(job):
        async def plain():
            return job.wait_for("paid")

        waits = {"async": lambda: job.wait_for_async("paid"), "thread": lambda: asyncio.to_thread(job.wait_for, "paid")}
        seen.append(await around(waits.get(how, plain)))

    id = order.send()
    ftqueue_fake.run(app)
    assert (seen, order.status(id).state) == ([], "waiting")
    order.signal(id, "paid", 7)
    ftqueue_fake.run(app)
    assert (seen, order.status(id).state) == ([7], "gone")
    assert how != "async" or not caplog.records


def test_gather_makes_no_value_of_a_call_after_a_failed_step(ftqueue_fake, app):
    seen = []

    @app.task
    async def order(job):
        with contextlib.suppress(ValueError):
            await job.step_async("charge", int, "x")
        seen.append(await gathered(lambda: job.step_async("fallback", int)))

    order.send()
    job = ftqueue_fake.run_one(app, raise_errors=False)
    assert (seen, job.state, job.attempts) == ([], "delayed", 1) and job.last_error.startswith("ValueError")


async def under_timeout(wait, seconds=3600):
    async with asyncio.timeout(seconds):
        return await wait()


async def after_timeout(wait):
    async with asyncio.timeout(3600) as ended:
        await asyncio.sleep(0)
    return await wait(), ended.expired()


@pytest.mark.parametrize("call", ["wait_for", "sleep", "join"])
@pytest.mark.parametrize(
    ("around", "is_refused"),
    [
        (under_timeout, True),
        (lambda wait: asyncio.wait_for(wait(), 3600), True),
        (lambda wait: asyncio.wait([asyncio.create_task(wait())], timeout=3600), True),
        (lambda wait: under_timeout(lambda: gathered(wait)), True),
        (lambda wait: gathered(lambda: under_timeout(wait)), True),
        (lambda wait: under_timeout(wait, None), False),
        (lambda wait: asyncio.wait_for(wait(), None), False),
        (after_timeout, False),
    ],
)
def test_a_timeout_of_asyncio_around_a_wait_is_refused(ftqueue_fake, app, echo, call, around, is_refused):
    seen = []

    @app.task(time_limit=600)
    async def order(job):
        await job.spawn_async("parts", [echo.child(1)])
        arguments = {"wait_for": ["paid"], "sleep": [60], "join": []}[call]
        seen.append(await around(lambda: getattr(job, f"{call}_async")(*arguments)))

    order.send()
    job = ftqueue_fake.run_one(app, order, raise_errors=False)
    assert (seen, job.state, "its own `timeout`" in job.last_error) == ([], ["delayed", "dead"][is_refused], is_refused)


def test_a_timeout_of_asyncio_around_a_step_is_its_error(ftqueue_fake, app):
    tries = []

    async def hang():
        tries.append(1)
        await asyncio.Event().wait()

    @app.task(max_attempts=2, keep_result=60)
    async def order(job):
        try:
            async with asyncio.timeout(0.05):
                await job.step_async("charge", hang)
        except TimeoutError:
            return await job.step_async("invoice", str, "invoiced")

    id = order.send()
    ftqueue_fake.run(app, raise_errors=False)
    assert (order.result(id), tries) == ("invoiced", [1, 1])


class Declined(Exception):
    def __init__(self, card, *, code):
        super().__init__(f"{card} was declined")
        self.code = code


class Opaque(Exception):
    def __init__(self):
        self.response = object()

    def __str__(self):
        return f"got an {type(self.response).__name__}"


@pytest.mark.parametrize(
    ("make", "facts"),
    [
        (lambda: Declined("visa", code=51), lambda it: (type(it), it.code, it.args)),
        (lambda: Declined("visa", code={1: (Decimal("9.90"),)}), lambda it: (type(it), it.code)),
        (lambda: Declined("visa", code=HTTPStatus.PAYMENT_REQUIRED), lambda it: (type(it), it.code)),
        (lambda: ValueError(Decimal("9.90")), lambda it: (type(it), it.args)),
        (lambda: KeyError("card"), lambda it: (type(it), it.args)),
        (lambda: OSError(errno.ECONNRESET, "reset"), lambda it: (type(it), it.errno)),
        (lambda: json.JSONDecodeError("bad", "{", 1), lambda it: (type(it), it.pos)),
        (lambda: ftqueue.Retry("busy", delay=5), lambda it: (type(it), it.delay)),
        (Opaque, lambda it: (isinstance(it, Opaque), type(it).__name__)),
        (lambda: ExceptionGroup("all", [KeyError(1)]), lambda it: (type(it), repr(it.exceptions))),
    ],
)
def test_a_final_error_keeps_its_class_and_its_message(ftqueue_fake, app, make, facts):
    seen = []

    def charge():
        raise make()

    @app.task(max_attempts=1)
    def order(job):
        try:
            job.step("charge", charge)
        except Exception as error:
            seen.append((str(error), facts(error)))
            job.sleep(0)
            raise

    order.send()
    ftqueue_fake.run(app, raise_errors=False)
    assert seen == [(str(make()), facts(make()))] * 3
    assert ftqueue_fake.sent(order)[0].state == "dead"


def test_a_final_error_is_caught_by_a_local_class_and_by_a_base_of_one_that_cannot_be_made(ftqueue_fake, app):
    @app.task(keep_result=60, max_attempts=1)
    def order(job):
        class Local(Exception):
            pass

        def fail():
            raise Local

        with contextlib.suppress(Local):
            job.step("local", fail)
        with contextlib.suppress(ValueError):
            job.step("model", pydantic.TypeAdapter(int).validate_python, "x")
        return job.step("last", int)

    id = order.send()
    ftqueue_fake.run(app)
    assert order.result(id) == 0


@pytest.mark.parametrize("reaction", ["none", "rejects", "catches"])
def test_a_job_waits_for_the_class_of_its_saved_error_unless_it_catches_a_base(ftqueue_fake, app, reaction):
    @app.task(keep_result=60)
    def order(job):
        try:
            job.step("card", str)
        except kinds:
            return job.wait_for("paid")
        except LookupError:
            if reaction == "rejects":
                raise ftqueue.Reject from None
            raise

    kinds = (LookupError,) if reaction == "catches" else ()
    error = {"class": f"shop:Gone_{reaction}", "message": "no funds", "bases": ["builtins:LookupError"]}
    log = [{"call": "failed", "name": "card", "value": error}, {"call": "wait", "name": "paid", "value": 7}]
    id = stored(ftqueue_fake, order, log=log)
    if reaction != "catches":
        job = ftqueue_fake.run_one(app)
        assert (job.state, job.attempts) == ("delayed", 0) and "saved error" in job.last_error
        kinds = (type(f"Gone_{reaction}", (LookupError,), {}),)
    ftqueue_fake.run(app, duration=50)
    assert order.result(id) == 7


@pytest.mark.parametrize("value", [{1: 500}, [{"a": {None: 1, 2.5: 2}}], Counter([1, 1]), {1: 1, "1": 2}])
def test_a_step_without_an_annotation_keeps_the_keys_of_its_value(ftqueue_fake, app, value):
    seen = []

    @app.task
    def order(job):
        seen.append(job.step("credits", lambda: value))
        job.sleep(0)

    order.send()
    ftqueue_fake.run(app)
    assert seen == [value] * 2


def test_a_loop_can_try_a_step_again_before_its_fallback(ftqueue_fake, app):
    tries = []

    @app.task(keep_result=60, max_attempts=1)
    def order(job):
        for _ in range(3):
            with contextlib.suppress(ZeroDivisionError):
                return job.step("charge", lambda: tries.append(1) or 1 / 0)
        return job.added("invoice") and job.step("invoice", str, "invoiced")

    id = order.send()
    ftqueue_fake.run(app)
    assert (order.result(id), tries) == ("invoiced", [1] * 3)


@dataclass
class Decision:
    amount: Decimal


APPROVAL = ftqueue.TypedSignal("approval", Decision)


def test_a_typed_signal_is_checked_at_its_send_and_converted_in_its_wait(ftqueue_fake, app):
    seen = []

    @app.task
    async def order(job):
        first = await job.wait_for_async(APPROVAL)
        seen.append([first, *[await job.wait_for_any_async(["cancelled", APPROVAL]) for _ in range(2)]])

    id = order.send()
    for wrong in ("yes", None, {"amount": "much"}):
        with pytest.raises(TypeError, match="the signal 'approval' does not fit"):
            order.signal(id, APPROVAL, wrong)
    for name, value in [(APPROVAL, Decision(Decimal("0.10"))), ("approval", {"amount": 2}), ("cancelled", "late")]:
        ftqueue_fake.run(app)
        assert order.signal(id, name, value)
    ftqueue_fake.run(app)
    assert seen == [[Decision(Decimal("0.10")), ("approval", Decision(Decimal(2))), ("cancelled", "late")]]


def test_a_job_sends_once_and_sleeps_until_a_time(ftqueue_fake, app, echo):
    end = ftqueue_fake.now() + timedelta(days=3)

    @app.task
    async def order(job):
        await job.send_async("mail", echo.using(priority=3), n=-1)
        await job.sleep_until_async(end)

    id = order.send()
    ftqueue_fake.run(app, duration=timedelta(days=2.9), raise_errors=False)
    assert order.status(id).state == "delayed"
    ftqueue_fake.run(app, duration=timedelta(days=0.2))
    assert order.status(id).state == "gone"
    assert [(it.arguments, it.priority, it.state) for it in ftqueue_fake.sent(echo)] == [({"n": -1}, 3, "dead")]


def test_a_finished_spawn_reads_no_input_and_its_results_keep_their_class(ftqueue_fake, app):
    rows, seen = [1, 2], []

    @app.task
    def child(job, n) -> Decision:
        return Decision(Decimal(n))

    @app.task
    def parent(job):
        seen.extend(job.join(job.spawn("rows", (child.child(rows.pop()) for _ in range(2)))))

    parent.send()
    ftqueue_fake.run(app)
    assert seen == [Decision(Decimal(2)), Decision(Decimal(1))]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_failure_handler_gets_the_steps_in_the_archive(ftqueue_fake, app, is_async):
    seen = []

    def handler(job, failure, arguments):
        seen.append(dict(failure.steps))

    async def async_handler(job, failure, arguments):
        handler(job, failure, arguments)

    def hold() -> Decision:
        return Decision(Decimal(5))

    @app.task(on_failure=async_handler if is_async else handler)
    async def order(job):
        await job.step_async("hold", hold)
        await job.step_async("long", str, "x" * 900_000)
        await job.sleep_async(0)
        await job.step_async("last", int)
        raise ftqueue.Reject

    order.send()
    ftqueue_fake.run(app, raise_errors=False)
    assert seen == [{"hold": Decision(Decimal(5)), "long": "x" * 900_000, "last": 0}]


def stored(fake, task, **checkpoint):
    """A job with a checkpoint as 0.6.0 wrote it."""
    id, client = task.send(), task._app.client
    [item] = client.receive("default")
    client.save(item, 1, checkpoint=json.dumps({"flow": 1, "code": "5f2c01a9be77", **checkpoint}))
    client.release([item], untried=True)
    return id


def step(name):
    return {"call": "step", "name": name, "value": f"old {name}"}


def test_a_wait_of_0_6_0_that_has_met_other_code_keeps_its_deadline(ftqueue_fake, app):
    @app.task(keep_result=60)
    def order(job):
        done = [job.step("a", str), job.added("sms")]
        with contextlib.suppress(ftqueue.WaitTimeout):
            job.wait_for("paid", 86_400)
        return done

    until = round((datetime.now(UTC).timestamp() + 3600) * 1000)
    log = [step("a"), step("removed"), {"call": "wait", "name": "paid", "until": until}]
    id = stored(ftqueue_fake, order, log=log, mismatch=1)
    ftqueue_fake.run(app, duration=3000)
    assert order.status(id).state == "waiting"
    ftqueue_fake.run(app, duration=640)
    assert order.result(id) == ["old a", False]


def test_the_steps_that_0_6_0_kept_for_a_retry_never_run_again(ftqueue_fake, app):
    @app.task(keep_result=60)
    def order(job):
        job.join()
        job.sleep(0)
        return [job.step(name, str, name) for name in ("new", "log", "alert")]

    id = stored(ftqueue_fake, order, log=[{"call": "join", "name": ""}], kept=[step("alert"), step("log")])
    ftqueue_fake.run(app)
    assert order.result(id) == ["new", "old log", "old alert"]


def test_a_full_checkpoint_of_0_6_0_goes_on(ftqueue_fake, app):
    @app.task(keep_result=60)
    def order(job):
        values = [job.step(f"s{n}", str, "new") for n in range(1100)]
        job.sleep(0)
        return values

    id = stored(ftqueue_fake, order, log=[step(f"s{n}") for n in range(1080)])
    ftqueue_fake.run(app)
    assert order.result(id) == [f"old s{n}" for n in range(1080)] + ["new"] * 20
