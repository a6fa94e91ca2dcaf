"""Which task is slow or failing since the deploy?"""

import re
import time

import pytest
from browser import cells
from cluster import item, until
from playwright.sync_api import expect

AREAS = ["accounts", "billing", "catalog", "mail", "orders", "reports", "search", "shipping"]
TASKS = [f"shop.{area}.{verb}" for area in AREAS for verb in ["clean_up", "export", "notify", "render_pdf", "sync"]]
FAILING, SLOW = "shop.billing.sync", "shop.reports.render_pdf"
ERROR = "KeyError: 'vat_rate' (at shop/billing.py:88, in sync)"


def begin(cluster, tasks):
    """Sends a job for each name, and gives their leases."""
    cluster.call("Push", queue="default", items=[item("{}", headers={"task": task}) for task in tasks])
    return cluster.receive("default", len(tasks), "web-1")


def test_which_task_is_slow_or_failing_since_the_deploy(cluster, page, look):
    cluster.kill(2)
    until("replica 2 is down", lambda: cluster.request("/status.json")["replicas"][2]["state"] == "down")
    cluster.call("Ack", leases=begin(cluster, TASKS))
    begun = time.monotonic()
    cluster.call("Ack", leases=begin(cluster, [FAILING, SLOW] * 40))
    usual = time.monotonic() - begun
    held = begin(cluster, [SLOW] * 20)
    # This time is what is measured. It also puts the deploy into a second of its own.
    time.sleep(1 + 3 * usual)
    cluster.call("Ack", leases=held + begin(cluster, [task for task in TASKS if task not in (FAILING, SLOW)]))
    cluster.call("Release", leases=begin(cluster, [FAILING] * 15), error=ERROR, dead=True)
    cluster.call("Release", leases=begin(cluster, TASKS[:1]), error="timeout", dead=True)
    page.goto(cluster.url())

    page.get_by_role("link", name="Tasks", exact=True).click()
    expect(page.locator("h1")).to_have_text(f"{FAILING} fails more often")
    expect(page.locator(".verdict")).to_contain_text(f"up from 0 %. The most common error is {ERROR}")
    expect(page.locator(".also")).to_contain_text(f"{SLOW} has become slower")
    expect(page.locator(".marker")).to_contain_text(["failing", "slower"])
    expect(page.locator("#tasks tbody tr")).to_have_count(40)
    expect(cells(page, "tasks", FAILING)).to_contain_text([ERROR, "0", "0", "41", "15", "15"])
    look("tasks")

    cells(page, "tasks", FAILING).get_by_role("link").click()
    expect(page.locator("#error pre")).to_have_text(ERROR)
    look("task")

    page.locator("#figures").get_by_role("link", name="15").click()
    expect(page.locator("#items tbody tr")).to_have_count(15)


@pytest.mark.provokes("status of 404")
def test_one_task_stays_text_and_the_page_says_what_it_cannot_know(alone, page, look):
    name = "<img src=x onerror=alert(1)>/?#"
    alone.call("Ack", leases=begin(alone, [name] * 3)[:2])
    page.goto(alone.url("#/tasks?since=3d"))
    expect(page.locator("h1")).to_have_text(f"{name} shows no change")
    expect(page.locator(".reach")).to_contain_text("The figures reach back only to")
    page.get_by_role("link", name="15 min").click()
    expect(page.locator(".reach")).to_have_count(0)
    expect(page.locator("#figures dd")).to_have_text(["0", "0", "1", "0", "2", "0", *[re.compile(r"\d m?s")] * 4])
    look("only-task")
    page.goto(alone.url("#/tasks?queue=nowhere"))
    expect(page.locator("h1")).to_have_text("There is no queue nowhere")


def test_without_a_journal_only_stored_jobs_are_counted(start, page):
    alone = start(replicas=1, flags=["--journal-keep", "0s"])
    begin(alone, ["a", "b", "b"])
    page.goto(alone.url("#/tasks?sort=running"))
    expect(page.locator("h1")).to_have_text("The job history of this replica is off")
    expect(page.locator("#tasks td")).to_have_text(["b", "0", "2", "0", "a", "0", "1", "0"])


def test_events_are_named_by_the_topics_of_their_queue(alone, page):
    alone.call("Subscribe", subscription={"queue": "audit", "pattern": "order.*"})
    alone.call("Publish", topic="order.paid", items=[item("{}")])
    alone.push("plain", "{}")
    page.goto(alone.url("#/tasks"))
    expect(cells(page, "tasks", "in plain").first).to_contain_text("(no task)")
    page.get_by_role("link", name="(topic order.*)").click()
    expect(page.locator(".crumbs")).to_have_text("Tasks / (topic order.*) in audit")
