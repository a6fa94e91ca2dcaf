"""Three incidents, with one of three replicas down. Each takes at most three steps from the queue's view."""

import re
import uuid

import pytest
from browser import cells, press, search
from cluster import until
from playwright.sync_api import expect

DEAD = 20_000


@pytest.fixture
def degraded(cluster):
    cluster.kill(2)

    def noticed():
        status = cluster.request("/status.json")
        return status["serving"] and status["replicas"][2]["state"] == "down"

    until("the others go on without replica 2", noticed)
    return cluster


@pytest.mark.provokes("status of 404")
def test_a_customers_webhook_did_not_arrive(degraded, page, look):
    degraded.push("webhooks", "for another customer", group="customer-7")
    degraded.call("Ack", leases=degraded.receive("webhooks"))
    degraded.push("webhooks", "paid", group="customer-42", key="order-1001-paid")
    for attempt in range(1, 8):
        leases = degraded.receive("webhooks", worker=f"sender-{attempt}")
        degraded.call("Release", leases=leases, error=f"HTTP 503 from hooks.example.com after {attempt}0 ms", delay="0s")
    degraded.call("Ack", leases=degraded.receive("webhooks", worker="sender-8"))
    degraded.push("webhooks", "shipped", group="customer-42", key="order-1001-shipped")
    degraded.push("webhooks", "shipped", group="customer-42", key="order-1001-shipped")
    page.goto(degraded.url("#/queues/webhooks", replica=1))

    search(page, "customer-42")
    expect(page.locator("h1")).to_have_text("Jobs of the group customer-42")
    expect(page.locator("#live tbody tr")).to_contain_text(["order-1001-shipped"])
    expect(page.locator("#finished td:nth-child(2)")).to_have_text(["skipped: job 3 held its key", "done"])
    look("search")

    cells(page, "finished", "order-1001-paid").get_by_role("link").click()
    expect(page.locator("h1")).to_have_text("Job 2 is done")
    failures = [f"attempt {attempt}: failed" for attempt in range(1, 8)]
    expect(page.locator("#story td:nth-child(2)")).to_have_text(["pushed", *failures, "attempt 8: done"])
    time, took = re.compile(r"\d\d:\d\d:\d\d$"), re.compile(r"^[\d.]+ m?s$")
    error = "HTTP 503 from hooks.example.com after 30 ms"
    expect(cells(page, "story", "attempt 3")).to_have_text([time, "attempt 3: failed", "sender-3", took, error])
    expect(page.locator("#story .reach")).to_contain_text("reaches back to")
    look("story")


def test_retry_only_the_jobs_that_died_in_an_outage(degraded, page, look):
    degraded.push("orders", *["{}"] * (DEAD + 6))
    degraded.bury("orders", 3, "card declined for order 77")
    # One call has one error. So these are 200 errors, far more than the 50 groups that a replica names.
    for _ in range(DEAD // 100):
        degraded.bury("orders", 100, f"HTTP 503 for order {uuid.uuid4()}")
    degraded.bury("orders", 3, "card declined for order 78")
    page.goto(degraded.url("#/queues/orders"))
    expect(page.locator("#errors td:nth-child(1)")).to_have_text(["HTTP 503 for order #", "card declined for order #"])
    expect(page.locator("#errors td:nth-child(2)")).to_have_text(["20,000", "6"])
    look("outage")

    press(cells(page, "errors", "HTTP 503"), "Retry…")
    expect(page.locator("dialog h2")).to_have_text("Retry 20,000 dead jobs of orders?")
    assert degraded.counts("orders") == {"dead": DEAD + 6}
    look("outage-question")

    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 20,000 jobs.")
    assert degraded.counts("orders") == {"ready": DEAD, "dead": 6}
    expect(page.locator("#errors td:nth-child(1)")).to_have_text(["card declined for order #"])


def test_run_a_job_now_and_stop_one_that_hangs(degraded, page, look):
    degraded.push("webhooks", "export")
    hanging = degraded.receive("webhooks", worker="sender-1")
    degraded.push("webhooks", "paid", "shipped", group="customer-42")
    degraded.call("Release", leases=degraded.receive("webhooks", worker="sender-2"), error="connection refused", delay="3600s")
    page.goto(degraded.url("#/queues/webhooks"))
    verdict = page.locator(".verdict")
    expect(verdict).to_contain_text(re.compile(r"The group customer-42 of webhooks is blocked: its next job has waited \d+ s"))
    expect(cells(page, "items", "shipped").nth(1)).to_have_text("ready, waits for 2")
    look("blocked")

    verdict.get_by_role("link", name="2", exact=True).click()
    expect(page.locator("h1")).to_contain_text("Job 2 is delayed")
    look("delayed")
    press(page, "Run now")
    expect(page.locator("h1")).to_have_text("Job 2 is ready")
    assert degraded.counts("webhooks") == {"ready": 2, "leased": 1}

    page.goto(degraded.url("#/queues/webhooks"))
    page.locator(".tabs").get_by_role("link", name="leased").click()
    expect(page.locator("#items tbody tr")).to_have_count(1)
    press(cells(page, "items", "export"), "Cancel…")
    assert "cancelled" not in degraded.call("CheckLeases", leases=hanging)
    press(page, "Cancel it")
    expect(page.locator("#notice")).to_have_text("Cancelled job 1.")
    assert degraded.call("CheckLeases", leases=hanging)["cancelled"] == hanging
    assert degraded.counts("webhooks") == {"ready": 2, "dead": 1}

    page.goto(degraded.url("#/queues/webhooks?id=1"))
    expect(page.locator("h1")).to_have_text("Job 1 was cancelled")
    expect(page.locator("#story td:nth-child(2)")).to_have_text(["pushed", "attempt 1: cancelled"])
