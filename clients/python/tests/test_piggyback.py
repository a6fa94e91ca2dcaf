"""Acks that go with a Receive."""

import asyncio
from typing import Any

import pytest
from support import counts, until

import ftqueue
from ftqueue._plain.session import Session

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.mark.parametrize("is_refused", [False, True])
def test_a_backlog_needs_no_call_for_acks_and_no_job_is_held_in_advance(
    client: ftqueue.Client, monkeypatch: pytest.MonkeyPatch, is_refused: bool
) -> None:
    app, call, methods, leased = ftqueue.App(), Session.call, [], []

    def watched(session: Session, method: str, request: Any, **options: Any) -> Any:
        methods.append(method)
        if is_refused and method == "Receive" and request.acks:
            raise ftqueue.Denied("refused")
        return call(session, method, request, **options)

    @app.task
    async def note(job: ftqueue.Job) -> None:
        leased.append(counts(client, "default")[1])

    note.send_many([{}] * 20)
    monkeypatch.setattr(Session, "call", watched)
    if is_refused:
        with pytest.raises(ftqueue.Denied):
            app.run(concurrency=4, until_empty=True)
    else:
        app.run(concurrency=4, until_empty=True)
    assert leased == [4] * (4 if is_refused else 20)
    assert (counts(client, "default"), "Ack" in methods) == ((20 - len(leased), 0, 0, 0), is_refused)


def test_an_ack_does_not_wait_for_a_receive_that_waits(client: ftqueue.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ftqueue._tasks.worker._WAIT", 600)
    app = ftqueue.App()

    @app.task
    def outlast_the_backlog(job: ftqueue.Job) -> None:
        until(lambda: client.status().get("open_calls"))

    async def main() -> None:
        worker = asyncio.create_task(app.work(stop=(stop := asyncio.Event())))
        await asyncio.to_thread(until, lambda: counts(client, "default") == (0, 0, 0, 0))
        stop.set()
        await worker

    outlast_the_backlog.send()
    asyncio.run(main())
