"""examples/shop, as its README runs it."""

import subprocess
import sys
from datetime import UTC, datetime, timedelta

from support import ROOT, TIMEOUT, counts, running, until

SHOP = ROOT / "examples" / "shop"


def test_the_shop(client):
    subprocess.run([sys.executable, "shop.py"], cwd=SHOP, check=True, timeout=TIMEOUT)
    with running("-m", "ftqueue", "shop:app", "--concurrency", "1", cwd=SHOP) as worker:
        lines = [worker.stdout.readline().strip() for _ in range(28)]
        # What the cluster sends at three in the morning.
        [nightly] = client.list_schedules("default")
        client.send(
            "default", nightly.item.body, headers=nightly.item.headers, due_time=datetime(2020, 1, 2, tzinfo=UTC)
        )
        until(lambda: "the sales before 2020-01-02" in worker.stdout.readline())
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0

    def of(kind):
        return [line.rpartition(": ")[2] for line in lines if line.startswith(kind)]

    assert of("mail to ada") == ["thank you for order 7", "your invoice 7.pdf"]
    assert of("invoice") == ["invoice for order 7"]
    assert of("payment") == ["paid"]
    assert of("webhook") == ["placed", "paid", "shipped"]
    assert [line for line in lines if line.startswith("export")].index("export for small: page 0") <= 1
    assert (nightly.cron, nightly.time_zone) == ("0 3 * * *", "Europe/Berlin")
    assert counts(client, "mail") == (0, 0, 1, 0)
    assert client.get_item("mail", key="review-7").due_time > datetime.now(UTC) + timedelta(days=2)
    assert client.send("invoices", "{}", key="invoice-7") is None
