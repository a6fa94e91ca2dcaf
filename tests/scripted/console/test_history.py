"""What a job did: finished jobs, results, tracebacks, steps, and links to other sites."""

import base64
import hashlib
import json
import re
from datetime import datetime
from urllib.parse import parse_qs, urlsplit

import pytest
from browser import cells, press
from cluster import until
from playwright.sync_api import expect

HTML = "<img src=x onerror=alert()>"
TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"


def has_events(cluster, queue, kind, count=1):
    until(f"{count} {kind}", lambda: len(cluster.request(f"/events.json?queue={queue}&kind={kind}")["events"]) >= count)


@pytest.mark.provokes("status of 404")
def test_a_busy_queue_leads_to_its_finished_jobs_and_their_results(alone, page, look):
    alone.push("quotes", *["{}"] * 21, headers={"task": "shop.mail"})
    alone.call("Ack", leases=alone.receive("quotes", 21))
    alone.push("quotes", "{}", headers={"task": "shop.quote"}, key="order-7")
    alone.call("Release", leases=alone.receive("quotes"), error="timeout", delay="0s")
    alone.push("ftqueue.results.quotes", f'{{"value": {{"id": {2**64 - 1}, "note": "{HTML}"}}}}', key="id/22", delay="3600s")
    alone.call("Ack", leases=alone.receive("quotes", worker="web-1", wait="30s"))
    has_events(alone, "quotes", "done", 22)

    page.goto(alone.url("#/queues/quotes"))
    page.locator("#items .empty").get_by_role("link", name="See the finished jobs").click()
    ids = page.locator("#items td:first-child")
    expect(ids).to_have_text([str(id) for id in range(22, 2, -1)])
    result, took = f'{{"id":{2**64 - 1},"note":"{HTML}"}}', re.compile(r"^[\d.]+ m?s$")
    row = ["22", "shop.quote", result, "key order-7worker web-1", "2", re.compile("."), took, re.compile(r"\d\d:\d\d:\d\d$")]
    expect(cells(page, "items", "shop.quote")).to_have_text(row)
    look("finished")
    page.get_by_role("link", name="Older").click()
    expect(ids).to_have_text(["2", "1"])
    page.get_by_role("link", name="Newest").click()
    page.get_by_role("link", name="shop.quote").click()
    expect(ids).to_have_text(["22"])

    ids.get_by_role("link").click()
    expect(page.locator("#result pre")).to_have_text(f'{{ "id": {2**64 - 1}, "note": "{HTML}" }}')
    expect(page.locator("#story td:nth-child(2)")).to_have_text(["pushed", "attempt 1: failed", "attempt 2: done"])
    look("result")
    page.goto(alone.url("#/queues/quotes?id=1"))
    expect(page.locator("#result")).to_contain_text("None is kept")


@pytest.mark.provokes("status of 404")
def test_a_result_is_found_under_a_shortened_name_and_without_a_job_history(start, page):
    alone = start(replicas=1, flags=["--journal-keep", "0s"])
    queue = "é" * 45
    whole = f"ftqueue.results.{queue}".encode()
    alone.push(queue, "{}")
    alone.call("Ack", leases=alone.receive(queue))
    alone.push(f"{whole[:35].decode(errors='ignore')}#{hashlib.sha256(whole).hexdigest()}", '{"value": 7}', key="id/1")
    page.goto(alone.url(f"#/queues/{queue}?id=1"))
    expect(page.locator("h1")).to_have_text("Job 1 is done")
    expect(page.locator("#result pre")).to_have_text("7")
    page.goto(alone.url(f"#/queues/{queue}?state=done"))
    expect(page.locator("#items")).to_contain_text("The job history of this replica is off")


@pytest.mark.provokes("status of 404")
def test_the_finished_jobs_offer_to_keep_arguments(alone, page, look):
    alone.call("SetQueue", queue="mail")
    page.goto(alone.url("#/queues/mail?state=done"))
    press(page.locator("#arguments"), "Turn it on…")
    page.get_by_label("Keep the arguments").check()
    look("history-dialog")
    press(page, "Save")
    expect(page.locator("#settings")).to_contain_text("Keep argumentstheir first 200 bytes")
    expect(page.locator("#arguments")).to_have_count(0)
    assert "overrides" not in alone.call("GetQueue", queue="mail")["queue"]

    alone.push("mail", HTML)
    alone.call("Ack", leases=alone.receive("mail"))
    has_events(alone, "mail", "done")
    press(page, "Reload")
    expect(page.locator("#items td.fills")).to_have_text(HTML)
    page.locator("#items .name").click()
    expect(page.locator("#body pre")).to_have_text(HTML)


@pytest.mark.provokes("status of 404")
def test_failed_attempts_show_their_whole_tracebacks_also_on_the_dead_letter(alone, page, look):
    frames = "".join(f'  File "shop/step_{n}.py", line {n}, in <module>\n    step_{n + 1}()\n' for n in range(200))
    long, short = (f"Traceback (most recent call last):\n{frames}KeyError: '{HTML}'", "Traceback:\n  TimeoutError")
    alone.call("SetQueue", queue="failed")
    alone.call("SetQueue", queue="mail", maxAttempts=3, policy={"deadQueue": "failed"})
    alone.push("mail", "{}")
    leases = []
    for error in ("TimeoutError", "KeyError", "KeyError"):
        leases += alone.receive("mail", wait="30s")
        alone.call("Release", leases=leases[-1:], error=error, delay="0s")
    tracebacks = [{"leases": leases[:1], "text": short}, {"leases": leases[1:], "text": long}]
    alone.call("AddTracebacks", queue="mail", tracebacks=tracebacks)
    path = "/events.json?queue=mail&kind=failed&with_tracebacks=true"
    until("they are stored", lambda: sum(bool(event["traceback"]) for event in alone.request(path)["events"]) == 3)

    for queue, headline in [("mail", "Job 1 was moved"), ("failed", "Job 1 died in mail")]:
        page.goto(alone.url(f"#/queues/{queue}?id=1"))
        expect(page.locator("h1")).to_contain_text(headline)
        expect(page.locator("#tracebacks summary")).to_have_text(["Attempts 2, 3: KeyError", "Attempt 1: TimeoutError"])
        assert page.locator("#tracebacks pre:visible").all_text_contents() == [long]
    page.get_by_text("Attempt 1: TimeoutError").click()
    assert page.locator("#tracebacks pre:visible").all_text_contents() == [long, short]
    look("tracebacks")


@pytest.mark.provokes("status of 404")
def test_a_job_links_to_logs_and_traces(alone, page, look):
    unfit = {
        "link.Script": "javascript:alert({id})",
        "link.Sender": "https://logs.test{key}/",
        "link.User": "https://a.test@b.test/",
    }
    alone.call("SetQueue", queue="a&b", annotations={"owner": "ada", "link.Old": "https://old.test/", **unfit})
    key = "x&admin=1#/ 'é'"
    alone.push("a&b", "{}", key=key, group="g", headers={"task": "shop.mail", "traceparent": f"00-{TRACE}-00f067aa0ba902b7-01"})
    alone.push("a&b", "{}")
    page.goto(alone.url("#/queues/a%26b"))
    press(page, "History and links…")
    field = page.get_by_label("Links on each job")
    rows = [row for row in field.input_value().splitlines() if not row.startswith("Old=")]
    field.fill("Logs=ftp://logs.test/")
    press(page, "Save")
    expect(page.locator("dialog .error")).to_contain_text("must begin with http")
    logs = 'Logs=https://logs.test:8443/?q={queue}+{id}&task={task}&key={key}&group={group}&json={"a":1}&from={from}&to={to_ms}'
    field.fill("\n".join([*rows, logs, "Trace = http://traces.test/trace/{trace_id}"]))
    press(page, "Save")
    expect(page.locator("#annotations dt")).to_have_text(
        ["link.Logs", "link.Script", "link.Sender", "link.Trace", "link.User", "owner"]
    )

    page.goto(alone.url("#/queues/a%26b?id=1"))
    expect(page.locator("#links li:has(a)")).to_have_text(["Logs logs.test:8443", "Trace traces.test"])
    expect(page.locator("#links li:not(:has(a))")).to_contain_text(["must begin with http", "no placeholder", "no user"])
    first, second = page.locator("#links a").all()
    expect(second).to_have_attribute("href", f"http://traces.test/trace/{TRACE}")
    expect(first).to_have_attribute("rel", "noopener noreferrer")
    query = {name: value for name, [value] in parse_qs(urlsplit(first.get_attribute("href")).query).items()}
    pushed = datetime.fromisoformat(alone.call("GetItem", queue="a&b", id="1")["item"]["pushTime"])
    assert 59 < (pushed - datetime.fromisoformat(query.pop("from"))).total_seconds() < 61
    assert int(query.pop("to")) > pushed.timestamp() * 1000
    assert query == {"q": "a&b 1", "task": "shop.mail", "key": key, "group": "g", "json": '{"a":1}'}
    look("links")

    alone.call("Ack", leases=alone.receive("a&b", 2))
    has_events(alone, "a%26b", "done", 2)
    press(page, "Reload")
    expect(page.locator("h1")).to_have_text("Job 1 is done")
    expect(page.locator("#links a")).to_have_attribute("href", re.compile(r"q=a%26b\+1&task=shop\.mail&"))
    expect(page.locator("#links")).to_contain_text("Trace: no link, because no {trace_id} is known of this job")


def test_a_checkpoint_is_a_list_of_steps_unless_it_is_foreign(alone, page, look):
    log = [
        {"call": "step", "name": HTML, "value": {"id": 2**64 - 1}, "typed": "[]"},
        {"call": "spawn", "name": "pages", "sent": 5000, "checked": 10000, "head": "9f2c", "ended": True},
        {"call": "join", "name": "", "through": 5000, "bad": 2, "failed": 2},
        {"call": "fold", "name": "sum", "sent": 1, "value": 12},
        {"call": "wait", "name": "approval", "value": True, "sender": "ada"},
        {"call": "wait", "name": "approval", "timed_out": True},
        {"call": "sleep", "name": ""},
    ]
    ours = json.dumps({"flow": 1, "code": "5d41", "log": log, "spare": [{"call": "step", "name": "mail", "value": None}]}) + "  "
    foreign = ['{"flow": 2, "log": [{"call": "step"}]}', '{"flow": 1, "log": [null]}', "null", "row 500"]
    alone.push("books", *["{}"] * 5)
    for lease, checkpoint in zip(alone.receive("books", 5), [ours, *foreign], strict=True):
        alone.call("Save", lease=lease, version=1, checkpoint=base64.b64encode(checkpoint.encode()).decode())

    page.goto(alone.url("#/queues/books?id=1"))
    rows = [
        (f"step {HTML}", "done", f'{{"id":{2**64 - 1}}}'),
        ("spawn pages", "started 5,000 children", ""),
        ("join", "joined; 2 children failed", ""),
        ("fold sum", "started 1 child so far", "12"),
        ("wait approval", "got the signal from ada", "true"),
        ("wait approval", "timed out", ""),
        ("sleep", "sleeps", ""),
        ("step mail", "done", ""),
    ]
    expect(page.locator("#steps td:not(:first-child)")).to_have_text([cell for row in rows for cell in row])
    look("steps")
    for id, checkpoint in enumerate(foreign, 2):
        page.goto(alone.url(f"#/queues/books?id={id}"))
        expect(page.locator("#checkpoint pre")).to_have_text(checkpoint)
