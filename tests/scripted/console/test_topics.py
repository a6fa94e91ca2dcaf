"""Subscriptions, published items, and what max_age removes."""

import pytest
from browser import cells, press
from cluster import item, until
from playwright.sync_api import expect


@pytest.mark.provokes("status of 404")
def test_a_queue_subscribes_drops_and_loses_old_items(alone, page, look):
    alone.call("SetQueue", queue="feed", policy={"maxItems": 1, "maxAge": "7200s", "maxIdle": "10800s"})
    alone.call("Subscribe", subscription={"queue": "feed", "pattern": "<b>user"})
    page.goto(alone.url("#/queues/feed"))
    expect(page.locator("#settings")).to_contain_text("removed after2 h")
    expect(page.locator("#settings")).to_contain_text("idle for3 h")
    press(page, "Subscribe…")
    page.get_by_role("textbox", name="Topic").fill("order.*")
    page.get_by_label("Lossy").check()
    press(page, "Subscribe")
    expect(cells(page, "subscriptions", "order.*").nth(1)).to_have_text("jobs are dropped")
    expect(cells(page, "subscriptions", "<b>user").nth(1)).to_have_text("publishers are refused")

    for key, count in [("kept", "stored"), ("lost", "dropped")]:
        assert alone.call("Publish", topic="order.paid", items=[item("7", key=key)])[count] == 1
    expect(page.locator("h1")).to_contain_text("feed is at its limit")
    look("subscriptions")
    press(cells(page, "subscriptions", "<b>user"), "Unsubscribe…")
    press(page, "Unsubscribe")
    expect(page.locator("#subscriptions tbody tr")).to_have_count(1)
    assert alone.call("ListSubscriptions")["subscriptions"] == [{"queue": "feed", "pattern": "order.*", "lossy": True}]

    page.goto(alone.url("#/queues/feed?id=1"))
    expect(page.locator("#details")).to_contain_text("Topicorder.paid")
    alone.call("SetQueue", queue="feed", policy={"maxAge": "1s"})
    until("the job history has the removal", lambda: alone.request("/events.json?queue=feed&kind=expired")["events"])
    press(page, "Reload")
    expect(page.locator("h1")).to_have_text("Job 1 was removed because of its age")
    expect(page.locator("main")).not_to_contain_text("dead")
    page.goto(alone.url("#/queues/feed?find=lost"))
    expect(cells(page, "finished", "dropped").first).to_have_text("–")
