"""How fast the page is with many queues, and what it costs the replica that serves it."""

import argparse
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from browser import DESKTOP, chromium
from cluster import HttpReplicas, item

# The most queues in one Commit.
BATCH = 8


def fill(cluster, queues):
    def commit(first):
        names = [f"tenant-{number}" for number in range(first, min(first + BATCH, queues))]
        cluster.call("Commit", pushes=[{"queue": name, "items": [item("job")]} for name in names])

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(commit, range(0, queues, BATCH)))
    assert cluster.request("/status.json")["totals"]["queues"] == queues


def cpu_seconds(pid):
    """Of all threads that the process has now. Those of a replica last as long as it does."""
    tasks = Path(f"/proc/{pid}/task").iterdir()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9


def cpu_percent(pid, seconds, wait):
    before, started = cpu_seconds(pid), time.monotonic()
    wait(seconds)
    return 100 * (cpu_seconds(pid) - before) / (time.monotonic() - started)


def load_ms(browser, url, selector):
    """From the request of a new tab with an empty cache until the selector is there, by the tab's clock."""
    with browser.new_context(viewport=DESKTOP) as context:
        page = context.new_page()
        page.add_init_script(f"""window.drawn = new Promise((resolve) => new MutationObserver(
            () => document.querySelector("{selector}") && resolve(performance.now())
        ).observe(document, {{ childList: true, subtree: true }}))""")
        page.goto(url)
        page.wait_for_selector(selector)
        return page.evaluate("drawn")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--queues", type=int, default=100_000)
    parser.add_argument("--seconds", type=int, default=30, help="how long each measurement of the CPU takes")
    options = parser.parse_args()
    last = f"tenant-{options.queues - 1}"
    views = [
        ("overview", "", "#queues td"),
        ("search", f"#/?prefix={last}", "#queues td"),
        ("a queue", f"#/queues/{last}", "#items td"),
        ("workers", "#/workers", "#workers"),
    ]
    with tempfile.TemporaryDirectory() as folder, HttpReplicas(options.binary, Path(folder), history_step=None) as cluster:
        fill(cluster, options.queues)
        replica = cluster.pid(0)
        # Lets snapshots end, and the history take in the new queues.
        time.sleep(options.seconds)
        idle = cpu_percent(replica, options.seconds, time.sleep)
        print(f"3 replicas, {options.queues:,} queues with a job each. Without a page, replica 0 uses {idle:.2f} % of a core.")
        print(
            "| view | drawn after (median of 5) | replica's CPU while it is open | more than without |\n| --- | --- | --- | --- |"
        )
        with chromium() as browser:
            for name, fragment, selector in views:
                drawn = statistics.median(load_ms(browser, cluster.url(fragment), selector) for _ in range(5))
                with browser.new_page(viewport=DESKTOP) as page:
                    page.goto(cluster.url(fragment))
                    page.wait_for_selector(selector)
                    busy = cpu_percent(replica, options.seconds, lambda seconds: page.wait_for_timeout(1000 * seconds))
                print(f"| {name} | {drawn:.0f} ms | {busy:.2f} % | {busy - idle:+.2f} % |", flush=True)


if __name__ == "__main__":
    main()
