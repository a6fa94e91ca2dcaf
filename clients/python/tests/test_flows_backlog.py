"""Backlogs of flows that a replica's memory cannot hold at once."""

import asyncio
import contextlib
import logging

import pytest
from support import TIMEOUT

import ftqueue
from ftqueue.testing import Cluster, redirect_apps


@contextlib.contextmanager
def replica(**variables):
    cluster = Cluster(1)
    cluster._variables |= variables
    with cluster, redirect_apps(client := cluster.client(timeout=30)):
        yield client


def work_until(app, is_over, **options):
    async def main():
        working = asyncio.create_task(app.work(stop=(stop := asyncio.Event()), **options))
        async with asyncio.timeout(4 * TIMEOUT):
            while not working.done() and not await asyncio.to_thread(is_over):
                await asyncio.sleep(0.1)
        stop.set()
        await working

    asyncio.run(main())


def test_a_backlog_of_parents_drains_early_flows_first_and_leaves_room(caplog):
    caplog.set_level(logging.INFO, "ftqueue")
    app, ran, finished = ftqueue.App(), [], []

    @app.task
    async def child(job, text):
        ran.append(job.id)

    @app.task
    async def parent(job):
        await job.join_async(await job.spawn_async("parts", [child.child("x" * 180)] * 50))
        finished.append(len(ran))

    def is_over():
        # This queue is large, so it gets none of the last 2 % of the memory. A refusal raises.
        client.remove_items("more", ids=[client.send("more", "x" * 250)])
        return len(finished) == 18

    with replica(FTQUEUE_MEMORY="64MiB") as client:
        # Annotations are the cheapest way to take memory. With other jobs, they leave room for only some of the children.
        for number in range(280):
            client.set_queue(f"other.ballast-{number}", annotations={"text": "x" * 64_000})
        for queue in ("other", "more"):
            with pytest.raises(ftqueue.Full):
                while True:
                    client.push(queue, ["x" * 250] * 100)
        client.remove_items("more", ids=range(1, 3501))
        parent.send_many([{}] * 18)
        work_until(app, is_over, raise_errors=True)
    assert "no child fits into" in caplog.text
    assert sorted(set(ran)) == sorted(ran) and len(ran) == 900 and finished[0] < 300


def test_jobs_whose_checkpoints_have_filled_the_disk_can_finish(caplog):
    caplog.set_level(logging.INFO, "ftqueue")
    app, finished = ftqueue.App(), set()

    @app.task
    async def task(job):
        await job.step_async("long", str, "x" * 60_000)
        if not was_full:
            raise ftqueue.Snooze(3600)
        await job.step_async("short", int)
        finished.add(job.id)

    def is_over():
        nonlocal was_full
        if was_full := was_full or "no space for a checkpoint" in caplog.text:
            client.change_items("default", "retry_now", ftqueue.Filter(state="delayed"))
        return len(finished) == 400

    was_full = False
    with replica(FTQUEUE_MEMORY="256MiB", FTQUEUE_DISK_QUOTA="24MiB") as client:
        task.send_many([{}] * 400)
        work_until(app, is_over, raise_errors=True, concurrency=100)
