"""Waits, sleeps and sends of a flow."""

import json
import time
from datetime import UTC, datetime

import pytest
from bench import DAY, QUEUE, SAMPLES
from flow import LABEL, parents
from play import Play, deploy, step, wait

pytestmark = parents


@pytest.mark.parametrize("after", [[step("refund")], []], ids=["goes-on", "returns"])
def test_a_flow_that_catches_everything_still_waits(bench, after):
    bench.set(max_attempts=1)
    flow = Play(bench, [wait("paid", timeout=3 * DAY, swallow=after)]).waits("paid")
    assert flow.job().last_error == ""
    flow.signal("paid", 990)
    assert (flow.outcomes(), flow.steps()) == ([990], [])
    assert "failed" not in bench.log()
    # Go returns an error, and Python raises a BaseException. Elsewhere, no code after the wait has run.
    if bench.sample in (SAMPLES["typescript"], SAMPLES["rust"]):
        assert "swallowed" not in flow.noted()


def test_the_first_of_several_signals_ends_a_wait_and_the_others_stay(bench):
    either = wait("paid", "cancelled", timeout=DAY)
    flow = Play(bench, [either, wait("go"), either, wait("paid")]).waits("paid")
    assert not flow.signal("unrelated")
    assert flow.signal("cancelled", 1)
    flow.waits("go")
    # The order of arrival counts, and not that of the names.
    for name, value in ("cancelled", 2), ("paid", 3), ("go", 4):
        flow.signal(name, value)
    assert flow.outcomes() == [["cancelled", 1], 4, ["cancelled", 2], 3]


def test_a_wait_for_several_signals_keeps_its_timeout_although_one_comes_later(bench):
    flow = Play(bench, [wait("paid", "cancelled", timeout=0.2), step("remind"), wait("cancelled")])
    bench.until("it has timed out", flow.steps)
    flow.waits("cancelled").signal("cancelled", 1)
    assert flow.outcomes() == ["timeout", "remind", 1]


def test_a_sleep_until_a_time_ends_then_or_at_once_if_that_is_past(bench):
    now = int(time.time())
    start = [{"until": now - DAY}, step("past"), wait("go")]
    flow = Play(bench, start).waits("go")

    soon, late = int(time.time()) + 2, now + 30 * DAY
    deploy(bench, [*start, {"until": soon}, step("soon"), {"until": late}])
    flow.signal("go")
    bench.until("it has woken", lambda: "soon" in flow.steps())
    # The cluster's clock counts in ticks.
    assert time.time() > soon - 0.2
    end = flow.waits("").job().saved.wait_for.end_time
    assert abs((end - datetime.fromtimestamp(late, UTC)).total_seconds()) < 2
    assert flow.steps() == ["past", "soon"]


def test_a_send_happens_once_before_the_wait_and_its_death_does_not_fail_the_flow(bench):
    flow = Play(bench, [{"send": "confirmation"}, wait("paid"), step("ship"), wait("delivered")]).waits("paid")
    [mail] = bench.client.receive("other", max_items=100)
    assert (mail.task, json.loads(mail.body), mail.child, LABEL in mail.headers) == ("square", {"n": 3}, False, False)
    bench.client.release([mail], dead=True)
    flow.signal("paid")
    flow.waits("delivered").signal("delivered")
    assert flow.outcomes() == [True, "ship", True]
    assert [(job.id, job.state) for job in bench.client.list_items("other")] == [(mail.id, "dead")]


def test_a_sent_job_outlasts_a_cancelled_flow(bench):
    flow = Play(bench, [{"send": "confirmation"}, wait("paid")]).waits("paid")
    bench.client.change_items(QUEUE, "cancel", [flow.id])
    flow.until("dead")
    assert [job.state for job in bench.client.list_items("other")] == ["ready"]
