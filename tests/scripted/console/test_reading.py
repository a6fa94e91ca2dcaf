"""The worst comes first, and can be read whole."""

import pytest
from cluster import item, until
from playwright.sync_api import expect

LAPTOP = {"width": 1360, "height": 800}
ERROR = (
    "ConnectionError: HTTPSConnectionPool(host='api.payments.example.com', port=443): Max retries exceeded with url: /v1/charges"
)
QUEUE, TASK = "shop-eu-west.payments", "shop.payments.tasks.charge_saved_card"


def test_the_task_that_fails_most_has_the_headline(alone, page):
    for task, done, failed in [("a.mild", 267, 33), ("b.rare", 0, 3), ("c.grave", 35, 65)]:
        alone.push("default", *["{}"] * (done + failed), headers={"task": task})
        leases = [lease for _ in range(3) for lease in alone.receive("default", 100)]
        # They end evenly, so that no task has changed.
        for part in (leases[start::3] for start in range(3)):
            fails = failed // 3 + (len(part) * 3 > len(leases))
            alone.call("Release", leases=part[:fails], error="no", dead=True)
            if part[fails:]:
                alone.call("Ack", leases=part[fails:])
    page.goto(alone.url("#/tasks"))
    expect(page.locator(".verdict a")).to_have_text(["c.grave", "b.rare", "a.mild"])
    expect(page.locator("#tasks .name")).to_have_text(["c.grave", "b.rare", "a.mild"])


def test_the_queue_in_which_most_jobs_suffer_has_the_headline(alone, page):
    for queue, count in [("a-few", 5), ("mail", 2000), ("test", 1), ("invoices", 300)]:
        alone.push(queue, *["{}"] * count)
    for queue in ("invoices", "test"):
        alone.call("DeleteQueue", queue=queue)
    page.goto(alone.url())
    expect(page.locator("h1")).to_have_text("No worker takes from mail: 2,000 jobs wait")
    expect(page.locator(".also li")).to_contain_text(["invoices was deleted", "a-few: 5 jobs wait", "test was deleted"])


@pytest.mark.provokes("status of 404")
def test_on_a_laptop_no_error_is_cut_no_name_is_broken_and_no_table_is_clipped(alone, page):
    body = '{"order": 1001, "items": [' + '{"sku": "A-1"}, ' * 20 + "]}"
    jobs = [item(body, headers={"task": TASK}, key=f"charge-order-2027-00100{n}", group=f"customer-00000{n}") for n in range(3)]
    alone.call("Push", queue=QUEUE, items=jobs)
    alone.call("Release", leases=alone.receive(QUEUE, 2, "payments-7d9f8c6b5-x2k4q:4711"), error=ERROR, delay="3600s")
    alone.push("other", "{}", headers={"task": "other"})
    until("the figures have the error", lambda: any(it["figures"]["error"] for it in alone.request("/tasks.json")["tasks"]))
    page.set_viewport_size(LAPTOP)
    is_cut = "element => element.scrollWidth > element.clientWidth"
    lines = "element => new Set([...element.getClientRects()].map((box) => box.top)).size"
    for view, section, names in [(f"#/queues/{QUEUE}", "items", [TASK]), ("#/tasks", "tasks", [TASK, QUEUE])]:
        page.goto(alone.url(view))
        error = page.locator(f"#{section} .cause").first
        expect(error).to_contain_text(ERROR)
        assert not error.evaluate(is_cut)
        assert not page.locator(f"#{section} .scrolls").evaluate(is_cut)
        for name in names:
            assert page.locator(f"#{section}").get_by_role("link", name=name).first.evaluate(lines) == 1, name
