"""Tokens, users' text, and other sites."""

import http.server
import json
import subprocess
import threading
from urllib.parse import quote

import pytest
from browser import REBOUND, cells, press, search, sign_in, two_polls
from cluster import item, make_callers
from playwright.sync_api import expect

# Without digits, it is its own error pattern.
HTML = "<img src=x onerror=alert()>\"'</td><script>alert()</script>&amp;/?#%"


@pytest.mark.provokes("status of 401", "status of 403")
def test_a_limited_token_over_https(start, page, look, tmp_path, pytestconfig):
    rights = {"ops": "admin = true", "billing": 'read = ["invoices"]\npush = ["receipts"]'}
    callers, tokens = make_callers(pytestconfig.option.binary, tmp_path, rights)
    certs = tmp_path / "certs"
    subprocess.run([pytestconfig.option.binary, "certs", certs, "--names", "127.0.0.1"], capture_output=True, check=True)
    flags = ["--callers", callers, "--tls-cert", certs / "replica.pem", "--tls-key", certs / "replica.key"]
    cluster = start(flags=flags, token=tokens["ops"], ca=certs / "ca.pem")
    for queue in ("invoices", "receipts", "salaries"):
        cluster.push(queue, *[f"body of {queue}"] * 3)
        cluster.bury(queue, 1, f"error of {queue}")
        cluster.receive(queue, worker=f"worker of {queue}")
    cluster.call("SetQueue", queue="salaries", paused=True)

    page.goto(cluster.url().replace("https:", "http:"))
    expect(page.locator("body")).to_contain_text("requires TLS")
    expect(page.get_by_label("Token")).to_have_count(0)

    page.goto(cluster.url())
    expect(page.locator("h1")).to_have_text("This cluster needs a token")
    expect(page.get_by_label("Token")).to_be_focused()
    look("token")
    sign_in(page, "wrong")
    expect(page.locator("h1")).to_have_text("The cluster does not know this token")
    sign_in(page, tokens["billing"])
    expect(page.locator("#caller")).to_have_text("as billing")
    expect(page.locator("#queues .name")).to_have_text(["invoices", "receipts"])
    expect(page.locator("#queues h2")).to_contain_text("2 in all, with 6 jobs")
    assert "salaries" not in page.content()
    look("limited")

    page.goto(cluster.url("#/queues/invoices"))
    page.reload()
    expect(page.locator("#items")).to_contain_text("body of invoices")
    expect(page.locator("main button")).to_have_text(["Find", "Filter", "Reload"])
    page.goto(cluster.url("#/queues/invoices?state=leased"))
    expect(page.locator("#items tbody tr")).to_have_count(1)
    expect(page.locator("main button")).to_have_text(["Find", "Filter", "Reload"])
    page.locator("#items .name").click()
    expect(page.locator("#story")).to_contain_text("worker of invoices")
    expect(page.locator("main button")).to_have_text(["Reload", "Download"])
    page.goto(cluster.url("#/queues/receipts?find=1"))
    expect(page.locator("h1")).to_have_text("You cannot see the jobs of receipts")
    page.goto(cluster.url("#/queues/receipts"))
    expect(page.locator("#items")).to_contain_text("you need the permission read")
    expect(page.locator("main button")).to_have_text(["Send a job"])
    assert "of receipts" not in page.content()
    page.goto(cluster.url("#/workers"))
    expect(page.locator("#workers")).to_contain_text("worker of invoices")
    assert "salaries" not in page.content() and "of receipts" not in page.content()
    page.goto(cluster.url("#/usage"))
    expect(page.locator("#prefixes .name")).to_have_count(2)
    expect(page.locator("#callers")).to_contain_text("billing")
    assert "salaries" not in page.content()
    page.goto(cluster.url("#/queues/salaries"))
    expect(page.locator("h1")).to_have_text("You have no permission on salaries")

    assert page.context.cookies() == []
    assert tokens["billing"] not in page.url + page.evaluate("JSON.stringify(localStorage)")
    press(page, "Sign out")
    expect(page.locator("h1")).to_have_text("This cluster needs a token")
    assert tokens["billing"] not in page.evaluate("JSON.stringify(sessionStorage)")


@pytest.mark.provokes("status of 401")
def test_a_new_tab_gets_the_token_from_an_open_one(start, page, tmp_path, pytestconfig):
    callers, tokens = make_callers(pytestconfig.option.binary, tmp_path, {"ops": "admin = true"})
    alone = start(replicas=1, flags=["--callers", callers], token=tokens["ops"])
    alone.push("mail", "x")
    page.goto(alone.url())
    sign_in(page, tokens["ops"])
    expect(page.locator("#caller")).to_have_text("as ops")

    tab = page.context.new_page()
    tab.goto(alone.url("#/queues/mail?id=1"))
    expect(tab.locator("h1")).to_have_text("Job 1 is ready")
    assert tokens["ops"] not in json.dumps(page.context.storage_state(indexed_db=True))

    # Behind a proxy, another path can lead to another cluster.
    other, sent = page.context.new_page(), []
    other.route("**/other/", lambda route: route.fulfill(response=route.fetch(url=alone.url())))
    other.route("**/other/assets/*", lambda route: route.fallback(url=route.request.url.replace("/other/", "/")))
    other.route("**/other/status.json*", lambda route: (sent.append(route.request.headers), route.fulfill(status=401, json={})))
    other.goto(alone.url("other/"))
    expect(other.locator("h1")).to_have_text("This cluster needs a token")
    two_polls(tab)
    assert sent and not any("authorization" in headers for headers in sent)

    press(tab, "Sign out")
    expect(page.locator("h1")).to_have_text("This cluster needs a token")
    assert tokens["ops"] not in page.evaluate("JSON.stringify(sessionStorage)")


@pytest.mark.provokes("status of 404")
def test_html_in_every_text(cluster, page, look):
    cluster.push(HTML, HTML, key=HTML, group=HTML, headers={HTML: HTML})
    cluster.call("Release", leases=cluster.receive(HTML, worker=HTML), error=HTML, dead=True)
    cluster.push(HTML, HTML)
    cluster.receive(HTML, worker=HTML)
    cluster.call("SetSchedule", schedule={"queue": HTML, "name": HTML, "cron": "0 0 29 2 *", "item": item(HTML)})
    cluster.call("SetQueue", queue=HTML, paused=True)

    def shows_text(name, *places):
        for place in places:
            expect(page.locator(place).first).to_contain_text(HTML)
        expect(page.locator("body img, body script")).to_have_count(0)
        look(name)

    page.goto(cluster.url())
    shows_text("html-overview", "h1", "figure h2", "#queues .name", "#events")
    page.locator("#queues .name").click()
    shows_text("html-queue", "h1", "#errors td", "#items td.fills", "#schedules td")
    search(page, HTML)
    shows_text("html-search", "h1", "#live td.fills")
    page.locator("#live .name").click()
    shows_text("html-item", "#error pre", "#body pre", "#headers dt", "#headers dd", "#details", "#story tbody")
    press(page, "Remove…")
    expect(page.locator("dialog h2")).to_have_text(f"Remove job 1 of {HTML}?")
    press(page, "Remove")
    expect(page.locator("h1")).to_have_text("Job 1 was removed")
    shows_text("html-finished", "#story tbody", "#details")
    page.goto(cluster.url(f"#/workers/{quote(HTML, safe='')}"))
    shows_text("html-workers", "h1", "#workers .name")
    page.goto(cluster.url("#/usage"))
    expect(page.locator("#prefixes .name")).to_have_text(HTML.partition("/")[0])
    expect(page.locator("body img")).to_have_count(0)


@pytest.mark.provokes("status of 404")
def test_hidden_characters_and_odd_bodies(alone, page, look):
    name = " pay\u202egpj.exe\x1b[31m\n"
    binary = bytes(range(256)) * 4096
    alone.push(name, "a\0b\u200b\r\n\tc ❤️")
    alone.push(name, binary)
    alone.push(name, "€" * 349_525)
    alone.push(name, "")
    page.goto(alone.url())
    expect(page.locator("#queues .name")).to_have_text(r"␣pay\u{202e}gpj.exe\u{1b}[31m\n")
    assert "\u202e" not in page.content()
    page.locator("#queues .name").click()
    expect(page.locator("#items td.fills").first).to_have_text(r"a\0b\u{200b}\r\n\tc ❤️")

    queue = page.url
    page.goto(f"{queue}?id=3")
    expect(page.locator("#body h2")).to_contain_text("the first 16 KiB are shown")
    assert page.locator("#body pre").text_content() == "€" * (16 * 1024 // 3)
    page.goto(f"{queue}?id=4")
    expect(page.locator("#body h2")).to_have_text("Body 0 bytes")
    page.goto(f"{queue}?id=2")
    expect(page.locator("#body pre")).to_contain_text("0040 40 41 42 43")
    look("binary")
    with page.expect_download() as download:
        press(page, "Download")
    assert download.value.path().read_bytes() == binary


@pytest.fixture
def other_site():
    class Blank(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(b"<!doctype html><body>another site")

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Blank) as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


@pytest.mark.provokes("Failed to load resource", "CORS policy", "frame-ancestors", "X-Frame-Options")
def test_another_site_can_neither_act_nor_read(alone, page, other_site):
    alone.push("mail", "secret")
    remove = alone.url("ftqueue.v1.Queues/RemoveItems")
    message = json.dumps({"queue": "mail", "state": "STATE_READY"})
    attempts = """async ([url, status, body]) => {
        const tries = [
            fetch(url, { method: "POST", body, headers: { "Content-Type": "application/json" } }),
            fetch(url, { method: "POST", body, mode: "no-cors" }),
            fetch(url, { method: "POST", body: new Blob([body]), mode: "no-cors" }),
            fetch(`${url}?encoding=json&message=${encodeURIComponent(body)}`, { mode: "no-cors" }),
            fetch(status),
        ];
        return Promise.all(tries.map((one) => one.then((answer) => answer.status, () => 0)));
    }"""
    page.goto(other_site)
    assert page.evaluate(attempts, [remove, alone.url("status.json"), message]) == [0] * 5

    frame = """url => new Promise((onload) =>
        document.body.append(Object.assign(document.createElement("iframe"), { src: url, onload: () => onload() })))"""
    page.evaluate(frame, alone.url())
    assert page.frames[1].url.startswith("chrome-error:")

    # A form can send text that is valid JSON.
    form = """url => {
        const form = Object.assign(document.createElement("form"), { action: url, method: "POST", enctype: "text/plain" });
        form.append(Object.assign(document.createElement("input"), { name: '{"queue":"mail","ids":["1"],"x":"', value: '"}' }));
        document.body.appendChild(form).submit();
    }"""
    with page.expect_navigation() as answer:
        page.evaluate(form, remove)
    assert answer.value.status in (403, 415)

    # With a rebound name, the other site has the same origin as the replica.
    rebound = alone.url().replace("127.0.0.1", REBOUND)
    page.route(rebound, lambda route: route.fulfill(content_type="text/html", body="another site"))
    page.goto(rebound)
    statuses = page.evaluate(attempts, ["/ftqueue.v1.Queues/RemoveItems", "/status.json", message])
    assert all(status == 0 or status >= 400 for status in statuses), statuses
    assert alone.counts("mail") == {"ready": 1}

    # The same attempt works from the page itself, so it was the origin that failed above.
    page.goto(alone.url())
    expect(cells(page, "queues", "mail").first).to_be_visible()
    assert page.evaluate(attempts, [remove, alone.url("status.json"), message])[0] == 200
    assert alone.counts("mail") == {}


def test_the_two_unicode_forms_of_a_name_look_different(alone, page):
    for name in ("caf\u00e9", "cafe\u0301", "\u212b"):
        alone.push(name, "x")
    page.goto(alone.url())
    for shown in ("caf\u00e9", "cafe\\u{301}", "\\u{212b}"):
        expect(page.get_by_role("link", name=shown, exact=True).first).to_be_visible()
