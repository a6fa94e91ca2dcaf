"""Somebody purged the wrong queue; the search over all queues; internal queues."""

import pytest
from browser import cells
from cluster import until
from playwright.sync_api import expect


@pytest.mark.provokes("status of 404")
def test_somebody_purged_the_wrong_queue(cluster, page, look):
    cluster.push("invoices", *["{}"] * 2100)
    cluster.push("<b>mail", "a", "b", group="customer-42")
    cluster.call("SetQueue", queue="invoices", maxAttempts=5)
    purge = {"queue": "invoices", "state": "STATE_READY"}
    while cluster.request("/ftqueue.v1.Queues/RemoveItems", purge, replica=2).get("removed"):
        pass
    cluster.kill(2)
    until("replica 2 is missed", lambda: cluster.request("/status.json")["replicas"][2]["state"] == "down")

    page.goto(cluster.url(replica=1))
    expect(page.locator("#events li", has_text="purged")).to_contain_text(["invoices: 2,100 jobs purged by 127.0.0.1"])
    expect(cells(page, "queues", "invoices").first).to_have_text("invoices purged")
    look("purged-overview")
    page.locator(".verdict").get_by_role("link", name="invoices was purged").click()
    expect(page.locator("h1")).to_have_text("invoices was purged: 2,100 jobs removed")
    expect(page.locator(".verdict")).to_have_attribute("data-level", "warning")
    way_back = ["ftqueue export invoices --backup FILE --purged > jobs.jsonl", "ftqueue import invoices jobs.jsonl"]
    expect(page.locator(".verdict code")).to_have_text(way_back)
    look("purged")

    cluster.call("DeleteQueue", queue="<b>mail")
    page.goto(cluster.url("#/queues/<b>mail", replica=1))
    expect(page.locator("h1")).to_have_text("<b>mail was deleted: 2 jobs removed")
    expect(page.locator("#past tbody tr")).to_contain_text(["customer-42"] * 2)
    look("deleted")

    # A sender creates it again at once. That must not hide the deletion.
    cluster.push("<b>mail", "c")
    expect(page.locator("#items")).to_be_visible()
    expect(page.locator("h1")).to_have_text("<b>mail was deleted: 2 jobs removed")


def test_a_deletion_does_not_outrank_fresh_deaths(alone, page):
    alone.push("abandoned", *["x"] * 2000)
    alone.push("payments", *["x"] * 125)
    for count in (100, 25):
        alone.bury("payments", count, "HTTP 503")
    # That ends the finding on failing attempts at once, as the next minute would.
    alone.call("SetQueue", queue="payments", paused=True)
    alone.call("DeleteQueue", queue="abandoned")
    page.goto(alone.url())
    expect(page.locator("h1")).to_have_text("125 jobs of payments died in the last hour")
    expect(page.locator(".also")).to_contain_text("abandoned was deleted: 2,000 jobs removed")


@pytest.mark.provokes("status of 404")
def test_one_search_covers_all_queues_and_internal_ones_are_folded_away(alone, page, look):
    alone.push("invoices", "a", key="customer-42")
    alone.call("Ack", leases=alone.receive("invoices"))
    alone.push("webhooks", "a", "b", group="customer-42")
    alone.push("ftqueue.results.invoices", "a")
    page.goto(alone.url())
    expect(page.locator("#queues .name")).to_have_count(2)
    look("folded")
    page.get_by_role("link", name="Show internal queues").click()
    expect(page.locator("#queues .name")).to_have_text(["ftqueue.results.invoices"])

    page.get_by_role("link", name="Search", exact=True).click()
    page.get_by_label("Key, group or message id").fill("customer-42")
    page.keyboard.press("Enter")
    expect(page.locator("h1")).to_have_text("customer-42 is in 2 queues")
    expect(cells(page, "hits", "webhooks")).to_contain_text(["webhooks", "group", "2"])
    look("search-everywhere")
    page.get_by_role("link", name="invoices").click()
    expect(page.locator("h1")).to_have_text("Job 1 is done")
