"""Links, the keyboard, themes, polls that do not disturb, and the way from a dead job to its retry."""

import pytest
from browser import cells, press, two_polls
from cluster import item
from playwright.sync_api import expect


def test_a_poll_takes_away_neither_focus_nor_selection_nor_typed_text(alone, page):
    for queue, count in [("a", 30), ("b", 20), ("c", 10)]:
        alone.push(queue, *["x"] * count)
    page.goto(alone.url("#/?sort=ready"))
    names = page.locator("#queues .name")
    expect(names).to_have_text(["a", "b", "c"])
    page.locator("#queues tbody tr").nth(2).locator("td").nth(1).select_text()
    names.nth(2).focus()
    alone.push("c", *["x"] * 50)
    expect(names).to_have_text(["c", "a", "b"])
    expect(names.first).to_be_focused()
    assert page.evaluate("getSelection().toString()").strip() == "10"
    expect(page.locator("td.outdated").first).to_have_text("10")

    alone.call("DeleteQueue", queue="c")
    expect(page.locator("tr.outdated .name")).to_be_focused()

    page.goto(alone.url("#/queues/b"))
    field = page.get_by_label("Id, key or group")
    field.press_sequentially("invce")
    page.keyboard.press("ArrowLeft")
    page.keyboard.press("ArrowLeft")
    # A section appears above the field.
    alone.bury("b", 1, "no")
    expect(page.locator("#errors")).to_be_visible()
    page.keyboard.type("oi")
    expect(field).to_have_value("invoice")


def test_only_a_visible_page_polls_and_polls_write_nothing(alone, page):
    alone.push("mail", "x")
    page.clock.install()
    page.goto(alone.url("#/queues/mail"))
    expect(page.locator("#items tbody tr")).to_have_count(1)
    expect(page.locator("#settings dl")).to_be_visible()
    before = int(alone.call("ListQueues")["sequence"])
    two_polls(page)
    assert int(alone.call("ListQueues")["sequence"]) == before + 1

    # A browser without a screen never hides a tab.
    hide = """hidden => {
        Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
    }"""
    page.evaluate(hide, True)
    page.evaluate("""() => {
        const original = fetch;
        window.polls = 0;
        window.fetch = (url, options) => (window.polls += url.startsWith("status.json"), original(url, options));
    }""")
    page.clock.run_for(5000)
    alone.push("mail", "x")
    page.clock.run_for(5000)
    assert page.evaluate("polls") == 0
    page.evaluate(hide, False)
    assert page.evaluate("polls") == 1
    expect(page.locator("#figures")).to_contain_text("ready2")


@pytest.mark.provokes("status of 404")
def test_the_keyboard_finds_a_queue_among_many_and_links_lead_back(alone, page):
    for number in range(60):
        alone.call("SetQueue", queue=f"tenant-{number}")
    page.goto(alone.url())
    expect(page.locator("#queues tbody tr")).to_have_count(50)
    expect(page.locator("#queues h2")).to_contain_text("60 in all, with 0 jobs")
    page.keyboard.press("/")
    page.keyboard.type("tenant-59")
    expect(page.locator("#queues .name")).to_have_text(["tenant-59"])
    for _ in range(20):
        if page.evaluate("document.activeElement.textContent") != "tenant-59":
            page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.locator("h1")).to_have_text("tenant-59 is empty")
    page.go_back()
    expect(page.get_by_label("Name begins with")).to_have_value("tenant-59")

    for fragment, headline in [("#/queues/nothing", "There is no queue nothing"), ("#/queues/%zz", "There is no such page")]:
        page.goto(alone.url(fragment))
        expect(page.locator("h1")).to_have_text(headline)


def test_a_finding_on_a_quota_leads_to_the_usage(alone, page, look):
    for queue in ("billing.a", "billing.b", "shop.a"):
        alone.call("SetQueue", queue=queue)
    alone.push("shop.a", *["x"] * 1000)
    alone.request("/ftqueue.v1.FTQueueAdmin/SetQuota", {"resource": "queues", "holder": "billing", "limit": "2"})
    page.goto(alone.url())
    page.get_by_role("link", name="who holds what").click()
    expect(page.get_by_role("link", name="Usage", exact=True)).to_have_attribute("aria-current", "page")
    expect(page.locator("h1")).to_have_text("Prefix billing uses 100% of its quota of queues")
    expect(page.locator("#prefixes td:first-child")).to_have_text(["shop", "billing", "all", "limit"])
    expect(page.locator("#prefixes td.warning")).to_have_text(["2 of 2 (100 %)"])
    expect(cells(page, "prefixes", "shop").nth(3)).to_have_text("1,000")
    expect(page.locator("#callers td:first-child").first).to_have_text("127.0.0.1")
    look("usage")
    page.locator("#prefixes .name", has_text="billing").click()
    expect(page.locator("#queues .name")).to_have_text(["billing.a", "billing.b"])


def test_the_theme_follows_the_system_until_the_user_chooses(alone, page):
    light, dark = "rgb(252, 252, 250)", "rgb(22, 24, 23)"
    page.goto(alone.url())
    expect(page.locator("body")).to_have_css("background-color", light)
    page.emulate_media(color_scheme="dark")
    expect(page.locator("body")).to_have_css("background-color", dark)
    press(page, "Light or dark")
    page.reload()
    expect(page.locator("body")).to_have_css("background-color", light)


def charge_and_fail(cluster, count):
    """So many orders save a step and fail. Gives the leases of their failure handlers."""
    cluster.push("orders", *["x"] * count, headers={"task": "order"})
    leases = cluster.receive("orders", count)
    for lease in leases:
        cluster.call("Save", lease=lease, version=1, checkpoint="Y2hhcmdlZA==", finishedStep=True)
    cluster.call("Release", leases=leases, error="no stock", dead=True)
    return cluster.receive("orders", count)


@pytest.mark.provokes("status of 404")
@pytest.mark.parametrize("dead_queue", ["", "failed"])
def test_a_retry_after_a_refund_asks_whether_to_resume_or_start_again(alone, page, look, dead_queue):
    alone.call("SetQueue", queue="failed")
    alone.call("SetQueue", queue="orders", onFailure={"order": True}, policy={"deadQueue": dead_queue})
    alone.call("Ack", leases=charge_and_fail(alone, 3))

    def checkpoints():
        jobs = alone.call("Receive", queues=["orders"], maxItems=10).get("items", [])
        return [job.get("saved", {}).get("checkpoint") for job in jobs]

    page.goto(alone.url(f"#/queues/{dead_queue or 'orders'}?id=1"))
    expect(page.locator("#handler")).to_have_text("Its failure handler has succeeded.")
    press(page, "Retry")
    expect(page.locator("dialog h2")).to_have_text("Resume 1 job, or start again?")
    assert checkpoints() == []
    page.get_by_label("Resume:").check()
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_have_text("Retried job 1.")
    assert checkpoints() == ["Y2hhcmdlZA=="]

    alone.push("orders", "has saved nothing")
    alone.bury("orders", 1, "no route")
    page.goto(alone.url("#/queues/orders"))
    press(page, "Retry failed…")
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_contain_text("Retried 1 of 3 jobs. 2 jobs stay dead")
    expect(page.locator("dialog h2")).to_have_text("Resume 2 jobs, or start again?")
    look("choice")
    page.get_by_label("Start again:").check()
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 2 jobs.")
    assert checkpoints() == [None] * 3


def test_a_retry_of_failed_parents_runs_their_failed_children_first(alone, page):
    alone.push("orders", "x")
    [lease] = alone.receive("orders")
    alone.call("Save", lease=lease, version=1, children=[{"queue": "parts", "items": [item("x")]}], wait=0)
    alone.bury("parts", 1, "HTTP 503")
    alone.bury("orders", 1, "1 of its children failed")
    page.goto(alone.url("#/queues/orders"))
    press(page, "Retry failed…")
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 1 job.")
    assert (alone.counts("orders"), alone.counts("parts")) == ({"delayed": 1}, {"ready": 1})


def test_a_blocked_job_leads_to_the_job_and_the_handler_that_it_waits_for(alone, page, look):
    alone.call("SetQueue", queue="orders", onFailure={"order": True})
    order = {"key": "7", "headers": {"task": "order"}}
    alone.push("orders", "first", **order)
    alone.bury("orders", 1, "no stock")
    handler = alone.receive("orders")
    alone.push("orders", "second", **order)
    assert alone.receive("orders") == []

    page.goto(alone.url("#/queues/orders?id=3"))
    expect(page.locator("h1")).to_have_text("Job 3 waits for job 1, which has its key")
    expect(page.get_by_role("button", name="Run now")).to_have_count(0)
    look("blocked")
    page.locator(".verdict").get_by_role("link", name="1", exact=True).click()
    expect(page.locator("#handler")).to_contain_text("has not ended yet, and a retry waits for it. It waits for job 2.")

    alone.call("Ack", leases=handler)
    alone.call("Ack", leases=alone.receive("orders"))
    press(page, "Reload")
    expect(page.locator("h1")).to_have_text("Job 1 is dead and outdated")
