// A deploy that renames or removes a task.

import assert from "node:assert/strict";
import { mock, test } from "node:test";
import type { AppOptions, QueueSettings } from "ftqueue";
import { newApp, startCluster } from "./support.ts";

const cluster = await startCluster(1);
const DAY = 86_400_000;
// Moves the clock that the notes go by.
let ahead = 0;
const real = Date.now;
mock.method(Date, "now", () => real() + ahead);

/** The releases of one app. Each task has a failure handler and 25 attempts. */
function shop(settings: QueueSettings = { keepKeys: "30d" }) {
  ahead = 0;
  const { app: operator, queue } = newApp(cluster.options);
  const release = (tasks: string[], more: AppOptions = {}) => {
    const { app, log } = newApp({ ...cluster.options, defaults: "0.6", queue, ...more });
    app.queue(queue, settings);
    for (const name of tasks) app.task(name, () => {}, { maxAttempts: 25, onFailure: () => {} });
    /** Runs a worker. Returns the names that the log tells to keep. */
    const start = () => app.run({ untilEmpty: true }).then(() => kept(log));
    return { app, log, start };
  };
  return { client: operator.client, queue, release, start: (...tasks: string[]) => release(tasks).start() };
}

function kept(lines: string[]): string {
  return lines.flatMap((line) => line.match(/keep the name '(\w+)'/)?.[1] ?? []).join();
}

for (const setting of ["keepKeys", "keyWindow"]) {
  test(`workers warn of a rename for the time of ${setting}`, async () => {
    const { start } = shop({ [setting]: "30d" });
    assert.equal(await start("bill", "mail"), "");
    assert.equal(await start("invoice", "mail"), "bill");
    // An old worker restarts.
    assert.equal(await start("bill", "mail"), "");
    ahead = 29 * DAY;
    assert.equal(await start("invoice", "mail"), "bill");
    ahead = 30 * DAY;
    assert.equal(await start("invoice", "mail"), "");
  });
}

test("without kept keys, only the first worker warns", async () => {
  const { start } = shop({});
  assert.deepEqual([await start("bill"), await start("invoice"), await start("invoice")], ["", "bill", ""]);
});

test("what is no rename", async () => {
  const { queue, release, start } = shop();
  assert.equal(await start("bill", "mail"), "");
  assert.equal(await release(["audit"], { name: "other" }).start(), "");
  assert.equal(await start("bill"), "");
  assert.equal(await start("bill", "sms"), "");
  for (const name of ["paid", "onPaid"]) {
    const next = release(["bill", "sms"]);
    next.app.task(name, () => {}, { topics: [`${queue}.paid`] });
    assert.equal(await next.start(), "");
  }
});

test("a rename is drift until it is declared", async () => {
  const { release, start } = shop();
  await release(["bill"]).app.declare();
  const { app, log } = release(["invoice"]);
  const drift = async () => kept((await app.drift()).map(({ message }) => message));
  assert.deepEqual([await drift(), await drift()], ["bill", "bill"]);
  await app.declare();
  assert.deepEqual([kept(log), await app.drift(), await start("invoice")], ["bill", [], ""]);
});

test("the rules of a removed task go after a day, unless it has jobs", async () => {
  const { client, queue, start } = shop();
  const deploy = async (expected: string[], ...tasks: string[]) => {
    await start(...tasks);
    const { onFailure, taskAttempts } = (await client.call("GetQueue", { queue })).queue;
    assert.deepEqual([onFailure?.toSorted(), Object.keys(taskAttempts ?? {}).sort()], [expected, expected]);
  };
  await deploy(["bill", "mail", "sms"], "bill", "mail", "sms");
  const { ids } = await client.call("Push", { queue, items: [{ headers: { task: "sms" }, delay: DAY }] });
  await deploy(["bill", "mail", "sms"], "bill");
  ahead = DAY + 1000;
  await deploy(["bill", "sms"], "bill");
  await client.call("RemoveItems", { queue, ids });
  await deploy(["bill"], "bill");
  // All libraries have this form.
  const { item } = await client.call("GetItem", { queue: `ftqueue.releases.${queue}`, key: `tasks/${queue}`, asText: true });
  assert.equal(item.text, '{"tasks":["bill"],"gone":{}}');
});

test("an app that keeps keys is told to have a name", async () => {
  for (const keepKeys of [0, DAY]) {
    const { start, log } = shop({ keepKeys }).release(["bill"], { name: "" });
    await start();
    assert.equal(/would lose them unnoticed: give the app a name/.test(log.join()), keepKeys > 0);
  }
});
