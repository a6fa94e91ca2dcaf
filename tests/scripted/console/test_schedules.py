"""The view of all schedules."""

import re

from browser import cells, press
from cluster import item, until
from playwright.sync_api import expect

RARE = "30 2 29 2 *"


def test_all_schedules_have_their_runs_and_skips(alone, page, look):
    alone.call("SetSchedule", schedule={"queue": "mail", "name": "<b>digest", "cron": RARE, "timeZone": "Europe/Berlin"})
    alone.call("SetSchedule", schedule={"queue": "mailer", "name": "clean", "cron": RARE})
    alone.call("SetSchedule", schedule={"queue": "stock", "name": "sync", "cron": "@every 1s", "item": item("{}", key="sync")})
    until("a run is skipped", lambda: alone.call("ListSchedules", queue="stock")["schedules"][0].get("skipped"))
    page.goto(alone.url())
    page.get_by_role("link", name="Schedules").click()
    expect(page.locator("h1")).to_have_text("sync has skipped its last run")
    expect(page.locator("#schedules .name")).to_have_text(["<b>digest", "clean", "sync"])
    ran = [
        "syncin stock",
        "@every 1s",
        "{}",
        re.compile(r"^\d+last \d+ s ago$"),
        re.compile(r"^\d+ s ago"),
        re.compile(r"\d\d:\d\d"),
    ]
    expect(cells(page, "schedules", "sync")).to_have_text(ran)
    expect(cells(page, "schedules", "digest")).to_contain_text(
        [f"{RARE} Europe/Berlin", "–", "–", re.compile(r"^in \d.*01:30:00 UTC")]
    )
    look("schedules")
    page.get_by_role("link", name="an earlier job").click()
    expect(page.locator("h1")).to_have_text("Job 1 is ready")


def test_the_search_for_schedules_is_bounded(alone, page):
    for prefix in ("plain", "tenant"):
        for first in range(0, 240, 8):
            alone.call("Commit", pushes=[{"queue": f"{prefix}.{n:03}", "items": [item("x")]} for n in range(first, first + 8)])
    for queue in ("tenant.000", "tenant.215"):
        alone.call("SetSchedule", schedule={"queue": queue, "name": queue, "cron": RARE})
    asked = []
    page.on("request", lambda request: request.url.endswith("/ListSchedules") and asked.append(request.post_data_json["queue"]))
    page.goto(alone.url("#/schedules"))
    expect(page.locator("h1")).to_have_text("At least 1 schedule")
    assert len(asked) <= 200
    press(page, "Search further")
    expect(page.locator("h1")).to_have_text("2 schedules")
    # It asks no queue of a prefix that has none, and stops when it has them all.
    assert sorted(asked) == [f"tenant.{n:03}" for n in range(220)]

    page.get_by_label("Queue begins with").fill("tenant.21")
    page.keyboard.press("Enter")
    expect(page.locator("#schedules .name")).to_have_text(["tenant.215"])
