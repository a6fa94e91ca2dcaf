"""Dead queues, key windows and annotations."""

import pytest
from browser import cells, press
from cluster import item, until
from playwright.sync_api import expect


@pytest.mark.provokes("status of 404")
def test_a_dead_item_is_followed_to_its_dead_queue_and_back(alone, page, look):
    annotations = {"<i>owner": "<img src=x>\u202e", "long": "x" * 3000, "k" * 300: ""}
    alone.call("SetQueue", queue="<b>failed")
    alone.call("SetQueue", queue="mail", policy={"deadQueue": "<b>failed", "keyWindow": "7200s"}, annotations=annotations)
    alone.call("Push", queue="mail", items=[item("7", key="k")])
    [leased] = alone.call("Receive", queues=["mail"], leaseDuration="3600s")["items"]
    alone.call("Release", leases=[leased["lease"]], dead=True, error="no route")
    until("the job history has the move", lambda: alone.request("/events.json?queue=mail&kind=moved")["events"])

    page.goto(alone.url("#/queues/mail"))
    expect(page.locator("#settings")).to_contain_text("Key window2 h from the pushDead-letter queue<b>failed")
    expect(page.locator("#annotations")).to_contain_text("<i>owner<img src=x>\\u{202e}")
    expect(page.locator("#settings :is(img, i, b)")).to_have_count(0)
    look("annotations")

    page.goto(alone.url("#/queues/mail?find=k"))
    expect(page.locator("h1")).to_have_text("Job 1 was moved to <b>failed as job 1")
    expect(page.locator("#key")).to_contain_text("because job 1 was pushed with it")
    look("moved")
    page.locator("#story").get_by_role("link", name="1", exact=True).click()
    expect(page.locator("#details")).to_contain_text("Died inmail as job 1, after 1 attempt")
    expect(page.locator("#details dl div").first).to_have_text("Attempts1")
    expect(page.locator(".verdict button").first).to_have_text("Retry")

    press(page, "Retry")
    expect(page.get_by_text("Retried job 1.")).to_be_visible()
    page.goto(alone.url("#/queues/mail?id=2"))
    expect(page.locator("#details")).to_contain_text("Moved")


def test_dead_jobs_are_grouped_and_retried_wherever_they_lie(alone, page, look):
    alone.call("SetQueue", queue="failed")
    for queue, error in [("other", "HTTP 503"), ("mail", "HTTP 503"), ("mail", "no route")]:
        alone.call("SetQueue", queue=queue, policy={"deadQueue": "failed"})
        alone.call("Push", queue=queue, items=[item("7")])
        [leased] = alone.call("Receive", queues=[queue], leaseDuration="3600s")["items"]
        alone.call("Release", leases=[leased["lease"]], dead=True, error=error)

    def ready():
        return [int(alone.call("GetQueue", queue=name)["queue"].get("ready", 0)) for name in ("mail", "other")]

    page.goto(alone.url())
    expect(cells(page, "queues", "mail").nth(4)).to_have_text("2")
    page.goto(alone.url("#/tasks"))
    expect(cells(page, "tasks", "in mail").nth(5)).to_have_text("2")

    page.goto(alone.url("#/queues/mail"))
    expect(page.locator("#letters-0 tbody tr")).to_have_count(2)
    expect(page.locator("#letters-0 th")).to_contain_text(["jobs", "first id"])
    look("dead-letters")
    page.locator(".tabs").get_by_role("link", name="dead letters 2").click()
    expect(page.locator("#items .matches")).to_contain_text("which died in mail")
    expect(page.locator("#items tbody tr")).to_have_count(2)
    page.go_back()
    expect(page.locator(".crumbs")).to_have_text("Queues / mail")
    press(page.locator("#letters-0 tr", has_text="HTTP 503"), "Retry…")
    press(page, "Retry")
    until("one is back", lambda: ready() == [1, 0])

    page.goto(alone.url("#/queues/failed"))
    expect(page.locator("h1")).to_have_text("failed holds dead letters: 2 jobs wait")
    press(page, "Retry failed…")
    press(page, "Retry")
    until("all are back", lambda: ready() == [2, 1])


@pytest.mark.parametrize("button", ["Retry failed…", "Retry these…"])
def test_a_retry_reaches_what_failed_wherever_it_lies_and_revives_only_by_choice(alone, page, look, button):
    alone.push("mail", "dead here")
    alone.bury("mail", 1, "no route")
    alone.call("SetQueue", queue="failed")
    for queue in ("mail", "other"):
        alone.call("SetQueue", queue=queue, policy={"deadQueue": "failed"})
        alone.push(queue, "dead letter", "dead letter")
        alone.bury(queue, 2, "HTTP 503")
    alone.call("ChangeItems", queue="mail", action="ACTION_CANCEL", ids=alone.push("mail", *["cancelled"] * 4))
    alone.push("mail", "expired", ttl="0.001s")
    until("it has expired", lambda: alone.counts("mail") == {"dead": 6})

    page.goto(alone.url("#/queues/mail?state=dead"))
    page.get_by_role("button", name=button).first.click()
    expect(page.locator("dialog h2")).to_have_text("Retry 3 failed jobs of mail?")
    expect(page.locator("dialog label")).to_have_text(["Also revive 4 cancelled jobs", "Also revive 1 expired job"])
    look("retry")
    press(page, "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 3 jobs.")
    assert (alone.counts("mail"), alone.counts("failed")) == ({"ready": 3, "dead": 5}, {"ready": 2})

    page.get_by_role("button", name=button).first.click()
    press(page, "Retry")
    expect(page.locator("dialog .error")).to_have_text("choose which jobs to revive")
    page.get_by_label("Revive 4 cancelled jobs").check()
    press(page, "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 4 jobs.")
    assert alone.counts("mail") == {"ready": 7, "dead": 1}


def test_a_button_leaves_the_dead_letters_that_its_page_does_not_show(alone, page):
    alone.push("mail", *["dead here"] * 3)
    alone.push("failed", "dead here")
    for queue, count in [("mail", 3), ("failed", 1)]:
        alone.bury(queue, count, "no route")
    alone.call("SetQueue", queue="mail", policy={"deadQueue": "failed"})
    alone.push("mail", "dead letter")
    alone.bury("mail", 1, "no route")

    def agree(place, button, verb, notice):
        press(place, button)
        press(page.locator("dialog"), verb)
        expect(page.locator("#notice")).to_have_text(notice)

    page.goto(alone.url("#/queues/failed?state=dead"))
    agree(page, "Retry these…", "Retry", "Retried 1 job.")
    page.goto(alone.url("#/queues/mail?state=dead"))
    expect(page.locator(".crumbs")).to_have_text("Queues / mail")
    agree(cells(page, "errors", "no route"), "Retry…", "Retry", "Retried 3 jobs.")
    for button, verb, ids, notice in [("Remove these…", "Remove", [1, 2], "2 jobs"), ("Purge…", "Purge", [3], "1 job")]:
        alone.call("ChangeItems", queue="mail", action="ACTION_CANCEL", ids=ids)
        page.reload()
        agree(page, button, verb, f"Removed {notice}.")
    assert (alone.counts("mail"), alone.counts("failed")) == ({}, {"ready": 2})


def test_a_purge_frees_the_keys_of_a_window(alone, page):
    for queue, setting, expected in [("window", "keyWindow", ["2"]), ("kept", "keepKeys", ["0"])]:
        alone.call("SetQueue", queue=queue, policy={setting: "7200s"})
        alone.call("Push", queue=queue, items=[item("7", key="k")])
        [leased] = alone.call("Receive", queues=[queue], leaseDuration="3600s")["items"]
        alone.call("Ack", leases=[leased["lease"]])
        page.goto(alone.url(f"#/queues/{queue}"))
        expect(page.locator(".crumbs")).to_contain_text(queue)
        press(page, "Purge…")
        press(page, "Purge")
        expect(page.locator("#notice")).to_have_text("Removed 0 jobs." + " Freed 1 key." * (queue == "window"))
        expect(page.get_by_role("dialog")).to_have_count(0)
        assert alone.call("Push", queue=queue, items=[item("7", key="k")])["ids"] == expected


@pytest.mark.parametrize("dead_queue", ["", "failed"])
def test_a_retry_says_that_a_job_stays_dead_for_its_key(alone, page, dead_queue):
    alone.call("SetQueue", queue="failed")
    alone.call("SetQueue", queue="mail", policy={"deadQueue": dead_queue, "keepKeys": "3600s"})
    for method, more in [("Release", {"dead": True}), ("Ack", {})]:
        alone.call("Push", queue="mail", items=[item("7", key="k")])
        [leased] = alone.call("Receive", queues=["mail"], leaseDuration="3600s")["items"]
        alone.call(method, leases=[leased["lease"]], **more)
    said = "1 job stays dead: "

    page.goto(alone.url(f"#/queues/{dead_queue or 'mail'}?id=1"))
    press(page, "Retry")
    expect(page.get_by_text(said)).to_be_visible()

    page.goto(alone.url("#/queues/mail"))
    press(page, "Retry failed…")
    expect(page.locator("dialog .warning")).to_contain_text(said)
    press(page.locator("dialog"), "Retry")
    expect(page.get_by_text(f"Retried 0 of 1 job. {said}")).to_be_visible()
    expect(page.get_by_text("The others had changed")).to_have_count(0)
    expect(page.get_by_role("dialog")).to_have_count(0)
