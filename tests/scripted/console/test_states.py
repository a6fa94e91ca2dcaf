"""What the page says of a cluster in each state."""

import re

import pytest
from browser import cells, press
from cluster import Refused
from playwright.sync_api import expect


def test_empty(cluster, page, look):
    page.goto(cluster.url())
    expect(page.locator("h1")).to_have_text("Ready for the first job")
    expect(page.locator(".verdict")).to_contain_text("All 3 replicas serve. Calls go on if one of them fails.")
    look("empty")
    page.get_by_role("link", name="Workers").click()
    expect(page.locator("h1")).to_have_text("No worker is there")


def test_well_as_each_replica_sees_it(cluster, page, look):
    cluster.flow("emails", 10, "mailer-1")
    cluster.flow("thumbnails", 2, "resizer-1")
    cluster.push("reports", "monthly")
    cluster.receive("reports", worker="reporter-1")
    for replica in (2, 1, 0):
        page.goto(cluster.url(replica=replica))
        expect(page.locator("header")).to_contain_text(f"seen by replica {replica}")
        expect(page.locator("h1")).to_have_text("All is well")
        expect(page.locator("#queues .name")).to_have_text(["emails", "reports", "thumbnails"])
        expect(page.locator("#replicas .ok")).to_have_text(["serves"] * 3)
    expect(page.locator("figure .legend")).to_contain_text(re.compile(r"in [1-9].*out [1-9]"))
    expect(page.locator("figure path").first).to_have_attribute("d", re.compile("L.*L.*L"))
    look("well")

    page.get_by_role("link", name="Workers", exact=True).click()
    expect(page.locator("#workers td:first-child")).to_have_text(["mailer-1", "reporter-1", "resizer-1"])
    expect(cells(page, "workers", "reporter-1")).to_contain_text(["reporter-1", "reports", re.compile(r"1 for \d+ s")])
    look("workers")
    cells(page, "workers", "reporter-1").get_by_role("link", name="1", exact=True).click()
    expect(page.locator("h1")).to_have_text("Job 1 is leased to reporter-1")


def test_piling_up(cluster, page, look):
    cluster.flow("thumbnails", 2, "resizer-1")
    cluster.push("emails", *[f'{{"to": "user{n}@example.com"}}' for n in range(1200)])
    page.goto(cluster.url())
    expect(page.locator("h1")).to_have_text("No worker takes from emails: 1,200 jobs wait")
    expect(page).to_have_title(re.compile("^No worker takes from emails"))
    expect(page.locator(".verdict code")).to_have_text("ftqueue work emails -- COMMAND")
    expect(page.locator("figure h2")).to_have_text("Ready jobs in emails")
    expect(cells(page, "queues", "emails")).to_contain_text(["no worker", "1,200"])
    cluster.push("emails", *["more"] * 300)
    expect(page.locator("figure .legend")).to_have_text("ready 1,500")
    look("piling")

    page.locator("#queues").get_by_role("link", name="emails").click()
    expect(page.locator("#items tbody tr").first).to_contain_text("user0@example.com")
    look("queue")
    page.get_by_role("link", name="Next page").click()
    expect(page.locator("#items tbody tr").first).to_contain_text("user20@example.com")
    page.reload()
    expect(page.locator("#items tbody tr").first).to_contain_text("user20@example.com")

    page.get_by_role("link", name="Workers", exact=True).click()
    expect(page.locator(".also")).to_contain_text("1 worker")
    expect(page.locator("h1")).to_have_text("No worker takes from emails: 1,500 jobs wait")
    expect(page.locator(".verdict")).to_have_attribute("data-level", "warning")


def test_only_a_queue_that_grows_is_said_to_fill_the_memory(alone, page):
    """Real rates take a minute to fall, so this changes the replica's answer."""
    rates = {"in_per_second": 0.5}

    def growing(route):
        status = route.fetch().json()
        status["fullness"]["seconds_until_full"] = 18 * 86400
        status["queues"][0] |= rates
        route.fulfill(json=status)

    alone.push("emails", "x")
    page.route("**/status.json*", growing)
    page.goto(alone.url())
    advice = page.locator(".verdict p")
    expect(advice).to_contain_text("Lately, 30 jobs a minute came in and nothing went out. At this rate, the memory lasts")
    rates["in_per_second"] = 0
    expect(advice).to_contain_text("Nothing came in or went out in the last minute. The replicas are well.")
    page.unroute_all(behavior="ignoreErrors")


def test_failures_rank_above_a_pause_and_lead_to_their_errors(alone, page):
    alone.call("SetQueue", queue="news", paused=True)
    alone.push("news", *["x"] * 2000)
    alone.call("SetQueue", queue="failed")
    alone.call("SetQueue", queue="charges", policy={"deadQueue": "failed"})
    alone.keep(lambda: (alone.push("charges", "x"), alone.bury("charges", 1, "HTTP 503")), 0.3)
    page.goto(alone.url())
    expect(page.locator("h1")).to_have_text("Jobs fail in charges: 100 % of recent attempts")
    expect(page.locator(".also")).to_contain_text("news is paused: 2,000 jobs wait")
    page.locator(".verdict p").get_by_role("link", name="dead letters").click()
    expect(page.locator("#letters-0")).to_contain_text("HTTP 503")
    page.locator(".verdict p").get_by_role("link", name="dead letters").click()
    expect(page.locator("#items .matches")).to_contain_text("which died in charges")


def test_failing_jobs(cluster, page, look):
    cluster.push("emails", *[f'{{"to": "user{n}@example.com"}}' for n in range(7)], headers={"content-type": "text/json"})
    cluster.bury("emails", 5, "exit status 1: SMTP 550 no such mailbox")
    cluster.bury("emails", 2, "exit status 1: connection refused")
    cluster.call("SetQueue", queue="emails", maxAttempts=0)
    cluster.push("emails", "fails forever")
    cluster.keep(lambda: cluster.call("Release", leases=cluster.receive("emails", worker="mailer-1"), delay="0s"), 0.3)
    page.goto(cluster.url())
    expect(page.locator("h1")).to_have_text("Jobs fail in emails: 100 % of recent attempts")
    look("failing")
    page.get_by_role("link", name="dead jobs").click()
    expect(page.locator("#errors td:nth-child(2)")).to_have_text(["5", "2"])
    expect(page.locator("#errors td:nth-child(1)")).to_contain_text(["no such mailbox", "connection refused"])
    expect(page.locator("#items tbody tr")).to_have_count(7)
    look("dead")
    cells(page, "errors", "refused").get_by_role("link", name="6").click()
    expect(page.locator("h1")).to_have_text("Job 6 is dead after 1 attempt")
    expect(page.locator("#error pre")).to_have_text("exit status 1: connection refused")
    expect(page.locator("#headers dl")).to_have_text("content-typetext/json")
    expect(page.locator("#details")).to_contain_text("mailer-1")
    look("item")


@pytest.mark.provokes("ERR_CONNECTION", "ERR_EMPTY_RESPONSE")
def test_one_down_then_no_majority_then_none(cluster, page, look):
    cluster.flow("emails", 5, "mailer-1")
    cluster.push("reports", "monthly")
    cluster.receive("reports")
    page.goto(cluster.url())
    expect(page.locator("h1")).to_have_text("All is well")

    cluster.kill(1)
    expect(page.locator("h1")).to_have_text("Replica 1 is down; calls go on")
    expect(page.locator(".verdict")).to_contain_text("Start it before another one fails.")
    expect(page.locator("#replicas .critical")).to_have_text(["down"])
    expect(page.locator("#events")).to_contain_text("replica 1 is down")
    look("down")

    cluster.kill(2)
    expect(page.locator("h1")).to_have_text("Replicas 1 and 2 are down; no call is answered here")
    expect(page.locator(".verdict")).to_contain_text("one is enough")
    look("no-majority")
    page.locator("#queues").get_by_role("link", name="reports").click()
    expect(page.locator("#figures")).to_contain_text("leased1")
    expect(page.locator("#items")).to_contain_text("this replica does not serve")

    cluster.kill(0)
    expect(page.get_by_role("alert")).to_contain_text("Replica 0 does not answer.")
    expect(page).to_have_title(re.compile("^No response"))
    look("no-answer")

    cluster.start(0)
    cluster.start(2)
    expect(page.locator("#items tbody")).to_contain_text("monthly")
    expect(page.get_by_role("alert")).to_be_empty()


@pytest.mark.provokes("status of 429")
def test_full(start, page, look):
    cluster = start(replicas=1, flags=["--memory", "64MiB"])
    # Bodies this short stay in memory.
    for batch in (100, 1):
        with pytest.raises(Refused, match="ITEMS_FULL"):
            for _ in range(10_000):
                cluster.push("imports", *["x" * 250] * batch, group="tenant")
    page.goto(cluster.url())
    expect(page.locator("h1")).to_have_text("The queues are full; pushes are refused")
    expect(page.locator("#room")).to_contain_text(re.compile(r"\((99|100) %\)"))
    look("full")

    press(page, "Send a job")
    page.get_by_label("Queue", exact=True).fill("imports")
    page.get_by_label("Body").fill("y" * 250)
    page.get_by_text("Headers and options").click()
    page.get_by_label("Group").fill("tenant")
    press(page, "Send")
    expect(page.locator("dialog .error")).to_contain_text("memory")
    expect(page.get_by_label("Queue", exact=True)).to_have_value("imports")


def test_why_a_queue_does_not_move(alone, page, look):
    alone.call("SetQueue", queue="leases", policy={"maxLeased": 1})
    alone.call("SetQueue", queue="rate", policy={"maxPerHour": 1})
    alone.call("SetQueue", queue="small", policy={"maxItems": "3"})
    alone.call("SetSchedule", schedule={"queue": "groups", "name": "nightly", "cron": "30 2 29 2 *", "timeZone": "Europe/Berlin"})
    for queue in ("leases", "rate", "small", "groups"):
        alone.push(queue, "a", "b", "c", **({"group": "tenant-7"} if queue == "groups" else {}))
        alone.receive(queue, 3, "worker-1")
    for queue, headline, setting in [
        ("leases", "leases is at its limit of leases: 2 jobs wait", "Concurrency limit1"),
        ("rate", "rate is at its rate limit: 2 jobs wait", "Rate limit1 an hour"),
        ("small", "small is at its limit; pushes are refused", "Max jobs3"),
        ("groups", "The groups of groups are blocked: 2 jobs wait", "Concurrency per group1"),
    ]:
        page.goto(alone.url(f"#/queues/{queue}"))
        expect(page.locator("h1")).to_have_text(headline)
        expect(page.locator("#settings")).to_contain_text(setting)
    expect(cells(page, "schedules", "nightly")).to_contain_text(["30 2 29 2 * Europe/Berlin", re.compile(r"^in \d")])
    expect(cells(page, "items", "leased")).to_contain_text(["group tenant-7worker worker-1"])
    look("groups")


def test_queues_in_trouble_stand_at_the_top(alone, page):
    alone.call("SetQueue", queue="a-idle")
    alone.push("b-dead", "x", delay="0.001s", ttl="0.001s")
    alone.call("SetQueue", queue="c-paused", paused=True)
    alone.push("c-paused", "x")
    page.goto(alone.url())
    expect(page.locator("#queues .name")).to_have_text(["c-paused", "b-dead", "a-idle"])
    page.get_by_role("link", name="name", exact=True).click()
    expect(page.locator("#queues .name")).to_have_text(["a-idle", "b-dead", "c-paused"])


def test_rates_are_shown_with_their_periods(alone, page):
    for count, period, shown in [(500, "86400s", "500 a day"), (1, "10s", "1 in 10 s"), (100, "60s", "100 a minute")]:
        alone.call("SetQueue", queue=period, policy={"rate": {"count": count, "period": period}})
        page.goto(alone.url(f"#/queues/{period}"))
        expect(page.locator("#settings")).to_contain_text(f"Rate limit{shown}")


def test_skipped_firings_are_shown(alone, page):
    """A real one takes up to a minute, so this changes the replica's answer."""

    def skipping(route):
        answer = route.fetch().json()
        answer["schedules"][0] |= {"skipped": "2", "lastSkippedTime": "2020-01-01T00:00:00Z"}
        route.fulfill(json=answer)

    alone.call("SetSchedule", schedule={"queue": "q", "name": "sync", "cron": "0 0 29 2 *"})
    page.route("**/ListSchedules*", skipping)
    page.goto(alone.url("#/queues/q"))
    expect(page.locator("#schedules")).to_contain_text(re.compile(r"2last .* ago.*holds its deduplication key"))


def test_the_progress_of_a_copy(cluster, page, look):
    """A real copy is over too soon to be seen, so this changes the replica's answer."""

    def copying(route):
        status = route.fetch().json()
        status["replicas"][2] |= {"state": "catching_up", "copy_percent": 40, "behind": 335_000}
        route.fulfill(json=status)

    page.route("**/status.json*", copying)
    page.goto(cluster.url())
    expect(cells(page, "replicas", "catches up")).to_contain_text(["40 % copied", "335,000"])
    look("copy")
    page.unroute_all(behavior="ignoreErrors")


def test_each_finding_of_the_cluster_has_its_advice(alone, page, look):
    """Real ones need broken clocks and disks, so this changes the replica's answer."""
    findings = [
        ("note", "offload", "Offload loses datagrams", "Start the replicas with --no-offload."),
        ("warning", "clocks", "The clocks differ", "Set <b>them</b>\u202e."),
        ("warning", "disk_nearly_full", "The disk of replica 0 is 85% full", "Free space."),
        ("warning", "damaged_bodies", "Damaged bodies were found", "Check its disk."),
        ("critical", "of_a_later_release", "Bodies are lost", "See 'ftqueue queues' now."),
    ]

    def troubled(route):
        status = route.fetch().json()
        status["findings"] += [dict(zip(("severity", "kind", "headline", "advice"), one, strict=True)) for one in findings]
        route.fulfill(json=status)

    page.route("**/status.json*", troubled)
    page.goto(alone.url())
    expect(page.locator("h1")).to_have_text("Bodies are lost")
    expect(page.locator(".verdict p")).to_have_text("See ftqueue queues now.")
    expect(page.locator(".verdict code")).to_have_text(["ftqueue queues", "--no-offload"])
    expect(page.locator(".also li")).to_contain_text([r"differ. Set <b>them</b>\u{202e}.", "Free space.", "its disk", "Offload"])
    look("findings")
    page.unroute_all(behavior="ignoreErrors")
