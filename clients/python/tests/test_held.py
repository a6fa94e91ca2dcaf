"""An app with the present defaults, on a cluster whose upgrade from 0.5.0 is held."""

import logging
import time
from collections.abc import Iterator
from typing import Any

import pytest

import ftqueue
from ftqueue.testing import Cluster


class HeldCluster(Cluster):
    def start(self, replica: int, *flags: str) -> None:
        super().start(replica, "--hold-upgrade", *flags)


@pytest.fixture
def held() -> Iterator[Cluster]:
    with HeldCluster(1) as cluster:
        yield cluster


def test_jobs_run_and_what_is_not_active_fails_at_once(held: Cluster, caplog: pytest.LogCaptureFixture) -> None:
    app = ftqueue.App(held.endpoints, name="shop", defaults="0.6", timeout=600)

    @app.task(max_attempts=50, key="{page}", on_failure=lambda job, failure, arguments: None)
    def render(job: ftqueue.Job, page: int) -> int:
        if job.attempts == 1:
            raise ftqueue.Retry("busy", delay=0.1)
        return page

    @app.task(keep_result=600, key="{pages}")
    def book(job: ftqueue.Job, pages: int) -> int:
        first = job.step("first", lambda: 100)
        return first + sum(job.join(job.spawn("pages", [render.child(page=n) for n in range(pages)])))

    @app.task(cron="@yearly", topics="order.*")
    def nap(job: ftqueue.Job, **_: Any) -> None:
        job.sleep(1)

    began = time.monotonic()
    id, napping = book.send(pages=3), nap.send()
    assert id and napping and book.send(pages=3) is None
    with caplog.at_level(logging.WARNING, "ftqueue"):
        held.run(app, raise_errors=False)
    assert book.result(id, timeout=0) == 103
    assert "get no on_failure" in caplog.text and "the upgrade is held" in caplog.text
    assert "finish the upgrade" in nap.status(napping).error
    with pytest.raises(ftqueue.Error, match="the upgrade is held") as refused:
        nap.signal(napping, "go", 1)
    assert (refused.value.reason, refused.value.outcome) == ("UPGRADE_UNDER_WAY", "not_executed")
    # The worker's client has a timeout of 30 s. No refused call was repeated until then.
    assert time.monotonic() - began < 30
