"""Links, the keyboard, themes, and polls that do not disturb."""

import pytest
from browser import cells, press, two_polls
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
