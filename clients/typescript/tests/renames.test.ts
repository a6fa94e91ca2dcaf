// A deploy that renames, moves or removes a task.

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
    const { app, log } = newApp({ ...cluster.options, queue, ...more });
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
    ahead = 29 * DAY;
    assert.equal(await start("invoice", "mail"), "bill");
    ahead = 30 * DAY;
    assert.equal(await start("invoice", "mail"), "");
  });
}

test("the rollback of a rename warns while keys are kept", async () => {
  const { release, start } = shop();
  assert.deepEqual([await start("bill"), await start("invoice")], ["", "bill"]);
  assert.equal(kept((await release(["bill"]).app.drift()).map(({ message }) => message)), "invoice");
  assert.equal(await start("bill"), "invoice");
  ahead = 29 * DAY;
  assert.equal(await start("bill"), "invoice");
  ahead = 30 * DAY;
  assert.equal(await start("bill"), "");
});

test("a task that leaves its kept keys gets a warning", async () => {
  const { client, queue: name } = shop();
  const billing = (suffix: string) => {
    const made = newApp({ ...cluster.options, name, queue: `${name}.${suffix}` });
    made.app.queue(`${name}.${suffix}`, { keepKeys: suffix === "plain" ? 0 : "30d" });
    made.app.task("bill", () => {});
    return made;
  };
  const named = (lines: string[]) => lines.flatMap((it) => it.match(/(\w+): the task 'bill' has moved/)?.[1] ?? []).join();
  /** The queues that the check warns of. A worker must name the same. */
  const left = async (suffix: string) => {
    const { app, log } = billing(suffix);
    const checked = named((await app.drift()).map(({ message }) => message));
    await app.run({ untilEmpty: true });
    assert.equal(named(log), checked);
    return checked;
  };
  assert.deepEqual([await left("plain"), await left("bills"), await left("invoices")], ["", "", "bills"]);
  ahead = 29 * DAY;
  assert.equal(await left("invoices"), "bills");
  ahead = 30 * DAY;
  assert.deepEqual([await left("invoices"), await left("bills")], ["", "invoices"]);
  await billing("bills").app.declare();
  assert.equal(await left("bills"), "");
  // All libraries have this form.
  const { item } = await client.call("GetItem", { queue: `ftqueue.releases.${name}`, key: "moves/tasks", asText: true });
  assert.equal(item.text, `{"bill":{"${name}.bills":0}}`);
});

test("a rollback frees keys only in a queue that it uses", async () => {
  const { client, queue, release } = shop({});
  const deploy = async (settings?: QueueSettings) => {
    const { app, log, start } = release(["ping"]);
    if (settings) app.queue(`${queue}.bills`, settings);
    await start();
    const { policy } = (await client.call("GetQueue", { queue: `${queue}.bills` })).queue;
    return [policy?.keepKeys, policy?.keyWindow, policy?.maxLeased, log.filter((it) => /kept keys are freed/.test(it)).length];
  };
  assert.deepEqual(await deploy({ keepKeys: DAY, keyWindow: DAY, maxLeased: 3 }), [DAY, DAY, 3, 0]);
  assert.deepEqual(await deploy(), [DAY, DAY, 0, 0]);
  assert.deepEqual(await deploy({ maxLeased: 3 }), [0, 0, 3, 2]);
});

test("without kept keys, only the first worker warns", async () => {
  const { start } = shop({});
  assert.deepEqual([await start("bill"), await start("invoice"), await start("invoice")], ["", "bill", ""]);
  assert.equal(await start("bill"), "");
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
    assert.deepEqual([onFailure.toSorted(), Object.keys(taskAttempts).sort()], [expected, expected]);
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
