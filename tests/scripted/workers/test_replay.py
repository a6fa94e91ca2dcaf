"""A waiting flow survives an edit of its code."""

import ftqueue
import pytest
from bench import QUEUE
from flow import OTHER_CODE, Flow, parents
from play import Play, deploy, step, wait

pytestmark = parents

DUNNING = [step("mail"), wait("week-1"), step("letter"), wait("week-2"), step("close")]
WITH_SMS = [DUNNING[0], {"added": "sms", "then": [step("sms")]}, *DUNNING[1:]]
JOIN = {"join": True}


def test_jobs_from_before_and_after_an_added_step_finish_through_a_deploy_and_its_rollback(bench):
    bench.set(max_attempts=1)
    old = Play(bench, DUNNING).waits("week-1")
    new, rolled_back = Play(bench, WITH_SMS).waits("week-1"), Play(bench).waits("week-1")
    for flow in old, new:
        flow.signal("week-1", 1)
        flow.waits("week-2").signal("week-2", 2)
    assert old.outcomes() == ["mail", 1, "letter", 2, "close"]
    assert new.outcomes() == ["mail", "sms", 1, "letter", 2, "close"]
    assert old.steps() == ["mail", "letter", "close"]

    deploy(bench, DUNNING)
    rolled_back.signal("week-1", 1)
    rolled_back.waits("week-2").signal("week-2", 2)
    assert rolled_back.outcomes() == ["mail", 1, "letter", 2, "close"]
    assert new.steps() == rolled_back.steps() == ["mail", "sms", "letter", "close"]


def test_a_step_in_front_of_saved_calls_does_not_run_and_the_error_gives_the_cure(bench):
    bench.set(max_attempts=1)
    flow = Play(bench, DUNNING).waits("week-1")
    deploy(bench, [DUNNING[0], step("sms"), *DUNNING[1:]])
    flow.signal("week-1")
    error = flow.until("stalled")
    assert "added" in error.lower() and "sms" in error
    assert flow.steps() == ["mail"]

    deploy(bench, WITH_SMS)
    flow.goes_on().waits("week-2")
    assert flow.steps() == ["mail", "letter"]


@pytest.mark.parametrize(
    ("edited", "named"),
    [([step("check"), step("bill"), wait("paid")], "bill"), ([step("charge"), wait("paid"), step("check")], "check")],
    ids=["renamed", "moved"],
)
def test_a_saved_step_does_not_run_again_under_another_name_or_in_another_place(bench, edited, named):
    first = [step("check"), step("charge"), wait("paid")]
    flow = Play(bench, first).waits("paid")
    deploy(bench, edited)
    flow.signal("paid")
    assert named in flow.until("stalled")
    deploy(bench, first)
    assert flow.goes_on().outcomes() == ["check", "charge", True]
    assert flow.steps() == ["check", "charge"]


def test_a_spawn_whose_list_has_changed_waits_for_other_code(bench):
    def code(count):
        return [{"spawn": "rows", "count": count}, JOIN, wait("go")]

    flow = Play(bench, code(3)).waits("go")
    deploy(bench, code(2))
    flow.signal("go")
    assert "rows" in flow.until("stalled")
    deploy(bench, code(3))
    assert flow.goes_on().outcomes() == [5, True]


def test_removed_calls_are_passed_over_and_a_join_gets_the_results_of_its_own_spawns(bench):
    removed = [step("a"), {"sleep": 0.3}, {"send": "mail"}, {"spawn": "old", "count": 3}, JOIN]
    kept = [{"spawn": "kept", "count": 4}, JOIN, step("b"), wait("go")]
    flow = Play(bench, removed + kept).waits("go")
    deploy(bench, [*kept, {"spawn": "new", "count": 5}, JOIN])
    flow.signal("go")
    assert flow.outcomes() == [14, "b", True, 30]
    assert flow.steps() == ["a", "b"]
    assert len(set(bench.begun())) == 1 + 3 + 4 + 5


def test_added_keeps_its_answer_for_each_round_of_a_loop(bench):
    def rounds(*before):
        return [call for n in range(3) for call in (*before, wait(f"round-{n}"))]

    flow = Play(bench, rounds()).waits("round-0")
    deploy(bench, rounds({"added": "pause", "then": [{"steps": 0}]}))
    for n in range(3):
        flow.waits(f"round-{n}").signal(f"round-{n}", "signal")
    assert flow.outcomes() == ["signal", 0, "signal", 0, "signal"]


def test_a_job_that_is_past_an_added_call_takes_the_old_branch(bench):
    old = Play(bench, [step("cheque"), wait("paid")]).waits("paid")
    new = Play(bench, [{"added": "cards", "then": [step("card")], "else": [step("cheque")]}, wait("paid")])
    for flow, payment in (old, "cheque"), (new, "card"):
        flow.waits("paid").signal("paid")
        assert (flow.outcomes(), flow.steps()) == ([payment, True], [payment])


@pytest.mark.parametrize("last", [wait("paid"), wait("paid", "cancelled")], ids=["wait", "any"])
def test_a_function_does_not_return_before_a_wait_that_a_signal_has_ended(bench, last):
    bench.set(max_attempts=1)
    flow = Play(bench, [wait("paid"), step("deposit"), last, step("book")]).waits("paid")
    flow.signal("paid", 10)
    bench.until("the deposit is booked", flow.steps)
    flow.waits("paid")
    deploy(bench, [wait("paid")])
    flow.signal("paid", 90)
    assert "has got a signal" in flow.until("stalled")
    deploy(bench, [wait("paid"), {"added": "without paid", "else": [last]}, step("book")])
    assert flow.goes_on().outcomes() in ([10, 90, "book"], [10, ["paid", 90], "book"])


@pytest.mark.parametrize("is_paid", [True, False])
def test_a_function_returns_before_saved_calls_unless_one_has_read_a_signal(bench, is_paid):
    flow = Play(bench, [step("mail"), wait("paid", timeout=3600 if is_paid else 0), step("book"), {"sleep": 3600}])
    if is_paid:
        flow.waits("paid").signal("paid", None)
    bench.until("it has booked", lambda: "book" in flow.steps())
    flow.waits("")
    deploy(bench, [step("mail")])
    bench.client.change_items(QUEUE, "retry_now", [flow.id])
    bench.until("it has woken", lambda: (rest := flow.rest()) and rest.state != "waiting")
    assert "paid" in flow.until("stalled") if is_paid else flow.outcomes() == ["mail"]


def test_the_error_of_a_call_in_front_of_a_removed_one_gives_both_cures(bench):
    flow = Play(bench, [step("mail"), wait("paid")]).waits("paid")
    deploy(bench, [step("charge")])
    flow.signal("paid")
    error = flow.until("stalled").lower()
    assert 'job.added("charge")' in error and 'job.added("without mail")' in error
    deploy(bench, [{"added": "without mail", "else": [step("mail"), wait("paid")]}, step("charge")])
    assert flow.goes_on().outcomes() == ["mail", True, "charge"]


def test_the_error_of_a_call_in_front_of_a_saved_guard_asks_for_that_guard(bench):
    flow = Play(bench, [{"added": "sms", "then": [wait("read")]}, step("charge")]).waits("read")
    deploy(bench, [step("charge")])
    flow.signal("read")
    error = flow.until("stalled").lower()
    assert "sms" in error and "guard" in error and 'added("charge")' not in error


@pytest.mark.parametrize(
    ("calls", "outcomes"),
    [([step("new")], ["new"]), ([{"send": "new"}], []), ([{"spawn": "new", "count": 3}, JOIN], [5])],
    ids=["step", "send", "spawn"],
)
def test_added_is_true_if_code_without_the_guard_has_made_its_call(bench, calls, outcomes):
    flow = Play(bench, [*calls, wait("go")]).waits("go")
    # The name of a wait does not count.
    guards = [{"added": "new", "then": calls, "else": [step("old")]}, {"added": "go", "then": [step("never")]}]
    deploy(bench, [*guards, wait("go")])
    flow.signal("go")
    assert flow.outcomes() == [*outcomes, True]


def test_the_children_of_a_flow_that_starts_again_give_the_kept_results_of_their_keys(bench):
    app, paid = ftqueue.App(), []
    app.queue("other", keep_keys=3600)
    app.task(lambda job, n: paid.append(n) or n * n, name="square", queue="other", keep_result=3600)
    bench.cluster.run(app)
    flow = Play(bench, [{"spawn": "month", "count": 4, "queue": "other", "keyed": True}, JOIN, wait("close")])
    bench.until("its children are sent", lambda: bench.client.get_queue("other").ready == 4)
    bench.cluster.run(app)
    flow.waits("close")
    assert bench.client.cancel_flow(QUEUE, flow.id) == 1
    assert bench.client.retry_flow(QUEUE, flow.id, from_start=True) == 1
    flow.waits("close").signal("close")
    assert (flow.outcomes(), sorted(paid)) == ([0 + 1 + 4 + 9, True], [0, 1, 2, 3])


def test_an_unknown_field_that_is_empty_is_ignored(bench):
    empty = {"gift": False, "note": "", "discount": 0, "coupon": None, "tags": [], "extras": {}}
    assert Flow(bench, "square", {"n": 3} | empty).value() == 9


def test_an_unknown_field_with_a_value_waits_for_other_code(bench):
    job = bench.until_released(Flow(bench, "square", {"n": 3, "gift": True}).id)
    assert job.last_error.startswith(OTHER_CODE) and "gift" in job.last_error
    assert job.state != "dead" and not bench.done()
