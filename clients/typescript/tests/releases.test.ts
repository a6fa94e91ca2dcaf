// Deploys of a named app. The workers' rounds come sooner here.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { mock, test } from "node:test";
import { type AppOptions, CallError, type QueueSettings } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp, startCluster, until } from "./support.ts";

const cluster = await startCluster(1, { secure: true });
const real = setTimeout;
mock.method(globalThis, "setTimeout", (action: () => void, ms: number) => real(action, ms === 10_000 ? 100 : ms));

/** The releases of one app. `version` names their schedule and their topic. */
function shop(options: AppOptions = cluster.options) {
  const { app: operator, queue: name } = newApp(options);
  const release = (version: string, settings: QueueSettings = {}, { queue = name, ...more }: AppOptions = {}) => {
    const { app, log } = newApp({ ...options, name, queue, ...more });
    if (!options.endpoints) app.client = { call: (...all) => operator.client.call(...all), close() {} };
    app.queue(queue, settings);
    const task = app.task(version, () => {}, { topics: [`${name}.${version}`] });
    task.schedule("@yearly", {}, { key: "nightly" });
    const start = async () => {
      const stop = new AbortController();
      const running = app.run({ signal: stop.signal });
      await until("the worker has begun", () => log.some((line) => line.includes("runs up to")));
      return () => Promise.resolve(stop.abort()).then(() => running);
    };
    return { app, log, task, start, once: () => app.run({ untilEmpty: true }) };
  };
  const stored = async (queue = name) => {
    const { schedules } = await operator.client.call("ListSchedules", { queue });
    const { subscriptions } = await operator.client.call("ListSubscriptions", { queue });
    const { policy } = (await operator.client.call("GetQueue", { queue })).queue;
    return `${schedules.map((it) => it.name)} ${subscriptions.map((it) => it.pattern.split(".")[1])} ${policy?.maxLeased}`;
  };
  const notes = async () => (await operator.client.call("ListItems", { queue: `ftqueue.releases.${name}`, asText: true })).items;
  return { operator, name, release, stored, notes };
}

test("a rolling deploy, an old worker that restarts, and a rollback", async () => {
  const { operator, name: queue, release, stored } = shop();
  await operator.client.call("SetQueue", { queue, policy: { maxLeased: 9 } });
  await operator.client.call("SetSchedule", { schedule: { queue, name: "manual", cron: "@yearly" } });
  const stopOld = await release("old", { maxLeased: 1 }).start();
  assert.equal(await stored(), "manual,old old 1");
  const stopNew = await release("new").start();
  assert.equal(await stored(), "manual,new new,old 9");

  const restarted = release("old", { maxLeased: 1 });
  await restarted.once();
  assert.equal(await stored(), "manual,new new,old 9");
  assert.match(restarted.log.join(), /keeps the settings and schedules of a newer release/);

  await stopNew();
  await until("the old release has taken over", async () => (await stored()) === "manual,old old 1");
  await stopOld();
  assert.equal(await stored(), "manual,old old 1");
});

test("a deploy says once what it has deleted", async () => {
  const { release, notes } = shop();
  const stopOld = await release("old").start();
  const { start, log } = release("new");
  const stopNew = await start();
  await stopOld();
  await until("the old note is gone", async () => (await notes()).filter(({ key }) => key.startsWith("stored/")).length === 1);
  await stopNew();
  assert.deepEqual(log.join().match(/deleted the \w+/g), ["deleted the schedule", "deleted the subscription"]);
});

test("a renamed topic stays subscribed while old workers run, unless the new pattern covers it", async () => {
  for (const [version, oldRuns, topics] of [
    ["new", true, "new,old"],
    ["new", false, "new"],
    ["*", true, "*"],
  ] as const) {
    const { release, stored } = shop();
    const stopOld = await release("old").start();
    if (!oldRuns) await stopOld();
    const stopNew = await release(version).start();
    assert.equal(await stored(), `${version} ${topics} 0`);
    await Promise.all([stopOld(), stopNew()]);
  }
});

test("drift shows a subscription that another app shares, and one that a moved subscriber has left behind", async () => {
  const { operator, name: queue, release } = shop();
  const drift = async (of: ReturnType<typeof release>, text: string) =>
    (await of.app.drift()).flatMap((it) => (it.message.includes(text) ? it.queue : []));
  const stop = await release("paid").start();
  const [other, moved] = [release("paid", {}, { name: `${queue}-other` }), release("paid", {}, { queue: `${queue}-own` })];
  await other.app.declare();
  assert.match(other.log.join(), /a queue of its own/);
  assert.deepEqual([await drift(other, "a queue of its own"), await drift(moved, "ftqueue unsubscribe")], [[queue], []]);
  await stop();
  assert.deepEqual(await drift(moved, "ftqueue unsubscribe"), [queue]);
  await operator.client.call("Unsubscribe", { queue, pattern: `${queue}.paid` });
  assert.deepEqual(await drift(moved, "ftqueue unsubscribe"), []);
});

test("settings return to their values from beneath an override, and the notes are those of Python", async () => {
  const { operator, name: queue, release, notes } = shop();
  const policy = { rate: { count: 9, period: 60_000, burst: 3 }, maxLeased: 4 };
  const before = (await operator.client.call("SetQueue", { queue, leaseDuration: "30s", policy })).queue;
  await operator.client.call("SetQueue", { queue, asOverride: true, policy: { maxLeased: 1 } });
  const others = { ratePerGroup: policy.rate, keepDead: "1h", exemptWakes: true } as const;
  const old = release("old", { lease: "5s", maxAttempts: 3, maxPerHour: 5, maxLeased: 2, ...others });
  await old.once();
  const texts = new Map((await notes()).map(({ key, text }) => [key, JSON.parse(`${text}`)]));
  assert.deepEqual(texts.get(`setting/rate/${queue}`), { queue, setting: "rate", value: [9, 60, 3] });
  assert.deepEqual(texts.get(`setting/lease/${queue}`), { queue, setting: "lease", value: 30 });
  assert.deepEqual(texts.get(`setting/max_leased/${queue}`), { queue, setting: "max_leased", value: 4 });
  await release("new").once();
  assert.deepEqual((await operator.client.call("SetQueue", { queue, clearOverrides: ["*"] })).queue, before);
});

test("a worker without permissions on the notes warns, and undoes nothing", async () => {
  const { name, release, stored, notes } = shop();
  const [token, tokenFile] = [`ftq_${"a".repeat(43)}`, cluster.file("plain.token")];
  const rights = ["push", "work", "read", "manage", "publish", "subscribe"].map((right) => `${right} = ["${name}*"]`);
  const hash = createHash("sha256").update(token).digest("hex");
  writeFileSync(tokenFile, token);
  appendFileSync(cluster.file("callers.toml"), `\n[callers.plain]\ntokens = ["sha256:${hash}"]\n${rights.join("\n")}\n`);
  await release("old").once();
  const before = await notes();
  const { app, log, once } = release("new", {}, { tokenFile });
  await until("the caller is known", () => app.client.call("GetQueue", { queue: name }).catch(() => false));
  await once();
  assert.equal(await stored(), "new,old new,old 0");
  assert.match(
    log.join(),
    /can leave old schedules .* cannot use ftqueue.releases.* give the worker push, work, read and manage/,
  );
  assert.deepEqual(
    (await notes()).map(({ id }) => id),
    before.map(({ id }) => id),
  );
});

test("a killed worker counts until it has been silent, and notes outlast a year and nonsense", async () => {
  const { operator, name, release, stored, notes } = shop({});
  const fake = new Fake(operator);
  await release("old").once();
  const killed = release("new");
  const { call } = killed.app.client;
  killed.app.client.call = (method, request) =>
    Object(request).key?.startsWith("worker/") ? Promise.reject(new Error("killed")) : call(method, request);
  await killed.once();
  const nonsense = ['{"release":1,"queues":[]}', '{"release":"x","queues":3}', "{"].map((text, at) => ({
    text,
    key: `release/${at}`,
  }));
  const setting = { key: "setting/x", text: JSON.stringify({ queue: name, setting: "lease", value: "soon" }) };
  await call("Push", { queue: `ftqueue.releases.${name}`, items: [...nonsense, setting] });
  await release("old").once();
  assert.equal(await stored(), "new new 0");
  fake.advance("366d");
  await release("old").once();
  assert.equal(await stored(), "old old 0");
  assert.deepEqual(new Set((await notes()).map(({ state }) => state)), new Set(["STATE_DELAYED"]));
});

test("a queue that a release no longer has is undone, also after a deploy step", async () => {
  const { operator, name, release, stored } = shop({});
  new Fake(operator);
  await release("one").once();
  const second = release("two", { maxLeased: 2 });
  await second.app.declare();
  await second.once();
  assert.equal(await stored(), "two two 2");
  const third = release("three", {}, { queue: "other" });
  await third.once();
  assert.equal(await stored(), "two two 2", "it shares no queue, so it can be another app");
  const fourth = release("four", {}, { queue: "other" });
  fourth.app.queue("both", {});
  second.app.queue("both", {});
  await second.once();
  await fourth.once();
  assert.deepEqual([await stored(name), await stored("other")], ["  0", "four four 0"]);
});

test("a renamed schedule gets its key once the old one is deleted, and works without room for notes", async () => {
  const { operator, name: queue, release } = shop({});
  new Fake(operator);
  const schedules = async () => (await operator.client.call("ListSchedules", { queue })).schedules;
  await release("old").once();
  // The two share their keys.
  const [old] = await schedules();
  await operator.client.call("SetSchedule", { schedule: { ...old, item: { ...old?.item, keyScope: "new" } } });
  await release("new").once();
  assert.deepEqual(
    (await schedules()).map(({ name, item }) => [name, item?.key]),
    [["new", "nightly"]],
  );
  const { app, log, once } = release("third");
  const { call } = app.client;
  const full = new CallError("no room", "RESOURCE_EXHAUSTED", "ITEMS_FULL");
  app.client.call = (method, request) => (method === "Push" ? Promise.reject(full) : call(method, request));
  await once();
  assert.deepEqual([(await schedules()).length, /cannot use .*no room/.test(log.join())], [2, true]);
});

test("the jobs of a renamed cron task do not hold up its group", async () => {
  const { operator, name: queue, release } = shop();
  const { client } = operator;
  const states = async () => (await client.call("ListItems", { queue })).items.map(({ state }) => state.slice(6)).join();
  const old = release("old");
  old.app.task("sweep", () => {}, { group: "g" }).schedule("@yearly", {});
  await old.once();
  const fired = { headers: { task: "sweep" }, group: "g" };
  await client.call("Push", { queue, items: [fired, fired, { ...fired, group: "other", delay: "1h" }] });
  const leases = (await client.call("Receive", { queues: [queue] })).items.map(({ lease }) => lease);
  const renamed = release("new");
  const cleanup = renamed.app.task("cleanup", () => {}, { group: "g" });
  await cleanup.send({});
  const stop = await renamed.start();
  try {
    assert.equal(await states(), "LEASED,DEAD,DELAYED,READY");
    await client.call("Release", { leases, untried: true, delay: "1h" });
    await until("the renamed task has run", async () => (await states()) === "DEAD,DEAD,DELAYED");
  } finally {
    await stop();
  }
});

for (const hasRun of [false, true]) {
  test(`a rollback makes up the firing of a renamed task only if it is missed (it has run: ${hasRun})`, async () => {
    const { operator, name: queue, release } = shop();
    const { client } = operator;
    const jobs = async () => (await client.call("ListItems", { queue })).items;
    await release("old").once();
    await client.call("SetQueue", { queue, policy: { keepKeys: "1h" } });
    await release("old").task.send({}, { key: "nightly" });
    await release("old").once();
    await release("new").once();
    const [schedule] = (await client.call("ListSchedules", { queue })).schedules;
    const setCron = (cron: string) =>
      client.call("SetSchedule", { schedule: { queue, name: "new", item: schedule?.item, cron } });
    await setCron("@every 1s");
    await until("it has fired", async () => (await jobs()).length > 0);
    const fired = (await setCron("@yearly")).schedule?.lastTime;
    await client.call("SetQueue", { queue, paused: true });
    if (hasRun) await client.call("RemoveItems", { queue, state: "STATE_READY" });
    const stops = await Promise.all([release("old").start(), release("old").start()]);
    await Promise.all(stops.map((stop) => stop()));
    const madeUp = (await jobs()).flatMap((job) => (job.headers.task === "old" ? [job.dueTime] : []));
    assert.deepEqual(madeUp, hasRun ? [] : [fired]);
  });
}
