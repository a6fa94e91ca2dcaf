"""Actions do what they say, and nothing before the user has agreed."""

import base64

import pytest
from browser import cells, press, search
from cluster import until
from playwright.sync_api import expect


@pytest.mark.provokes("ERR_FAILED")
def test_a_send_counts_once_though_its_answer_is_lost(alone, page, look):
    page.goto(alone.url())
    press(page, "Send a job")
    page.get_by_label("Queue", exact=True).fill("mail")
    page.get_by_label("Body").fill("grüße\n🙂")
    page.get_by_text("Headers and options").click()
    page.get_by_label("Headers").fill("trace: a:b")
    page.get_by_label("Group").fill("tenant-7")
    page.get_by_label("Priority").fill("-3")
    page.get_by_label("Delay").fill("3600")
    look("send")
    page.route("**/Push", lambda route: (route.fetch(), route.abort()), times=1)
    press(page, "Send")
    expect(page.locator("dialog .error")).to_contain_text("does not answer")
    press(page, "Send")
    expect(page.locator("#notice")).to_have_text("Sent job 1 to mail.")
    [item] = alone.call("ListItems", queue="mail")["items"]
    assert base64.b64decode(item["body"]).decode() == "grüße\n🙂"
    assert [item[name] for name in ("headers", "group", "priority", "state")] == [
        {"trace": "a:b"},
        "tenant-7",
        -3,
        "STATE_DELAYED",
    ]


def test_pause_and_purge(alone, page, look):
    alone.push("mail", *["x"] * 2105)
    alone.bury("mail", 3, "no")
    alone.receive("mail", 2)
    page.goto(alone.url("#/queues/mail?state=dead"))
    press(page, "Pause")
    expect(page.locator("h1")).to_have_text("mail is paused: 2,100 jobs wait")
    assert alone.receive("mail") == []
    expect(page.get_by_role("button", name="Resume")).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.locator("#notice")).to_have_text("Resumed mail.")
    assert len(alone.receive("mail")) == 1

    for key in ("Enter", "Escape"):
        press(page, "Purge…")
        expect(page.locator("dialog h2")).to_have_text("Purge mail?")
        page.keyboard.press(key)
        expect(page.locator("dialog")).to_have_count(0)
        expect(page.get_by_role("button", name="Purge…")).to_be_focused()
    assert alone.counts("mail") == {"ready": 2099, "leased": 3, "dead": 3}

    press(page, "Purge…")
    look("purge")
    press(page, "Purge")
    expect(page.locator("#notice")).to_have_text("Removed 3 jobs.")
    assert alone.counts("mail") == {"ready": 2099, "leased": 3}
    expect(page.locator("#items")).to_contain_text("No dead jobs.")
    press(page, "Purge…")
    page.locator("dialog select").select_option(label="all jobs (2,102)")
    alone.push("mail", "after the question")
    press(page, "Purge")
    expect(page.locator("#notice")).to_have_text("Removed 2,102 jobs.")
    assert alone.counts("mail") == {"ready": 1}


def test_retry_and_remove_by_error(alone, page):
    alone.push("mail", *["x"] * 400)
    for count, error in [(130, "timeout"), (150, "bad address"), (100, "timeout"), (20, "other")]:
        alone.bury("mail", count, error)
    page.goto(alone.url("#/queues/mail"))
    press(cells(page, "errors", "timeout"), "Retry…")
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 230 jobs.")
    assert alone.counts("mail") == {"ready": 230, "dead": 170}

    press(cells(page, "errors", "bad address"), "Remove…")
    expect(page.locator("dialog h2")).to_have_text("Remove 150 dead jobs of mail?")
    # Somebody else is faster with one of them. It is no longer dead, and must stay.
    alone.call("RetryItems", queue="mail", ids=["131"])
    press(page.locator("dialog"), "Remove")
    expect(page.locator("#notice")).to_have_text("Removed 149 of 150 jobs. The others had changed since they were counted.")
    assert alone.counts("mail") == {"ready": 231, "dead": 20}

    expect(page.locator("#errors tbody tr")).to_have_count(1)
    press(page, "Retry failed…")
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#errors")).to_have_count(0)
    assert alone.counts("mail") == {"ready": 251}


def test_the_group_without_an_error_does_not_mean_all(alone, page):
    alone.push("mail", *["x"] * 5)
    alone.bury("mail", 2, "")
    alone.bury("mail", 3, "timeout")
    page.goto(alone.url("#/queues/mail"))
    press(cells(page, "errors", "none given"), "Remove…")
    press(page.locator("dialog"), "Remove")
    expect(page.locator("#notice")).to_have_text("Removed 2 jobs.")
    assert alone.counts("mail") == {"dead": 3}


@pytest.mark.provokes("ERR_FAILED")
def test_a_retry_that_is_repeated_leaves_items_that_died_again(alone, page):
    alone.push("mail", *["x"] * 1200)
    alone.bury("mail", 1200, "no")

    def lose_the_answer(route):
        route.fetch()
        alone.bury("mail", 100, "again")
        route.abort()

    page.goto(alone.url("#/queues/mail"))
    press(page, "Retry failed…")
    expect(page.locator("dialog h2")).to_have_text("Retry 1,200 dead jobs of mail?")
    page.route("**/ChangeJobs", lose_the_answer, times=1)
    press(page.locator("dialog"), "Retry")
    expect(page.locator("dialog .error")).to_contain_text("does not answer")
    press(page.locator("dialog"), "Retry")
    expect(page.locator("#notice")).to_contain_text("of 1,200 jobs. The others had changed")
    assert alone.counts("mail") == {"ready": 1100, "dead": 100}


def test_a_bulk_action_shows_its_progress_and_can_be_stopped(alone, page, look):
    """A real call ends only after half a second of work, so this makes responses of 1,000 jobs."""
    alone.push("mail", *["x"] * 2500)
    held, tokens = [], []

    def let_a_step_pass():
        # Playwright runs its handlers only while it is called.
        route = until("the page sends a step", lambda: page.title() and held).pop()
        tokens.append(route.request.post_data_json["pageToken"])
        alone.call("RemoveItems", queue="mail", state="STATE_READY")
        so_far = str(1000 * len(tokens))
        route.fulfill(json={"found": so_far, "changed": so_far, "nextPageToken": f"after {so_far}"})

    page.goto(alone.url("#/queues/mail?state=ready"))
    press(page, "Remove these…")
    expect(page.locator("dialog h2")).to_have_text("Remove 2,500 ready jobs of mail?")
    page.route("**/ChangeJobs", lambda route: held.append(route))
    press(page, "Remove")
    expect(page.locator("dialog .state")).to_have_text("Removed 0 of 2,500…")
    let_a_step_pass()
    expect(page.locator("dialog .state")).to_have_text("Removed 1,000 of 2,500…")
    look("progress")
    press(page, "Stop")
    let_a_step_pass()
    expect(page.locator("#notice")).to_have_text("Removed 2,000 of 2,500 jobs. You stopped it.")
    assert (alone.counts("mail"), tokens[1:], held) == ({"ready": 500}, ["after 1000"], [])


@pytest.mark.parametrize("end", ["fails", "is cancelled"])
def test_run_now_revives_no_job_that_has_died_since_its_page_was_loaded(alone, page, end):
    alone.push("mail", "x", delay="3600s")
    page.goto(alone.url("#/queues/mail?id=1"))
    expect(page.locator("h1")).to_contain_text("Job 1 is delayed")
    alone.call("ChangeItems", queue="mail", action="ACTION_RETRY_NOW" if end == "fails" else "ACTION_CANCEL", ids=[1])
    if end == "fails":
        alone.bury("mail", 1, "no")
    press(page, "Run now")
    expect(page.locator("#notice")).to_have_text("Job 1 no longer waits for a time.")
    assert alone.counts("mail") == {"dead": 1}


def test_a_question_says_what_the_server_leaves_out(alone, page):
    alone.call("SetQueue", queue="orders", onFailure={"ship": True})
    alone.push("orders", "dies", "waits", headers={"task": "ship"})
    alone.bury("orders", 1, "no")
    page.goto(alone.url("#/queues/orders?state=ready"))
    press(page, "Cancel these…")
    expect(page.locator("dialog h2")).to_have_text("Cancel 1 ready job of orders?")
    expect(page.locator("dialog .warning")).to_contain_text("This leaves out 1 failure handler")
    press(page, "Cancel them")
    expect(page.locator("#notice")).to_contain_text("Cancelled 1 job. This leaves out 1 failure handler")
    # The cancelled job has got a handler too.
    assert alone.counts("orders") == {"ready": 2, "dead": 2}


def test_a_send_replaces_a_waiting_item_or_names_the_holder_of_its_key(alone, page):
    alone.push("mail", "old", key="digest", replace=True)
    page.goto(alone.url("#/queues/mail"))
    for replaces, notice in [(False, "Not sent: job 1 of mail holds its key."), (True, "Sent job 2 to mail.")]:
        press(page, "Send a job")
        page.get_by_text("Headers and options").click()
        page.locator("dialog").get_by_label("Deduplication key", exact=True).fill("digest")
        page.get_by_label("Replace a waiting job").set_checked(replaces)
        press(page, "Send")
        expect(page.locator("#notice")).to_have_text(notice)
    assert [item["id"] for item in alone.call("ListItems", queue="mail")["items"]] == ["2"]


@pytest.mark.provokes("status of 404")
def test_find_retry_and_remove_one_item(alone, page):
    alone.push("mail", "first", key="invoice-7")
    alone.push("mail", "second", key="4711")
    alone.bury("mail", 1, "no")
    for text, body in [("2", "second"), ("4711", "second"), ("invoice-7", "first")]:
        page.goto(alone.url("#/queues/mail"))
        search(page, text)
        expect(page.locator("#body pre")).to_have_text(body)
    press(page, "Retry")
    expect(page.locator("h1")).to_have_text("Job 1 is ready")
    press(page, "Remove…")
    assert alone.counts("mail") == {"ready": 2}
    press(page, "Remove")
    expect(page.locator("h1")).to_have_text("Job 1 was removed")
    assert [item["id"] for item in alone.call("ListItems", queue="mail")["items"]] == ["2"]


@pytest.mark.provokes("status of 404")
def test_an_id_keeps_all_its_64_bits(alone, page):
    """No test can push that many items, so this changes the replica's answer."""
    id = str(2**64 - 3)
    alone.push("mail", "x")

    def found(route):
        if route.request.post_data_json.get("id") == id:
            route.fulfill(json={"item": {"id": id, "state": "STATE_READY"}})
        else:
            route.fallback()

    page.route("**/GetItem", found)
    page.goto(alone.url(f"#/queues/mail?id={id}"))
    expect(page.locator("h1")).to_have_text(f"Job {id} is ready")
    with page.expect_request("**/ChangeJobs") as sent:
        press(page, "Remove…")
    assert sent.value.post_data_json["ids"] == [id]
    expect(page.locator("#notice")).to_contain_text(f"Job {id} did not change. This leaves out 1 id: such a job never existed")
    page.goto(alone.url(f"#/queues/mail?id={2**64}"))
    expect(page.locator("h1")).to_have_text(f"mail has no job {2**64}")
