"""Cancel, failure and retry leave an application's books right. Each test is a way in which they once went wrong."""

import threading

import pytest
from support import until
from test_flows_backlog import replica, work_until

import ftqueue
from ftqueue import Filter


@pytest.fixture
def app(shared):
    return ftqueue.App(name="shop")


@pytest.fixture
def books():
    return []


@pytest.fixture
def work(shared, app):
    """Runs the jobs that are ready, and goes on until the condition holds."""

    def run(done=lambda: True, **options):
        until(lambda: shared.run(app, raise_errors=False, **options) or done())

    return run


def noting(books, what):
    return lambda job, failure, arguments: books.append(f"{what}: {failure.cause}")


def order_that_was_refunded(app, books, work, **options):
    def charge():
        books.append("charge")
        return f"payment {len(books)}"

    def ship():
        if len(books) == 1:
            raise ftqueue.Reject("the carrier is down")
        books.append("ship")

    @app.task(on_failure=lambda job, failure, arguments: books.append(f"refund {failure.steps['charge']}"), **options)
    def order(job):
        job.step("charge", charge)
        job.step("ship", ship)

    id = order.send()
    work(lambda: len(books) == 2)
    assert books == ["charge", "refund payment 1"]
    return order, id


@pytest.mark.parametrize("dead_queue", ["", "failed"])
@pytest.mark.parametrize(("undoes", "then"), [(True, ["charge", "ship"]), (False, ["ship"]), (None, [])])
def test_a_retry_ships_on_no_charge_that_a_handler_has_undone(app, books, work, caplog, dead_queue, undoes, then):
    app.queue("default", dead_queue=dead_queue)
    order_that_was_refunded(app, books, work, undoes=undoes)
    assert app.client.change_items("default", "retry", Filter(state="dead")) == bool(then)
    work()
    assert books[2:] == then
    assert ("undoes" in caplog.text) == (undoes is None)


@pytest.mark.parametrize("dead_queue", ["", "failed"])
@pytest.mark.parametrize("in_bulk", [False, True])
@pytest.mark.parametrize(("choice", "then"), [("from_start", ["charge", "ship"]), ("resume", ["ship"])])
def test_without_undoes_the_retry_must_choose(app, books, work, dead_queue, in_bulk, choice, then):
    app.queue("default", dead_queue=dead_queue)
    order, id = order_that_was_refunded(app, books, work)
    with pytest.raises(ftqueue.Error, match="stay dead: .*undoes") as raised:
        order.retry(id)
    assert (raised.value.reason, raised.value.outcome) == ("LEFT_DEAD", "executed")
    with pytest.raises(TypeError, match="either from_start or resume"):
        order.retry(id, from_start=True, resume=True)

    if in_bulk:
        assert app.client.change_items("default", "retry", Filter(state="dead"), **{choice: True}) == 1
    else:
        assert order.retry(id, **{choice: True}) == 1
    work()
    assert books[2:] == then


def test_a_retry_of_a_parent_takes_the_child_that_has_killed_it(app, books, work):
    @app.task
    def ship(job):
        if not books:
            raise ftqueue.Reject("the carrier is down")
        books.append("ship")

    @app.task(on_failure=noting(books, "refund"), undoes=False)
    def order(job):
        job.join(job.spawn("ship", [ship.child()]))
        books.append("done")

    id = order.send()
    work(lambda: books)
    app.client.change_items("default", "retry", [id])
    work(lambda: not app.client.list_items("default"))
    assert books == ["refund: failed", "ship", "done"]


def test_a_cancelled_run_gives_each_begun_payment_its_handler_and_then_its_own(app, books, work):
    def record(job, failure, arguments):
        books.append(f"recorded {failure.steps['pay']}: {failure.cause}")

    @app.task(on_failure=record)
    def pay(job, user):
        job.step("pay", lambda: user)
        job.wait_for("receipt")

    @app.task(on_failure=noting(books, "run"))
    def monthly(job):
        job.join(job.spawn("users", [pay.child("ada"), pay.child("bob"), pay.using(delay=3600).child("eve")]))

    id = monthly.send()
    work()
    assert monthly.cancel(id) == 4
    work(lambda: "run: cancelled" in books)
    assert [*sorted(books[:-1]), books[-1]] == ["recorded ada: cancelled", "recorded bob: cancelled", "run: cancelled"]


@pytest.mark.parametrize("cause", ["expired", "cancelled"])
def test_no_child_runs_after_its_parent_was_undone(ftqueue_fake, books, cause):
    app = ftqueue.App()
    hotel = app.task(lambda job: books.append("hotel reserved"), name="hotel", queue="hotels")

    @app.task(on_failure=noting(books, "booking undone"), ttl=3 if cause == "expired" else None)
    def booking(job):
        job.join(job.spawn("hotel", [hotel.child()]))

    id = booking.send()
    ftqueue_fake.run(app, queues=["default"])
    assert (booking.status(id).children.live, books) == (1, [])
    if cause == "cancelled":
        app.client.change_items("default", "cancel", [id])
    ftqueue_fake.run(app, queues=["default"], duration=4)
    ftqueue_fake.run(app)
    assert books == [f"booking undone: {cause}"]


@pytest.mark.parametrize("by_filter", [False, True])
def test_a_bulk_retry_runs_no_cancelled_or_expired_charge(app, books, work, by_filter):
    pay = app.task(lambda job, name: books.append(name), name="pay")
    pay.send("failed")
    app.client.release(app.client.receive("default"), dead=True)
    pay.cancel(cancelled := pay.send("cancelled"))
    expired = pay.using(ttl=0.001).send("expired")
    until(lambda: pay.status(expired).state == "dead")

    client = app.client
    assert (client.change_items("default", "retry", Filter()) if by_filter else client.retry_items("default")) == 1
    work()
    assert books == ["failed"]
    assert client.change_items("default", "retry", Filter(cause="expired")) == 1
    assert client.retry_items("default", ids=[cancelled]) == 1
    work()
    assert sorted(books) == ["cancelled", "expired", "failed"]


def test_an_old_address_is_not_stored_after_the_new_one(app, books, work):
    @app.task(key="user-7")
    def store(job, address):
        if address == "old" and not books:
            raise ftqueue.Reject("the database is down")
        books.append(address)

    old = store.send("old")
    work()
    store.send("new")
    work()
    assert app.client.get_item("default", id=old).outdated
    assert app.client.retry_items("default") == 0
    with pytest.raises(ftqueue.Error) as raised:
        store.retry(old)
    work()
    assert (raised.value.reason, books) == ("KEY_USED", ["new"])


def test_a_draft_that_is_sent_while_an_earlier_one_runs_is_saved_last(app, books, work):
    second_has_begun = threading.Event()

    @app.task(key="page", replace=True)
    def save(job, draft):
        if draft == 1:
            second = save.send(2)
            until(lambda: second_has_begun.is_set() or app.client.get_item("default", id=second).waits_for)
        else:
            second_has_begun.set()
        books.append((draft, second_has_begun.is_set()))

    save.send(1)
    work(lambda: len(books) == 2, concurrency=2)
    assert books == [(1, False), (2, True)]


@pytest.mark.parametrize("end", [{"max_age": 3}, {"replace": True}], ids=["max_age", "replace"])
def test_a_job_that_holds_a_seat_gets_its_handler_before_it_is_removed(ftqueue_fake, books, end):
    app = ftqueue.App()

    @app.task(key="cart", on_failure=lambda job, failure, arguments: books.append(dict(failure.steps)), **end)
    def hold(job, seat):
        job.step("seat", lambda: seat)
        job.wait_for("paid")

    id = hold.send("7A")
    ftqueue_fake.run(app)
    assert hold.status(id).wait_for
    if "replace" in end:
        hold.send("9C")
    ftqueue_fake.run(app, duration=4)
    assert (hold.status(id).state, books) == ("gone", [{"seat": "7A"}])


def test_handlers_run_in_a_full_memory(books):
    app = ftqueue.App()

    def free(job, failure, arguments):
        job.step("free", books.append, arguments["seat"])

    hold = app.task(lambda job, seat: None, name="hold", on_failure=free)
    with replica(FTQUEUE_MEMORY="64MiB") as client:
        app.declare()
        # Annotations are the cheapest way to take most of the memory.
        for number in range(280):
            client.set_queue(f"ballast-{number}", annotations={"text": "x" * 64_000})
        hold.send_many({"seat": f"{number:0200}"} for number in range(100))
        running = client.receive("default", max_items=100, lease=600)
        for queue, count in [("default", 100), ("ballast-0", 100), ("ballast-1", 1), ("default", 1)]:
            with pytest.raises(ftqueue.Full):
                while True:
                    client.push(queue, [ftqueue.NewItem("x" * 250, delay=3600)] * count)
        client.release(running, dead=True, error="timed out" * 100)
        work_until(app, lambda: len(set(books)) == 100, raise_errors=True)


@pytest.mark.parametrize("own", [True, False])
def test_a_window_and_a_handler_hold_before_the_first_worker_has_started(app, books, work, own):
    window = {"key_window": 3600}
    app.queue("default", **({} if own else window))
    remind = app.task(
        lambda job: None, name="remind", key="7", on_failure=noting(books, "no"), **(window if own else {})
    )
    id = remind.using(ttl=0.001).send()
    until(lambda: remind.status(id).state == "dead")
    assert remind.send() is None
    work(lambda: books)
    assert books == ["no: expired"]


@pytest.mark.parametrize("dead_queue", ["", "failed"])
def test_a_flow_that_is_dead_for_the_moment_keeps_a_payment(app, books, work, dead_queue):
    app.queue("default", dead_queue=dead_queue)

    @app.task(key="customer-7")
    def dun(job):
        if not books:
            books.append("outage")
            raise ftqueue.Reject("the mail server is down")
        try:
            books.append(job.wait_for("paid", timeout=0))
        except ftqueue.WaitTimeout:
            books.append("suspended")

    dun.send()
    work()
    dun.signal("customer-7", "paid", "thanks")
    assert dun.retry(key="customer-7") == 1
    work(lambda: len(books) == 2)
    assert books == ["outage", "thanks"]


@pytest.mark.parametrize("dead_queue", ["", "failed"])
@pytest.mark.parametrize(("choice", "then"), [({}, "thanks"), ({"from_start": True}, "unpaid")])
def test_only_an_operator_drops_the_signals_of_a_flow_that_starts_again(app, books, work, dead_queue, choice, then):
    app.queue("default", dead_queue=dead_queue)

    @app.task(key="trip-7", on_failure=noting(books, "release"), undoes=True)
    def trip(job):
        job.step("hold", books.append, "hold")
        if len(books) == 1:
            raise ftqueue.Reject("no car")
        try:
            books.append(job.wait_for("paid", timeout=0))
        except ftqueue.WaitTimeout:
            books.append("unpaid")

    trip.send()
    work(lambda: len(books) == 2)
    trip.signal("trip-7", "paid", "thanks")
    trip.retry(key="trip-7", **choice)
    work(lambda: len(books) == 4)
    assert books == ["hold", "release: failed", "hold", then]


def test_a_signal_without_a_scope_reaches_no_job_of_another_task(app):
    draft, trip = (app.task(lambda job: None, name=name, key="7") for name in ("draft", "trip"))
    draft.send()
    assert app.client.send_signal("default", None, "paid", key="7") is False
    trip.send()
    with pytest.raises(ftqueue.Error) as raised:
        app.client.send_signal("default", None, "paid", key="7")
    assert raised.value.reason == "KEY_AMBIGUOUS"


def test_a_failed_child_does_not_skip_its_successor_by_its_window(app, books, work):
    @app.task(key="car-7", key_window=3600)
    def car(job) -> None:
        books.append("car")
        if len(books) == 1:
            raise ftqueue.Reject("sold out")

    @app.task(on_failure=noting(books, "refund"), undoes=True)
    def trip(job):
        job.join(job.spawn("bookings", [car.child()]))
        books.append("confirmed")

    id = trip.send()
    work(lambda: len(books) == 2)
    trip.retry(id)
    work(lambda: "confirmed" in books)
    assert books == ["car", "refund: failed", "car", "confirmed"]


def test_the_failed_handler_of_an_outdated_job_returns_alone_by_its_id(app, books, work, caplog):
    def release(job, failure, arguments):
        books.append("release")
        if len(books) == 2:
            raise ftqueue.Reject("the hotel is down")

    @app.task(key="7", on_failure=release)
    def trip(job):
        books.append("trip")
        if len(books) == 1:
            raise ftqueue.Reject("no car")

    for count in (2, 3):
        trip.send()
        work(lambda: len(books) == count)  # noqa: B023
    assert app.client.change_items("default", "retry", Filter(state="dead")) == 0
    assert "retry it by its id" in caplog.text
    [handler] = app.client.find_items("default", Filter(task="trip.on_failure"))
    assert app.client.change_items("default", "retry", [handler.id]) == 1
    work(lambda: len(books) == 4)
    assert books == ["trip", "release", "trip", "release"]


def test_a_delayed_send_with_its_key_does_not_stop_a_schedule(app, books, work):
    report = app.task(lambda job: books.append("report"), name="report", key="report", cron="@every 1s")
    report.using(delay=3600).send()
    work(lambda: len(books) >= 2)


def test_a_deploy_during_a_scheduled_flow_does_not_stop_its_schedule(ftqueue_fake, books):
    before, after = ftqueue.App(name="shop"), ftqueue.App(name="shop")
    schedule = {"name": "report", "key": "report", "cron": "@every 60s"}
    part = before.task(lambda job: None, name="part", delay=30)

    @before.task(**schedule)
    def report(job):
        books.append("before")
        job.join(job.spawn("parts", [part.child()]))

    after.task(lambda job: books.append("after"), **schedule)
    ftqueue_fake.run(before, duration=61)
    ftqueue_fake.run(after, duration=600, raise_errors=False)
    assert books[0] == "before" and books.count("after") >= 5


def test_a_resume_of_many_jobs_ships_on_no_charge_that_is_known_to_be_undone(app, books, work):
    order, id = order_that_was_refunded(app, books, work, undoes=True)
    assert order.retry(id, resume=True) == 1
    work(lambda: "ship" in books)
    assert books[2:] == ["charge", "ship"]


@pytest.mark.parametrize("undoes", [True, False])
def test_a_retry_does_not_judge_an_old_handler_by_the_option_of_a_new_one(shared, app, books, work, undoes):
    _, id = order_that_was_refunded(app, books, work, undoes=undoes)
    deployed = ftqueue.App(name="shop")
    order = deployed.task(lambda job: None, name="order", on_failure=noting(books, "new"), undoes=not undoes)
    deployed.declare()
    with pytest.raises(ftqueue.Error, match="stay dead: .*when the handler ran"):
        order.retry(id)


def test_a_failed_handler_has_the_steps_of_its_job_after_a_purge(app, books, work):
    def refund(job, failure, arguments):
        books.append(failure.steps["charge"])
        if len(books) == 1:
            raise ftqueue.Reject("the provider is down")

    @app.task(on_failure=refund)
    def order(job):
        job.step("charge", lambda: "payment 7")
        raise ftqueue.Reject("out of stock")

    id = order.send()
    work(lambda: books)
    assert app.client.remove_items("default", ids=[id]) == 1
    [handler] = app.client.find_items("default", Filter(task="order.on_failure"))
    app.client.change_items("default", "retry", [handler.id])
    work(lambda: not app.client.list_items("default"))
    assert books == ["payment 7", "payment 7"]


def test_the_job_of_a_renamed_task_does_not_stop_the_schedule_of_its_group(ftqueue_fake, books):
    app = ftqueue.App(name="shop")
    app.queue("default", max_leased_per_group=1)
    app.task(lambda job: books.append("new"), name="new", group="report", cron="@every 60s")
    app.client.push("default", [ftqueue.NewItem("{}", headers={"task": "old"}, group="report")])
    ftqueue_fake.run(app, duration=600, raise_errors=False)
    assert len(books) >= 9
    assert [job.task for job in app.client.list_items("default", state="dead")] == ["old"]


def month_of(app, books, note="", **options):
    @app.task(key="{n}", keep_result=3600, on_failure=noting(books, "refund"), undoes=False, **options)
    def pay(job, n: int, note: str = "") -> int:
        books.append(n)
        return 10 * n

    @app.task(keep_result=3600)
    def month(job, ns: list[int]) -> list[int]:
        return list(job.join(job.spawn("pay", [pay.child(n=n, note=note) for n in ns])))

    return pay, month


@pytest.mark.parametrize("keeping", [{"keep_keys": 3600}, {"key_window": 3600}])
def test_a_skipped_child_gives_the_kept_result_of_its_key(app, books, work, keeping):
    _, month = month_of(app, books, **keeping)
    for ns in ([1, 2], [1, 3, 2, 3]):
        id = month.send(ns=ns)
        work(lambda: month.status(id).state == "done")  # noqa: B023
        assert month.result(id) == [10 * n for n in ns]
    assert books == [1, 2, 3]


@pytest.mark.parametrize("keeping", [{"keep_keys": 3600}, {"key_window": 3600}])
@pytest.mark.parametrize("length", [0, 1000])
def test_a_parent_does_not_go_on_before_the_job_with_the_key_of_its_child(app, books, work, keeping, length):
    pay, month = month_of(app, books, "x" * length, **keeping)
    holder, id = pay.using(delay=600).send(n=1), month.send(ns=[1, 2])
    work(lambda: month.status(id).state == "dead")
    assert f"job {holder} has its key" in app.client.get_item("default", id=id).last_error
    with pytest.raises(ftqueue.Error) as raised:
        month.retry(id)
    assert raised.value.reason == "KEY_USED"
    app.client.change_items("default", "retry_now", [holder])
    work(lambda: 1 in books)
    month.retry(id)
    work(lambda: month.status(id).state == "done")
    assert (month.result(id), books) == ([10, 20], [2, 1])


def test_a_fold_gets_the_result_of_a_duplicate_whose_twin_is_slow(ftqueue_fake):
    app = ftqueue.App(name="shop")

    @app.task(key="{n}", keep_keys=3600, keep_result=3600)
    def pay(job, n: int) -> int | None:
        job.sleep(60 if n == 4 else 0)
        return n

    @app.task(keep_result=3600)
    def month(job):
        children = [pay.child(n=n) for n in (4, 4, 5, 6, 7, 8, 9, 10)]
        return job.fold("pay", children, 0, lambda total, n: total + (n or 0), window=4)

    id = month.send()
    ftqueue_fake.run(app, duration=600)
    assert month.result(id) == 53


def test_a_join_is_judged_again_once_a_child_has_got_the_result_of_its_key(app, books, work):
    pay, _ = month_of(app, books, keep_keys=3600)

    @app.task(name="lenient")
    def month(job):
        books.append(list(job.join(job.spawn("pay", [pay.child(n=1)]), allow_failures=True)))
        if books == [[None]]:
            raise ftqueue.Reject("not all is paid")

    holder, id = pay.using(delay=600).send(n=1), month.send()
    work(lambda: books)
    app.client.change_items("default", "retry_now", [holder])
    work(lambda: 1 in books)
    month.retry(id)
    work(lambda: len(books) == 3)
    assert books == [[None], 1, [10]]


def test_the_window_of_its_own_dead_child_does_not_let_a_parent_pass(app, work):
    @app.task(key="7", key_window=3600)
    def pay(job) -> None:
        raise ftqueue.Reject("declined")

    @app.task
    def month(job):
        job.join(job.spawn("first", [pay.child()]), allow_failures=True)
        job.join(job.spawn("again", [pay.child()]))

    id = month.send()
    work(lambda: month.status(id).state in ("dead", "gone"))
    assert month.status(id).error.startswith("1 of its children failed")


def test_a_retried_child_is_skipped_if_another_flow_has_done_its_work(app, books, work):
    @app.task(key="{n}", keep_keys=3600, keep_result=3600)
    def pay(job, n: int) -> int:
        books.append(n)
        if len(books) <= 2:
            raise ftqueue.Reject("declined")
        return 10 * n

    @app.task(keep_result=3600)
    def month(job, ns: list[int]) -> list[int]:
        return list(job.join(job.spawn("pay", [pay.child(n=n) for n in ns])))

    january = month.send(ns=[1, 2])
    work(lambda: month.status(january).state == "dead")
    february = month.send(ns=[2])
    work(lambda: month.status(february).state == "done")
    assert pay.result(key="2") == 20
    month.retry(january)
    work(lambda: month.status(january).state == "done")
    assert (month.result(january), books) == ([10, 20], [1, 2, 2, 1])


def test_a_parent_is_dead_if_the_result_of_a_skipped_child_is_gone_in_a_later_run(ftqueue_fake, books):
    app = ftqueue.App(name="shop")
    pay, _ = month_of(app, books, keep_keys=86_400)

    @app.task
    def slow(job):
        books.append(list(job.join(job.spawn("pay", [pay.child(n=1)]))))
        job.sleep(7200)

    pay.send(n=1)
    id = slow.send()
    ftqueue_fake.run(app, duration=8000, raise_errors=False)
    assert books == [1, [10]]
    assert "are lost" in app.client.get_item("default", id=id).last_error


@pytest.mark.parametrize("end", ["commit", "wait"])
def test_a_call_that_ends_a_cancelled_attempt_shows_that_it_has_stopped(end):
    with replica() as client:
        client.push("q", [ftqueue.NewItem("{}", key="k")])
        [first] = client.receive("q")
        client.change_items("q", "cancel", [first.id])
        client.push("q", [ftqueue.NewItem("{}", key="k")])
        assert not client.receive("q", wait=0)
        with pytest.raises(ftqueue.LeaseLost):
            client.commit([first], {"next": ["{}"]}) if end == "commit" else client.save(first, 1, wait=0)
        assert len(client.receive("q", wait=0)) == 1


def test_a_task_changes_no_job_of_another_task_by_its_id(app):
    remind, invoice = (app.task(lambda job: None, name=name) for name in ("remind", "invoice"))
    id = invoice.send()
    assert (remind.cancel(id), invoice.status(id).state) == (0, "ready")
    with pytest.raises(ftqueue.NotFound):
        remind.signal(id, "go")
    assert invoice.cancel(id) == 1
    with pytest.raises(ftqueue.NotFound):
        remind.retry(id)
    assert invoice.retry(id) == 1
