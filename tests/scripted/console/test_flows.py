"""Progress, and jobs that wait for their children."""

import base64
import json

import pytest
from browser import cells, press, sign_in
from cluster import item, make_callers, until
from playwright.sync_api import expect

HTML = "<img src=x onerror=alert()>/7"


def spawn(cluster, queue, children, task="render", **options):
    """The next job of a queue starts so many children in each queue, and waits for them."""
    (lease,) = cluster.receive(queue, worker="splitter-1")
    batches = [
        {"queue": name, "items": [item(f'{{"page": {n}}}', headers={"task": task}) for n in range(at, min(at + 100, count))]}
        for name, count in children.items()
        for at in range(0, count, 100)
    ]
    for version, batch in enumerate(batches, 1):
        cluster.call("Save", lease=lease, version=version, children=[batch])
    cluster.call("Save", lease=lease, version=len(batches) + 1, wait=0, **options)


def book(cluster, pages="pages"):
    """A book waits for two chapters, and each chapter for three pages."""
    cluster.push("books", '{"book": "atlas"}', headers={"task": "export"})
    spawn(cluster, "books", {"chapters": 2}, task="chapter")
    for _ in range(2):
        spawn(cluster, "chapters", {pages: 3}, allowSiblings=True)


def kinds(cluster, queue):
    return {event["kind"] for event in cluster.request(f"/events.json?queue={queue}")["events"]}


def agree(page, button, verb):
    press(page, button)
    press(page.locator("dialog"), verb)


def test_a_job_shows_its_progress_and_its_story_folds_its_saves(alone, page, look):
    alone.push("imports", "users.csv", "plain")
    (lease,) = alone.receive("imports", worker="importer-1")
    checkpoint = base64.b64encode(HTML.encode()).decode()
    alone.call("Save", lease=lease, version=1, progress={"done": 70}, checkpoint=checkpoint)
    page.goto(alone.url("#/queues/imports"))
    expect(page.locator("#items td:nth-child(3)")).to_have_text(["70 so far", "–"])

    alone.call("Save", lease=lease, version=2, progress={"done": 1500, "total": 6000}, checkpoint=checkpoint)
    cells(page, "items", "users.csv").get_by_role("link").click()
    expect(page.locator("#progress .progress")).to_have_text("1,500 of 6,000")
    expect(page.locator("#progress line.accent")).to_have_attribute("x2", "25%")
    expect(page.locator("#checkpoint pre")).to_have_text(HTML)
    expect(page.locator("#flow")).to_have_count(0)

    alone.call("Save", lease=lease, version=3, children=[{"queue": "rows", "items": [item("x")]}], wait=0)
    alone.call("Ack", leases=alone.receive("rows"))
    press(page, "Reload")
    saved = "attempt 1: saved, to wait for children, a signal or a time (2 earlier saves)"
    story = ["pushed", saved, "woken: its wait has ended"]
    expect(page.locator("#story td:nth-child(2)")).to_have_text(story)
    look("job-progress")


def test_a_flow_of_ten_thousand_says_what_it_waits_for(alone, page, look):
    alone.push("pages", "of no flow")
    alone.bury("pages", 1, "of no flow")
    alone.push("books", '{"book": "atlas"}', headers={"task": "export"})
    spawn(alone, "books", {"covers": 1, "pages": 9999})
    for _ in range(10):
        alone.call("Ack", leases=alone.receive("pages", 100))
    alone.receive("pages")
    alone.bury("pages", 2, "font not found")
    alone.call("SetQueue", queue="pages", paused=True)
    waits = "waits for 8,998 of 10,000 children; 2 are dead"

    alone.push("books", "of no flow", delay="3600s")
    page.goto(alone.url("#/queues/books"))
    expect(page.locator(".verdict")).to_have_attribute("data-level", "ok")
    expect(page.locator("#items td button")).to_have_text(["Run now"])
    look("flows")
    page.get_by_role("link", name="1 waiting").click()
    expect(page.locator("#items td:nth-child(2)")).to_have_text([waits])
    expect(page.locator(".matches button")).to_have_text(["Cancel these…", "Remove these…"])
    press(page, "Cancel these…")
    expect(page.locator("dialog")).to_contain_text("This includes 1 parent.")
    press(page, "Keep them")

    until("the replica misses a worker", lambda: alone.request("/queue.json?name=covers")["queue"]["hindrance"])
    searches = []
    page.on("request", lambda request: request.url.endswith("FindItems") and searches.append(request))
    page.locator("#items .name").click()
    expect(page.locator("h1")).to_have_text(f"Job 1 {waits}")
    expect(page.locator(".verdict")).to_contain_text("waits in pages, which is paused")
    expect(page.locator(".tree ul .job > span")).to_have_text(["dead", "dead", "leased", *["ready"] * 5])
    assert len(searches) < 40
    expect(page.locator(".verdict")).to_contain_text("waits in covers, which has no worker")
    expect(page.get_by_role("button", name="Run now")).to_have_count(0)
    look("flow")

    page.get_by_role("link", name="8,992 more ready in pages").click()
    expect(page.locator("#items tbody tr")).to_have_count(20)
    page.locator(".tabs").get_by_role("link", name="dead").click()
    expect(page.locator("#items tbody tr")).to_have_count(2)
    look("children")
    page.locator("#items td .name").first.click()
    expect(page.locator("#parent")).to_have_text("It is a child of job 1 of books (export).")
    page.locator("#parent .name").click()
    agree(page, "Cancel the flow…", "Cancel it")
    expect(page.locator("#notice")).to_have_text("Cancelled 8,999 jobs.")
    agree(page, "Retry the flow…", "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 9,001 jobs.")
    until("the child that was leased has stopped", lambda: alone.counts("pages") == {"ready": 8999, "dead": 1})

    page.goto(alone.url("#/queues/books?state=delayed"))
    press(page, "Run these now…")
    expect(page.locator("dialog h2")).to_have_text("Run 1 delayed job of books now?")


def test_a_failure_deep_in_a_flow_is_shown_and_retried_from_below(alone, page, look):
    book(alone, pages=HTML)
    page.goto(alone.url("#/queues/books?id=1"))
    jobs = page.locator(".job")
    expect(jobs).to_have_count(6)
    press(page, "Children of job 2")
    expect(jobs).to_have_count(9)
    buttons = ["Cancel the flow…", "Remove…", "Send a signal…", "Reload"]
    expect(page.locator(".verdict button")).to_have_text(buttons)
    alone.bury(HTML, 1, HTML)
    alone.call("SetQueue", queue=HTML, paused=True)
    press(page, "Reload")
    expect(page.locator(".verdict")).to_contain_text(f"waits in {HTML}, which is paused")
    expect(jobs).to_have_count(9)
    expect(page.get_by_role("button", name="Retry the flow…")).to_be_visible()
    look("nested")

    alone.call("SetQueue", queue=HTML, paused=False)
    alone.call("Ack", leases=alone.receive(HTML, 5))
    alone.bury("chapters", 1, "1 of its children failed")
    alone.call("Ack", leases=alone.receive("chapters"))
    alone.bury("books", 1, "1 of its children failed")
    press(page, "Reload")
    expect(page.locator("h1")).to_have_text("Job 1 is dead; 1 of 2 children is dead")
    expect(jobs.locator(".cause")).to_have_text(["1 of its children failed"] * 2 + [HTML])
    expect(page.locator(".verdict button")).to_have_text(["Retry the flow…", "Remove…", "Reload"])
    look("failed-flow")
    jobs.last.locator(".name").click()
    expect(page.locator("#parent")).to_contain_text("a child of job 1 of books (export). Job 1 of books is dead")
    look("child")
    page.locator("#parent .name").last.click()

    agree(page, "Retry the flow…", "Retry")
    expect(page.locator("#notice")).to_have_text("Retried 3 jobs.")
    expect(page.locator("h1")).to_have_text("Job 1 waits for 1 of 2 children")


def test_cancelling_wakes_no_parent_and_catches_a_late_sibling(alone, page):
    book(alone)
    running = alone.receive("pages")

    def add_sibling(route):
        if running and not route.request.post_data_json.get("dryRun"):
            alone.call("Commit", acks=[running.pop()], pushes=[{"queue": "notes", "items": [item("x")], "siblings": True}])
        route.continue_()

    page.route("**/ChangeJobs", add_sibling)
    page.goto(alone.url("#/queues/books?id=1"))
    agree(page, "Cancel the flow…", "Cancel it")
    expect(page.locator("#notice")).to_have_text("Cancelled 9 jobs.")
    queues = ("books", "chapters", "pages", "notes")
    until("all have ended", lambda: [alone.counts(queue) for queue in queues] == [{"dead": n} for n in (1, 2, 5, 1)])
    assert "woken" not in kinds(alone, "books") | kinds(alone, "chapters")

    alone.call("RemoveItems", queue="chapters", ids=[1])
    press(page, "Reload")
    expect(page.locator(".verdict")).to_contain_text("1 removed child cannot be retried")
    until("its descendants have left too", lambda: alone.counts("notes") == {})


@pytest.mark.provokes("status of 401", "status of 403")
def test_a_flow_says_what_the_caller_cannot_see_or_change(start, page, look, tmp_path, pytestconfig):
    editor = 'read = ["books", "pages", "proofs"]\nmanage = ["books", "pages"]\npush = ["outbox"]'
    callers, tokens = make_callers(pytestconfig.option.binary, tmp_path, {"ops": "admin = true", "editor": editor})
    alone = start(replicas=1, flags=["--callers", callers], token=tokens["ops"])
    alone.push("salaries", "x")
    spawn(alone, "salaries", {"books": 1})
    spawn(alone, "books", {"outbox": 1, "pages": 2, "proofs": 1, "salaries": 2})
    page.goto(alone.url("#/queues/books?id=1"))
    sign_in(page, tokens["editor"])
    expect(page.locator(".remark")).to_contain_text("Not shown: 3 children in queues that you cannot read")
    expect(page.locator("#parent")).to_contain_text("that you cannot read")
    assert "salaries" not in page.content()

    # The children in that queue come after the root of the flow, which waits.
    alone.bury("salaries", 1, "no")
    alone.bury("pages", 1, "no")
    press(page, "Reload")
    agree(page, "Retry the flow…", "Retry")
    expect(page.locator("#notice")).to_contain_text("This leaves out 1 descendant: you need the permission `manage`")
    look("limited-flow")

    agree(page, "Cancel the flow…", "Cancel it")
    expect(page.locator("h1")).to_contain_text("Job 1 was cancelled")
    until("all children have ended", lambda: alone.counts("outbox") == {"dead": 1})


@pytest.mark.provokes("status of 401")
def test_a_job_shows_its_wait_and_gets_a_signal(start, page, look, tmp_path, pytestconfig):
    rights = {"ops": "admin = true", "ann": 'read = ["orders"]\nsignal = ["orders"]', "bob": 'read = ["*"]\nmanage = ["*"]'}
    callers, tokens = make_callers(pytestconfig.option.binary, tmp_path, rights)
    alone = start(replicas=1, flags=["--callers", callers], token=tokens["ops"])
    alone.push("orders", "waits", "sleeps")
    for lease, name in zip(alone.receive("orders", 2), [HTML, ""], strict=True):
        alone.call("Save", lease=lease, version=1, waitFor={"name": name, "timeout": "86400s"})
    alone.call("SendSignal", queue="orders", id=1, name="<b>note</b>", text=HTML)

    page.goto(alone.url("#/queues/orders"))
    sign_in(page, tokens["bob"])
    expect(page.locator("#items td:nth-child(2)")).to_have_text([f"waits for the signal {HTML}", "sleeps"])
    expect(page.locator(".verdict")).to_have_attribute("data-level", "ok")
    page.locator("#items .name").first.click()
    expect(page.locator("h1")).to_have_text(f"Job 1 waits for the signal {HTML}")
    expect(page.locator(".verdict button")).to_have_text(["Cancel…", "Remove…", "Reload"])

    page.evaluate("sessionStorage.clear()")
    page.reload()
    sign_in(page, tokens["ann"])
    expect(page.locator("#signals td:not(:last-child)")).to_have_text(["<b>note</b>", HTML, "ops"])
    expect(page.locator(".verdict button").first).to_have_text("Send a signal…")
    look("signal")
    press(page, "Send a signal…")
    page.get_by_label("Value").fill("true")
    look("send-signal")
    press(page.locator("dialog"), "Send")
    expect(page.locator("#notice")).to_have_text("The signal has ended the wait of job 1.")
    expect(page.locator("h1")).to_have_text("Job 1 is ready")
    last = alone.call("GetItem", queue="orders", id=1)["item"]["saved"]["signals"][-1]
    assert (last["name"], base64.b64decode(last["body"]), last["sender"]) == (HTML, b"true", "ann")


def test_each_kind_of_saved_call_is_shown(alone, page, look):
    def saved(*log):
        return base64.b64encode(json.dumps({"flow": 1, "log": log}).encode()).decode()

    def entry(call, name="", **fields):
        return {"call": call, "name": name, **fields}

    alone.push("orders", "short", "long")
    short, long = alone.receive("orders", 2)
    log = [
        entry("failed", "charge", value={"class": "Declined", "message": HTML}),
        entry("send", "mail", value=None),
        entry("added", "sms", value=1),
        entry("wait", "approve", timed_out=True),
        entry("again", value=3),
        entry("any", "approve", value={"signal": "reject", "value": 7}, sender="ada"),
        entry("any", "paid"),
    ]
    alone.call("Save", lease=short, version=1, checkpoint=saved(*log), waitFor={"name": "paid", "otherNames": ["late", HTML]})
    page.goto(alone.url("#/queues/orders?id=1"))
    expect(page.locator("h1")).to_have_text(f"Job 1 waits for the signal paid, late or {HTML}")
    rows = [
        ("1", "failed charge", "failed with Declined", HTML),
        ("2", "send mail", "sent", ""),
        ("3", "added sms", "runs the added code", ""),
        ("4", "wait approve", "timed out", ""),
        ("", "again", "takes back the calls after #3; steps stay done", ""),
        ("4", "any approve", "got the signal reject from ada", "7"),
        ("5", "any paid", "waits for one of its signals", ""),
    ]
    expect(page.locator("#steps td")).to_have_text([cell for row in rows for cell in row])
    look("steps")

    archive = base64.b64encode(b"x" * 3072).decode()
    alone.call("Save", lease=long, version=1, checkpoint=saved(entry("archive"), entry("step", "pack", value=1)), archive=archive)
    page.goto(alone.url("#/queues/orders?id=2"))
    expect(page.locator("#steps .empty")).to_contain_text("archive has 3")
    expect(page.locator("#steps td")).to_have_text(["", "step pack", "done", "1"])


def test_a_job_that_waits_for_a_signal_is_not_shown_as_delayed(alone, page):
    alone.push("orders", "a", "b")
    alone.push("orders", "later", delay="3600s")
    for lease in alone.receive("orders", 2):
        alone.call("Save", lease=lease, version=1, waitFor={"name": "approval"})
    page.goto(alone.url())
    expect(page.locator("#queues th:is(:nth-child(4), :nth-child(5))")).to_have_text(["delayed", "suspended"])
    expect(page.locator("#queues td:is(:nth-child(4), :nth-child(5))")).to_have_text(["1", "2"])


def test_a_stalled_job_and_a_failure_handler_are_explained(alone, page, look):
    alone.call("SetQueue", queue="orders", onFailure={"ship": True})
    alone.push("orders", "stalls", headers={"task": "ship"})
    error = "waits for a worker with other code: step 'pay' is new"
    alone.call("Release", leases=alone.receive("orders"), untried=True, delay="3600s", error=error)
    page.goto(alone.url("#/queues/orders"))
    expect(page.locator("h1")).to_have_text("Jobs of orders wait for a worker with other code")
    look("stall")
    alone.push("orders", "dies", headers={"task": "ship"})
    alone.bury("orders", 1, HTML)
    page.goto(alone.url("#/queues/orders?id=3"))
    expect(page.locator("#failure dd")).to_have_text(["job 2 of orders", "ship", "failed", "1"])
    expect(page.locator("#failure pre")).to_have_text(HTML)
