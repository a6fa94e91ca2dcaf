// A wait is no outcome: what a function, a hook and the process see of it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { type Job, Signal, WaitTimeout } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { bothWays, newApp, startCluster, until } from "./support.ts";

const { options } = await startCluster(1);
const onBoth = bothWays(options);
const [KEPT, NOW] = [{ keepResult: "1h" }, { timeout: 0 }] as const;

onBoth("no catch or finally sees a wait, and the job's signal aborts after the hooks", async (app, run, log) => {
  const child = app.task("child", { queue: "nobody" });
  const waits: ((job: Job) => Promise<unknown>)[] = [
    (job) => job.waitFor("paid", { timeout: "3d" }),
    (job) => job.waitForAny(["paid", "cancelled"]),
    (job) => job.sleep("1h"),
    (job) => job.sleepUntil(new Date(Date.now() + 3_600_000)),
    (job) => job.spawn("two", child, [{}, {}], { window: 1 }),
    (job) => job.spawn("one", child, [{}]).then(() => job.join()),
    (job) => Promise.allSettled([job.waitFor("paid")]),
  ];
  const seen: string[] = [];
  app.use({ aroundJob: (_, next) => next().then(() => seen.push("hook")) });
  const task = app.task("task", async ({ at }: { at: number }, job) => {
    job.signal.onabort = () => seen.push("abort");
    await waits[at]?.(job)
      .catch(() => seen.push("refund"))
      .finally(() => seen.push("finally"));
  });
  const ids = await task.sendMany(waits.map((_, at) => ({ at })));
  await run();
  assert.deepEqual(
    seen,
    waits.flatMap(() => ["hook", "abort"]),
  );
  for (const id of ids) assert.equal((await task.status(id)).error, "");
  assert.doesNotMatch(log.join(), /failed|went on/);
});

onBoth("a hook can wait too, and the hooks around it end", async (app, run) => {
  const seen: string[] = [];
  app.use({ aroundJob: (_, next) => next().then(() => seen.push("outer")) });
  app.use({ aroundJob: (job, next) => job.waitFor("go").then(next, () => seen.push("caught")) });
  const task = app.task("task", () => seen.push("task"));
  const id = await task.send({});
  await run();
  await task.signal(id, "go", null);
  await run();
  assert.deepEqual(seen, ["outer", "task", "outer"]);
});

onBoth("a wait in a race with a timer is refused, unless it need not wait", async (app, run) => {
  const timer = () => sleep(3_600_000, "late", { ref: false });
  const races = {
    race: (job: Job) => Promise.race([job.waitFor("paid"), timer()]),
    any: (job: Job) => Promise.any([timer(), job.sleep("2h").then(() => true)]),
    step: (job: Job) => Promise.race([job.step("quick", () => "done"), timer()]),
    all: (job: Job) => Promise.all([job.waitFor("paid")]),
  };
  const task = app.task("task", ({ kind }: { kind: keyof typeof races }, job): unknown => races[kind](job), KEPT);
  const send = (kind: keyof typeof races) => task.send({ kind });
  const [race, any, step, all, early] = [
    await send("race"),
    await send("any"),
    await send("step"),
    await send("all"),
    await send("race"),
  ];
  await task.signal(early, "paid", "early");
  await run();
  await assert.rejects(task.result(race, NOW), /wait 'paid' cannot be in a race.*give waitFor a timeout/);
  await assert.rejects(task.result(any, NOW), /sleep cannot be in a race/);
  assert.deepEqual([await task.result(step, NOW), await task.result(early, NOW)], ["done", "early"]);
  assert.equal((await task.status(all)).state, "waiting");
});

for (const then of ["returns", "throws", "makes a step"]) {
  onBoth(`a function that wins a hidden race and ${then} changes nothing, and the log says so`, async (app, run, log) => {
    const timer = Promise.withResolvers<void>();
    const task = app.task("task", async (_, job) => {
      const paid = async () => await job.waitFor("paid");
      await Promise.race([paid(), timer.promise]);
      if (then === "throws") throw new Error("too late");
      if (then === "makes a step") await job.step("refund", () => log.push("refunded"));
    });
    const id = await task.send({});
    await run();
    timer.resolve();
    await until("it warns", () => /went on during a wait.*give waitFor a timeout/.test(log.join()));
    assert.deepEqual([(await task.status(id)).state, log.includes("refunded")], ["waiting", false]);
  });
}

test("a worker that goes on keeps nothing of the runs that have left", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  const { app, queue } = newApp(options);
  const held: WeakRef<object>[] = [];
  app.use({ aroundJob: (_, next) => next() });
  const flow = async (_: object, job: Job) => {
    const local = new Uint8Array(1 << 16);
    held.push(new WeakRef(local), new WeakRef(job));
    await job.waitFor("never");
    return local.length;
  };
  await app.task("task", flow, { timeLimit: "1h" }).sendMany(Array.from({ length: 200 }, () => ({})));
  const stop = new AbortController();
  const running = app.run({ signal: stop.signal });
  await until("all wait", async () => held.length === 400 && !(await app.client.call("GetQueue", { queue })).queue.leased);
  const isCollected = async () => {
    await nextTurn();
    collect();
    return held.every((it) => !it.deref());
  };
  await until("all are collected", isCollected).finally(() => stop.abort());
  await running;
});

test("a wait for several signals gives the first with its type, and leaves the others", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const paid = new Signal<{ at: Date }>("paid", { revive: { at: "date" } });
  const cancelled = new Signal<string>("cancelled");
  const flow = async (_: object, job: Job) => {
    const got: { name: string; value: { at: Date } | string }[] = [];
    for (const _ of [1, 2]) got.push(await job.waitForAny([paid, cancelled]));
    const late = await job.waitForAny([paid, "other"], { timeout: "1d" }).catch((it) => it instanceof WaitTimeout && it.message);
    return [got, late];
  };
  const task = app.task("task", flow, KEPT);
  const id = await task.send({});
  await fake.run();
  assert.equal(await task.signal(id, cancelled, "why"), true);
  await task.signal(id, paid, { at: new Date(0) });
  await fake.run({ for: "1d" });
  const got = [
    { name: "cancelled", value: "why" },
    { name: "paid", value: { at: new Date(0) } },
  ];
  assert.deepEqual(await task.result(id, NOW), [got, "the signal 'paid' has not come in time, nor has 'other'"]);
});

test("a sleep until a time follows the fake's clock", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const task = app.task("task", async ({ time }: { time: Date }, job) => {
    await job.sleepUntil(new Date(-1));
    await job.sleepUntil(time);
  });
  const id = await task.send({ time: new Date(Date.now() + 2 * 86_400_000) });
  await fake.run({ for: "47h" });
  assert.equal((await task.status(id)).state, "delayed");
  await fake.run({ for: "2h" });
  assert.equal((await task.status(id)).state, "gone");
});
