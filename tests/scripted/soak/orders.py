"""The application's senders. Each kind of order is a method, which returns the value that its receipt must have."""

import asyncio
import json
import random
import time
from collections import Counter
from collections.abc import Awaitable, Callable

import ftqueue
from ledger import Ledger

LANGUAGES = ("python", "typescript", "go")
# In seconds, for a call and for a receipt. A majority always serves, so no call may fail.
PATIENCE = 300
TENANT_SECONDS = 5


def mails(release: int) -> list[str]:
    """The tasks that are new in a release."""
    return [f"mail-{release}-{kind}" for kind in range(20)]


class Orders:
    def __init__(self, endpoints: list[str]) -> None:
        self.app = ftqueue.App(endpoints, timeout=PATIENCE)
        self.client = self.app.async_client
        self.ledger = Ledger()
        self.placed = 0
        # The newest release that all languages run.
        self.release = 0
        # The open orders, by the release that was the newest when they were placed.
        self.open: Counter[int] = Counter()
        # When each release last finished an order in each language.
        self.last_work: dict[tuple[str, str], float] = {}

        def signature(job: ftqueue.Job, order: str) -> int: ...

        self._quote = self.app.task(signature, name="quote", keep_result=60)
        self._approval = self.app.task(signature, name="approval")

    async def place(self) -> None:
        kinds: dict[Callable[[str, str, int], Awaitable[int]], int] = {
            self.mail: 30, self.event: 15, self.quote: 15, self.flow: 15, self.approval: 10, self.doomed: 8, self.inbox: 6, self.slow: 1,
        }  # fmt: skip
        [kind], language = random.choices(list(kinds), list(kinds.values())), random.choice(LANGUAGES)
        self.placed += 1
        order, release = f"{language} {kind.__name__} {self.placed}", self.release
        self.open[release] += 1
        self.ledger.expect(order)
        try:
            await self.ledger.settle(order, await kind(language, order, self.placed), PATIENCE)
        except (ftqueue.Error, TimeoutError, AssertionError) as error:
            self.ledger.wrong.append(f"{order}: {error!r}")
        self.open -= {release: 1}

    async def collect(self) -> None:
        await self.client.set_queue("receipts", lease=10)
        receipts: list[ftqueue.Item] = []
        while True:
            receipts = list(await self.client.receive("receipts", max_items=100, acks=receipts, wait=5))
            for receipt in receipts:
                fields = json.loads(receipt.body)
                self.ledger.note(receipt.id, fields["order"], fields["value"])
                self.last_work[fields["order"].split()[0], fields["release"]] = time.monotonic()
            # Fewer and larger calls leave the processor to the workers.
            await asyncio.sleep(0.5 if len(receipts) < 100 else 0)

    async def mail(self, language: str, order: str, n: int) -> int:
        """Only the newest release has this task. The workers of the first one give it back."""
        text = "x" * random.choice([10, 100, 1000, 10_000])
        task = random.choice(mails(self.release))
        await self._send(language, task, {"order": order, "text": text}, group=tenant(), delay=random.choice([0, 10]))
        return len(text)

    async def event(self, language: str, order: str, n: int) -> int:
        await self.app.publish_async(f"{language}.{tenant()}", {"order": order, "n": n})
        return n

    async def quote(self, language: str, order: str, n: int) -> int:
        id = await self._send(language, "quote", {"order": order, "n": n}, key=order)
        # It fails once, so earlier looks would find nothing.
        await asyncio.sleep(3)
        result = await self._quote.using(queue=language).result_async(id, timeout=PATIENCE)
        assert result == 2 * n, f"its result is {result}"
        return 2 * n

    async def flow(self, language: str, order: str, n: int) -> int:
        await self._send(language, "flow", {"order": order, "n": n}, group=tenant())
        return 2 * n + 3

    async def approval(self, language: str, order: str, n: int) -> int:
        id = await self._send(language, "approval", {"order": order})
        await asyncio.sleep(random.choice([0, 20]))
        await self._approval.using(queue=language).signal_async(id, "approved", n)
        return n

    async def doomed(self, language: str, order: str, n: int) -> int:
        await self._send(language, "doomed", {"order": order, "n": n})
        return -n

    async def slow(self, language: str, order: str, n: int) -> int:
        await self._send(language, "slow", {"order": order, "n": n})
        return n

    async def inbox(self, _: str, order: str, n: int) -> int:
        """A tenant's own prefix, queue, subscription and schedule. Only `max_idle` removes them."""
        queue = f"{tenant()}.inbox"
        await self.client.set_queue(queue, max_idle=30, lease=10)
        await self.client.subscribe(queue, queue)
        await self.client.set_schedule(queue, "digest", "@yearly")
        await self.client.publish(queue, json.dumps({"order": order, "value": n, "release": ""}))
        # Each order takes one job, which can be that of another order.
        async with asyncio.timeout(PATIENCE):
            while True:
                for job in await self.client.receive(queue, worker=order):
                    try:
                        await self.client.commit([job], {"receipts": [job.body]})
                    except ftqueue.LeaseLost:
                        continue
                    return n

    async def _send(self, queue: str, task: str, arguments: dict[str, object], **options: object) -> int:
        id = await self.client.send(queue, json.dumps(arguments), headers={"task": task}, **options)
        assert id is not None, "it was skipped"
        return id


def tenant() -> str:
    """Tenants come and go. Three are active at a time."""
    return f"t{int(time.monotonic()) // TENANT_SECONDS + random.randrange(3)}"
