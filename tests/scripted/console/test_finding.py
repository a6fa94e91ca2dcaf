"""The filter, the search, the journal's limits, and keys."""

import re

import pytest
from browser import cells, press, search
from playwright.sync_api import expect


def apply_filter(page, **fields):
    for field in page.locator(".filter input").all():
        field.fill(fields.get(field.get_attribute("name"), ""))
    press(page, "Filter")


def test_each_part_of_the_filter_narrows_the_list_and_its_actions(alone, page, look):
    alone.push("mail", "x", key="k")
    alone.bury("mail", 1, "no such mailbox")
    alone.push("mail", "x", "x", group="tenant-7", delay="3600s")
    alone.push("mail", "x", headers={"trace": "a=b"}, delay="3600s")
    ids = page.locator("#items td:first-child")
    page.goto(alone.url("#/queues/mail"))
    expect(ids).to_have_count(4)
    for fields, found in [
        ({"key": "k"}, ["1"]),
        ({"header": "trace=a=b"}, ["4"]),
        ({"error": "such"}, ["1"]),
        ({"since": "1h", "before": "2100-01-01 08:00"}, ["1", "2", "3", "4"]),
        ({"before": "1h"}, []),
        ({"group": "tenant-7"}, ["2", "3"]),
        ({"since": "2100-01-01"}, []),
    ]:
        apply_filter(page, **fields)
        expect(page.locator("#items td:first-child, #items .empty")).to_have_text(found or ["No jobs match."])

    # Without the part that cannot be read, an action would reach all items.
    for fields, why in [({"since": "2027-02-30"}, "write a time as"), ({"header": "trace"}, "write a header as")]:
        apply_filter(page, **fields)
        expect(page.locator("#items .error")).to_contain_text(why)
        expect(page.get_by_role("button", name="Remove these…")).to_have_count(0)

    apply_filter(page, group="tenant-7")
    expect(ids).to_have_text(["2", "3"])
    look("filter")
    for action, question, verb, notice, counts in [
        ("Run these now…", "Run 2 delayed jobs of mail now?", "Run", "Ended the delay of 2 jobs.", {"ready": 2, "dead": 1}),
        ("Cancel these…", "Cancel 2 jobs of mail?", "Cancel them", "Cancelled 2 jobs.", {"dead": 3}),
        ("Remove these…", "Remove 2 jobs of mail?", "Remove", "Removed 2 jobs.", {"dead": 1}),
    ]:
        press(page, action)
        expect(page.locator("dialog h2")).to_have_text(question)
        press(page, verb)
        expect(page.locator("#notice")).to_have_text(notice)
        assert alone.counts("mail") == {"delayed": 1, **counts}


def test_a_task_leads_to_its_jobs_and_narrows_an_action(alone, page, look):
    mail, markup = "shop.orders.tasks.send_confirmation_mail", "<b>x</b>&state=dead"
    alone.push("default", '{"order": 7}', '{"order": 8}' + " " * 600, headers={"task": mail}, group="customer-42")
    alone.push("default", '{"order": 8}', headers={"task": markup})
    alone.bury("default", 1, "SMTPRecipientsRefused: no such mailbox")
    ids = page.locator("#items td:first-child")
    page.goto(alone.url("#/queues/default"))
    expect(page.locator("#items .task")).to_have_text([mail, mail, markup])
    look("jobs-with-tasks")
    page.locator("#items").get_by_role("link", name=markup).click()
    expect(ids).to_have_text(["3"])
    apply_filter(page, task=mail, body='"order": 8')
    expect(ids).to_have_text(["2"])
    press(page, "Remove these…")
    expect(page.locator("dialog dd")).to_contain_text([mail, '"order": 8'])
    press(page, "Remove")
    expect(page.locator("#notice")).to_have_text("Removed 1 job.")


@pytest.mark.provokes("status of 404")
def test_finished_jobs_are_found_past_empty_pages(alone, page):
    """A real page is empty only after half a second of searching, so this puts one before the replica's first."""
    alone.call("SetQueue", queue="mail", policy={"maxLeasedPerGroup": 100})
    alone.push("mail", *["x"] * 60, group="7")
    alone.call("Ack", leases=alone.receive("mail", 60))
    alone.push("mail", "still there", group="7")

    def no_events(route):
        if "page_token" in route.request.url:
            return route.fallback()
        answer = route.fetch().json()
        route.fulfill(json=answer | {"events": [], "next_page_token": answer["end_position"]})

    def no_items(route):
        if route.request.post_data_json.get("pageToken"):
            return route.fallback()
        route.fulfill(json={"nextPageToken": alone.call("FindItems", queue="mail", pageSize=1).get("nextPageToken")})

    page.route("**/events.json*", no_events)
    page.goto(alone.url("#/queues/mail?find=7"))
    ids = page.locator("#finished td:first-child")
    expect(ids).to_have_text([str(id) for id in range(60, 10, -1)])
    expect(page.locator(".verdict")).to_contain_text("This number is also the id of job 7.")
    page.get_by_role("link", name="Older").click()
    expect(ids).to_have_text([str(id) for id in range(10, 0, -1)])
    apply_filter(page, before="1h")
    expect(page.locator("#finished .empty")).to_have_text("None.")

    alone.push("mail", "wanted", key="k")
    page.route("**/FindItems", no_items)
    page.goto(alone.url("#/queues/mail?key=k"))
    expect(page.locator("#items td.fills")).to_have_text(["wanted"])


@pytest.mark.provokes("status of 404")
def test_a_story_says_what_the_journal_does_not_know(alone, page, look):
    """Real gaps need a replica that was far behind, so this changes the replica's answer."""
    alone.push("mail", "x")
    alone.call("Ack", leases=alone.receive("mail", worker="mailer-1"))

    def incomplete(route):
        answer = route.fetch().json()
        done, handed_out, _ = answer["events"]
        gaps = [{"start_time_ms": 0, "end_time_ms": 1}, {"start_time_ms": 60_000, "end_time_ms": 120_000}]
        route.fulfill(json=answer | {"events": [done, handed_out | {"late": True}], "gaps": gaps})

    page.route("**/events.json*", incomplete)
    page.goto(alone.url("#/queues/mail?id=1"))
    expect(cells(page, "story", "attempt 1")).to_have_text([re.compile("^before "), "attempt 1: done", "mailer-1", "–", ""])
    expect(page.locator("#story h2")).to_contain_text("its start is not in the job history")
    expect(page.locator("#story .reach .warning")).to_have_text(
        "It lacks the events from 1 Jan 1970, 00:01:00 to 1 Jan 1970, 00:02:00."
    )
    look("gaps")


@pytest.mark.provokes("status of 404")
def test_a_kept_key_is_seen_and_freed_though_the_journal_is_off(start, page, look):
    alone = start(replicas=1, flags=["--journal-keep", "0s"])
    alone.call("SetQueue", queue="mail", policy={"keepKeys": "3600s"})
    alone.push("mail", "x", key="invoice-7")
    alone.call("Ack", leases=alone.receive("mail"))
    page.goto(alone.url("#/queues/mail"))
    search(page, "invoice-7")
    expect(page.locator(".reach")).to_contain_text("The job history of this replica is off")
    expect(page.locator("#key")).to_contain_text(re.compile(r"invoice-7 is kept for another \d+ min"))
    look("key")
    press(page, "Free the key…")
    assert alone.push("mail", "x", key="invoice-7") == ["0"]
    press(page, "Free")
    expect(page.locator("#key")).to_have_count(0)
    assert alone.push("mail", "x", key="invoice-7") == ["2"]
