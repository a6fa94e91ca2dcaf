"""A flow can catch a step's error, but only a final one lets further calls run."""

import re

import pytest
from bench import PATIENCE, QUEUE
from flow import parents
from play import Play, step, wait

pytestmark = parents
FOLLOW = {"follow": True}


def charge(fail, *fallback, **options):
    return step("card", fail=fail, **{"else": fallback}, **options)


@pytest.mark.parametrize(("fail", "tries"), [("reject", 1), ("error", 2)])
def test_a_fallback_runs_after_a_final_error_and_later_runs_get_that_error_again(bench, fail, tries):
    bench.set(max_attempts=2)
    flow = Play(bench, [charge(fail, {"sleep": 0.01}, step("invoice")), wait("paid"), step("ship")])
    bench.until("the fallback has run", lambda: "invoice" in flow.steps() or flow.job().state == "dead")
    flow.waits("paid")
    # The card would be accepted now.
    bench.open()
    flow.signal("paid")
    assert flow.outcomes() == ["caught", "invoice", True, "ship"]
    assert flow.steps() == ["card"] * tries + ["invoice", "ship"]


def test_a_brief_outage_runs_no_fallback(bench):
    bench.set(retry_delay=3600, max_retry_delay=3600)
    flow = Play(bench, [charge("error", step("refund")), step("ship")])
    job = bench.until_released(flow.id)
    assert (job.state, job.attempts, "declined" in job.last_error) == ("delayed", 1, True)
    bench.open()
    bench.client.change_items(QUEUE, "retry_now", [flow.id])
    assert flow.outcomes() == ["card", "ship"]
    assert flow.steps() == ["card", "card", "ship"]


@pytest.mark.parametrize("is_brief", [True, False])
def test_a_follow_up_in_a_fallback_is_sent_once_if_the_error_becomes_final_and_else_never(bench, is_brief):
    bench.set(max_attempts=2, retry_delay=3600, max_retry_delay=3600)
    flow = Play(bench, [charge("error", FOLLOW), step("ship")])
    assert bench.until_released(flow.id).attempts == 1
    if is_brief:
        bench.open()
    bench.client.change_items(QUEUE, "retry_now", [flow.id])
    assert flow.outcomes() == ["card" if is_brief else "caught", "ship"]
    assert len(bench.client.receive("other", max_items=100, wait=0)) == (0 if is_brief else 1)
    assert "follow-up" not in bench.log()


def test_a_fallback_that_fails_its_job_sends_by_send_and_is_told_so_for_a_follow_up(bench):
    bench.set(max_attempts=2)
    flow = Play(bench, [charge("error", {"send": "apology"}, FOLLOW, **{"raise": True})])
    bench.until("it is dead", lambda: flow.job().state == "dead")
    assert len(bench.client.receive("other", max_items=100, wait=0)) == 1
    bench.until("the log gives the cure", lambda: re.search(r"follow-up.*\b(job\.|Job\.|Flow::)[sS]end\b", bench.log()))


def test_a_flow_that_has_refunded_dies_of_its_error_and_no_plain_retry_ships(bench):
    flow = Play(bench, [step("reserve"), charge("reject", step("refund"), **{"raise": True}), step("ship")])
    assert "declined" in flow.until("dead")
    bench.open()
    assert bench.client.retry_items(QUEUE) == 0
    assert flow.steps() == ["reserve", "card", "refund"]

    assert bench.client.change_items(QUEUE, "retry", [flow.id], from_start=True) == 1
    assert flow.outcomes() == ["reserve", "card", "ship"]
    assert flow.steps()[3:] == ["reserve", "card", "ship"]


def test_a_shutdown_between_steps_is_no_error_for_their_fallbacks(bench, proxy):
    names = [f"part-{n}" for n in range(100)]
    # So the flow cannot finish before the worker has the signal.
    proxy.delays["Save"] = 0.5
    calls = [step(name, **{"else": [step(f"undo-{name}")], "raise": True}) for name in names]
    flow = Play(bench, calls, ftqueue_endpoints=proxy.endpoint)
    bench.until("a step has run", flow.steps)
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    job = flow.job()
    assert (job.state, job.attempts, job.last_error) == ("ready", 0, "")

    bench.start()
    assert flow.outcomes() == flow.steps() == names
