// What the package of 0.6.0 stored goes on, whether or not its app had the option `defaults`.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import * as ftqueue from "ftqueue";
import { startCluster, until } from "./support.ts";

const folder = new URL("../../../tests/released/format-7-typescript/", import.meta.url);
const { FOREIGN_TIME, RICH, SHOPS, shop } = await import(new URL("shop.mjs", folder).href);
const { time } = JSON.parse(readFileSync(new URL("recorded.json", folder), "utf8"));
// Results and keys last for up to 366 days. So the replica's clock begins a minute after the recording, when its sleeps are over.
const env = { FTQ_CLOCK_BEHIND: `${Math.max(Date.now() - Date.parse(time) - 60_000, 0)}` };
const { options } = await startCluster(1, { backup: fileURLToPath(new URL("all.backup", folder)), env });

for (const name of SHOPS as string[]) {
  test(`the app '${name}' finishes what it has stored`, async () => {
    const log: string[] = [];
    const logger = { info() {}, warn: (line: string) => log.push(line), error: (line: string) => log.push(line) };
    const made = shop(ftqueue, { ...options, name, queue: name, logger }, "new");
    const { app, mail, bill, order, sum, twins, times, total, index, broken, charge, receipts, failures } = made;
    const { client }: ftqueue.App = app;
    const result = (task: ftqueue.Task<object, unknown>, key: number) => task.result({ key: `${key}` }, { timeout: 0 });
    const isPlain = name === "plain";

    // Kept results, and the keys of finished and of waiting jobs. Those without a scope hold for all tasks.
    for (const job of [1n, { key: "1" }]) assert.deepEqual(await mail.result(job, { timeout: 0 }), { by: "old", ...RICH });
    assert.equal(await result(index, 11), "index by old");
    await assert.rejects(result(bill, 1), { name: "NoResult" });
    assert.deepEqual([await mail.send({ n: 1 }), await mail.send({ n: 13 }), await order.send({ n: 2 })], [null, null, null]);
    assert.equal((await bill.send({ n: 1 })) === null, isPlain);

    // Its skipped child had killed it.
    if (isPlain) assert.equal(await twins.retry({ key: "8" }), 1);
    for (const key of "233445") await order.signal({ key }, "answer", "late");
    for (const key of "78") await twins.signal({ key }, "answer", null);
    await times.signal({ key: "9" }, "answer", null);
    const isDone = async () => {
      await app.run({ untilEmpty: true });
      const { items } = await client.call("ListItems", { queue: name });
      const stuck = items.filter((it) => it.task !== "broken" && (it.state === "STATE_DEAD" || /other code/.test(it.lastError)));
      assert.deepEqual(stuck, []);
      return items.length === 1;
    };
    await until("all but the dead job are done", isDone);

    for (const [key, count, first] of [
      [2, 6, "early"],
      [3, 3, "late"],
      [4, 2, "late"],
      [5, 2, "early"],
    ] as const) {
      const results = Array.from({ length: count }, (_, n) => BigInt(n * n));
      assert.deepEqual(await result(order, key), {
        first: { by: "old", ...RICH },
        results,
        answers: [first, "late"],
        last: "new",
      });
    }
    assert.deepEqual([await result(sum, 6), await result(total, 10)], [130n, [0n, 1n, 4n, 9n]]);
    // A join gives what it gave in its first run: its verdict on a skipped child, and results that it did not revive.
    assert.deepEqual(await result(twins, 7), { first: 1, failed: Number(isPlain), skipped: 1 });
    assert.deepEqual(await result(twins, 8), { first: 1, failed: 0, skipped: 1 });
    assert.deepEqual(await result(times, 9), [FOREIGN_TIME, FOREIGN_TIME]);
    assert.deepEqual([await result(mail, 13), await result(index, 14)], [{ by: "new", ...RICH }, "index by new"]);
    assert.deepEqual([await result(charge, 15), receipts], ["charged", [15]]);
    assert.deepEqual(failures, [["failed", "12", { n: 12, at: RICH.at }]]);
    await broken.retry({ key: "12" });
    await app.run({ untilEmpty: true });
    assert.equal(await result(broken, 12), "mended");

    // The notes of the last deploy let this one undo what it no longer declares.
    assert.deepEqual(await app.drift(), []);
    assert.equal((await client.call("GetQueue", { queue: name })).queue.policy?.maxLeased, 9);
    const { items: notes } = await client.call("ListItems", { queue: `ftqueue.releases.${name}` });
    assert.deepEqual(
      notes.flatMap(({ key }) => (key.startsWith("setting/") ? key : [])),
      [`setting/keep_keys/${name}`],
    );
    assert.deepEqual(log, []);
  });
}
