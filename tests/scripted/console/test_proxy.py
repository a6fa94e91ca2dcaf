"""The page behind nginx."""

import contextlib
import re
import subprocess
from pathlib import Path

import pytest
from browser import PROXY, REBOUND, cells, press
from nginx import nginx
from playwright.sync_api import expect

DOCUMENTED = re.search(r"```nginx\n(location .*?)```", (Path(__file__).parents[3] / "docs/operations/proxies.md").read_text(), re.DOTALL)[1]
PLAIN = "location /queues/ { proxy_pass http://127.0.0.1:7081/; }"
REMOVE = """async (url) => {
    const body = JSON.stringify({ queue: "mail", state: "STATE_READY" });
    const json = { "Content-Type": "application/json" };
    const forged = { ...json, "Sec-Fetch-Site": "same-origin", Origin: "https://a.test", "X-Forwarded-Host": location.host };
    const ways = [{ headers: json }, { headers: forged }, { headers: json, referrerPolicy: "no-referrer" }, { mode: "no-cors" }];
    const tries = ways.map((way) => fetch(`${url}ftqueue.v1.Queues/RemoveItems`, { method: "POST", body, ...way }));
    return Promise.all(tries.map((one) => one.then((answer) => answer.status, () => 0)));
}"""


@pytest.fixture
def replica(start):
    replica = start(replicas=1, flags=["--http-host", PROXY])
    replica.push("mail", "to ada")
    return replica


@pytest.fixture
def proxy(replica, page, tmp_path):
    """Starts nginx with these directives, and gives its port."""
    with contextlib.ExitStack() as stack:
        yield lambda server: stack.enter_context(nginx(tmp_path, server.replace("127.0.0.1:7081", replica.http[0])))
        # An open page would go on polling.
        page.goto("about:blank")


def pause(page, url):
    page.goto(url)
    expect(cells(page, "queues", "mail").first).to_be_visible()
    expect(page.locator("#unloaded")).to_have_count(0)
    page.locator("#queues .name").click()
    press(page, "Pause")


def works(page, url):
    pause(page, url)
    expect(page.locator("h1")).to_contain_text("mail is paused")
    expect(page.locator("#items")).to_contain_text("to ada")


@pytest.mark.parametrize("prefix", ["", "/queues"])
def test_the_default_host_works_on_this_machine(page, proxy, prefix):
    works(page, f"http://127.0.0.1:{proxy(PLAIN.replace('/queues', prefix))}{prefix}")


def test_the_default_host_works_over_https(page, proxy, tmp_path, pytestconfig):
    certs, name = tmp_path / "certs", f"secure.{PROXY}"
    subprocess.run([pytestconfig.option.binary, "certs", certs, "--names", name], capture_output=True, check=True)
    port = proxy(f"ssl_certificate {certs}/replica.pem; ssl_certificate_key {certs}/replica.key; {PLAIN}")
    works(page, f"https://{name}:{port}/queues/")


@pytest.mark.provokes("status of 403", "Cross-Origin-Opener-Policy")
def test_otherwise_the_page_says_what_to_set(page, proxy):
    pause(page, f"http://{PROXY}:{proxy(PLAIN)}/queues/")
    setting = "proxy_set_header Host $http_host;"
    expect(page.locator("#items")).to_contain_text(setting)
    assert setting in DOCUMENTED


@pytest.mark.provokes("Cross-Origin-Opener-Policy")
def test_the_documented_settings_work(page, proxy, replica):
    url = f"http://{PROXY}:{proxy(DOCUMENTED)}/queues"
    works(page, url)
    push = """() => fetch("ftqueue.v1.Queues/Push", {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify({ queue: "mail", items: [{ body: "A".repeat(1398100) }] }),
    }).then((answer) => answer.status)"""
    assert page.evaluate(push) == 200


@pytest.mark.provokes("status of 404")
def test_a_prefix_without_its_slash_is_explained(page, proxy):
    port = proxy(PLAIN.replace("/queues/", "/queues") + " location / { return 404; }")
    page.goto(f"http://127.0.0.1:{port}/queues")
    expect(page.get_by_text("must end with a slash")).to_be_visible()


@pytest.mark.parametrize("server", [PLAIN, DOCUMENTED], ids=["default", "documented"])
@pytest.mark.provokes("Failed to load resource", "CORS policy", "Cross-Origin-Opener-Policy")
def test_another_site_cannot_act_through_the_proxy(page, proxy, replica, server):
    port = proxy(server + ' location / { default_type text/html; return 200 "another site"; }')
    page.goto(f"http://{REBOUND}:{port}/")
    assert page.evaluate(REMOVE, "/queues/") == [403] * 4
    if server == DOCUMENTED:
        assert page.evaluate("fetch('/queues/status.json').then((answer) => answer.status)") == 403
    for host in (PROXY, "127.0.0.1"):
        assert page.evaluate(REMOVE, f"http://{host}:{port}/queues/") == [0] * 4
    assert replica.counts("mail") == {"ready": 1}

    # The same attempt works from the proxy's own origin.
    page.goto(f"http://127.0.0.1:{port}/")
    assert page.evaluate(REMOVE, "/queues/")[0] == 200
    assert replica.counts("mail") == {}
