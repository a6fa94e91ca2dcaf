"""The dialog of a queue's limits, and overrides."""

from browser import cells, press
from playwright.sync_api import expect


def change(page, override=True, **texts):
    press(page, "Change limits…")
    for label, text in texts.items():
        page.locator("dialog").get_by_label(label, exact=True).fill(text)
    page.get_by_label("Store the changes as overrides").set_checked(override)
    press(page, "Save")


def test_an_override_outlasts_a_starting_worker_and_one_click_clears_it(alone, page, look):
    alone.call("SetQueue", queue="mail", policy={"maxLeased": 20})
    page.goto(alone.url("#/queues/mail"))
    press(page, "Change limits…")
    expect(page.get_by_label("Store the changes as overrides")).to_be_checked()
    look("limits-dialog")
    press(page, "Cancel")
    change(page, **{"Concurrency limit": "2", "Lease": "5m"})
    rows = page.locator("#overrides td")
    expect(rows).to_have_text(["Lease", "5 min", "1 min", "Clear", "Concurrency limit", "2", "20", "Clear"])
    expect(page.locator("#settings")).to_contain_text("Concurrency limit2 override")

    # The open view follows.
    alone.call("SetQueue", queue="mail", policy={"maxLeased": 30})
    expect(cells(page, "overrides", "Concurrency")).to_have_text(["Concurrency limit", "2", "30", "Clear"])
    change(page, override=False, **{"Concurrency limit": "40"})
    expect(page.locator("#notice")).to_contain_text("An override still holds for: Concurrency limit.")
    look("overrides")
    press(cells(page, "overrides", "Lease"), "Clear")
    expect(rows).to_have_text(["Concurrency limit", "2", "40", "Clear"])

    page.goto(alone.url())
    expect(cells(page, "queues", "mail").first).to_have_text("mail override")
    expect(rows).to_have_text(["mail", "Concurrency limit", "2", "40", "Clear"])
    look("overrides-overview")
    press(page, "Clear")
    expect(page.locator("#overrides")).to_have_count(0)
    queue = alone.call("GetQueue", queue="mail")["queue"]
    assert (queue["policy"]["maxLeased"], queue["leaseDuration"], queue.get("overrides")) == (40, "60s", None)


def test_the_advice_for_a_limit_names_its_override(alone, page):
    alone.call("SetQueue", queue="mail", policy={"maxLeased": 1})
    alone.call("SetQueue", queue="mail", policy={"maxLeased": 1}, asOverride=True)
    alone.push("mail", "a", "b")
    alone.receive("mail")
    for view in ("", "#/queues/mail"):
        page.goto(alone.url(view))
        expect(page.locator(".crumbs")).to_have_count(1 if view else 0)
        expect(page.locator(".verdict")).to_contain_text("at once, clear or raise the override of --max-leased.")
    press(page, "Clear")
    expect(page.locator(".verdict")).to_contain_text("at once, raise --max-leased.")


def test_resume_ends_a_pause_that_is_an_override(alone, page):
    alone.push("mail", "x")
    alone.call("SetQueue", queue="mail", paused=True, asOverride=True)
    page.goto(alone.url("#/queues/mail"))
    expect(page.locator("#overrides td")).to_have_text(["Paused", "yes", "no", "Clear"])
    press(page, "Resume")
    expect(page.locator("#notice")).to_have_text("Resumed mail.")
    assert len(alone.receive("mail")) == 1


def test_a_burst_is_edited_and_the_attempts_of_tasks_are_shown(alone, page):
    alone.call("SetQueue", queue="mail", policy={"rate": {"count": 500, "period": "86400s"}}, taskAttempts={"shop.sync": 25})
    page.goto(alone.url("#/queues/mail"))
    settings = page.locator("#settings")
    expect(settings).to_contain_text("Max attempts20, the defaultMax attempts of tasksshop.sync: 25Max jobs")
    change(page, override=False, Burst="many")
    expect(page.locator("dialog .error")).to_have_text("Rate limit: write a whole number, not many")
    press(page, "Cancel")
    change(page, override=False, Burst="50")
    expect(settings).to_contain_text("Rate limit500 a day, in bursts of up to 50")
    # What was not changed is not sent, so the default stays one.
    assert alone.call("GetQueue", queue="mail")["queue"]["defaultAttempts"]
    change(page, override=False, **{"Max attempts": "10", "Rate limit": ""})
    expect(settings).to_contain_text("shop.sync: 25, capped at 10")
    expect(settings).to_contain_text("Rate limitno limit")
