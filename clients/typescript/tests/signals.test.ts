// Signals, failure handlers and changes of whole flows. Most run on a replica and on the fake.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { type App, type Failure, type Job, Reject, Signal, type Task, WaitTimeout } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { bothWays, newApp, startCluster, until } from "./support.ts";

const { options } = await startCluster(1);
const onBoth = bothWays(options);
const KEPT = { keepResult: "1h" } as const;

function asCount(value: unknown): number {
  return typeof value === "number" ? value : assert.fail("not a number");
}

function retryNow(app: App, queue: string, id: bigint | null): Promise<unknown> {
  return app.client.call("ChangeItems", { queue, action: "ACTION_RETRY_NOW", ids: [id ?? 0n] });
}

onBoth("signals arrive in order, once each, also early, and one that does not fit is passed over", async (app, run, log) => {
  const count = new Signal("count", { parse: asCount });
  const seen = new Signal<{ at: Date }>("seen", { revive: { at: "date" } });
  const task = app.task("task", async (_, job) => [await job.waitFor(count), await job.waitFor(count), await job.waitFor(seen)], {
    ...KEPT,
    maxAttempts: 1,
  });
  const id = await task.send({}, { key: "é".repeat(80) });
  const key = { key: "é".repeat(80) };
  for (const _ of [1, 2]) assert.equal(await task.signal(key, count, 1, { idempotencyKey: "k".repeat(80) }), false);
  await task.signal(id, "count", "two");
  await run();
  assert.match(log.join(), /'count' does not fit.*not a number/);
  await assert.rejects(task.signal(id, "seen", { at: new Date(0) }), /revive/);
  // The misfit has ended the cluster's wait.
  assert.equal(await task.signal(id, count, 2), false);
  await retryNow(app, task.queue, id);
  await run();
  const { state, signal, until } = await task.status(key);
  assert.deepEqual([state, signal, until], ["waiting", "seen", undefined]);
  assert.equal(await task.signal(id, seen, { at: new Date(0) }), true);
  await run();
  assert.deepEqual(await task.result(id, { timeout: 0 }), [1, 2, { at: new Date(0) }]);
  await assert.rejects(task.signal(id, count, 3), { reason: "ITEM_NOT_FOUND" });
});

onBoth("a signal that does not fit waits for the code of the next deploy", async (app, run) => {
  let count = new Signal<unknown>("count", { parse: asCount });
  const task = app.task("task", (_, job) => job.waitFor(count, { timeout: "1h" }), { ...KEPT, maxAttempts: 1 });
  const id = await task.send({});
  await run();
  await task.signal(id, "count", "partly");
  await run();
  const { item } = await app.client.call("GetItem", { queue: task.queue, id: id ?? 0n });
  assert.match(item.lastError, /^waits for a worker with other code: the signal 'count' does not fit: .*not a number/);
  assert.deepEqual([item.state, item.attempts], ["STATE_DELAYED", 0]);
  count = new Signal("count");
  await retryNow(app, task.queue, id);
  await run();
  assert.equal(await task.result(id, { timeout: 0 }), "partly");
});

test("the fake throws why a signal does not fit, and drops it after an hour or at the deadline", async () => {
  for (const [timeout, before, state] of [
    ["3d", "59m", "waiting"],
    ["30m", "29m", "dead"],
  ] as const) {
    const { app, log } = newApp();
    const fake = new Fake(app);
    const task = app.task("task", (_, job) => job.waitFor(new Signal("count", { parse: asCount }), { timeout }));
    const id = await task.send({});
    await task.signal(id, "count", "many");
    for (const pause of [before, "1m"] as const) {
      await assert.rejects(fake.run(), /'count' does not fit.*not a number/);
      fake.advance(pause);
    }
    await fake.run({ throwErrors: false });
    assert.equal((await task.status(id)).state, state);
    assert.match(log.join(), /drops a signal/);
  }
});

onBoth("a job goes on after a timeout and a sleep, between a spawn and its join", async (app, run) => {
  const child = app.task("child", () => 7);
  const timedOut = (error: unknown) => (error instanceof WaitTimeout ? "late" : Promise.reject(error));
  const task = app.task(
    "task",
    async (_, job) => {
      await job.spawn("one", child, [{}]);
      const first = await job.waitFor("approval", { timeout: 0 }).catch(timedOut);
      await job.sleep(0);
      return [first, await job.join(child), await job.waitFor("approval", { timeout: "1h" })];
    },
    KEPT,
  );
  const id = await task.send({});
  const waitsLong = async () => Date.parse((await task.status(id)).until ?? "") > Date.now() + 60_000;
  await until("it waits for the second time", () => run().then(waitsLong));
  await app.client.call("SendSignal", { queue: task.queue, id: id ?? 0n, name: "approval", text: "not JSON" });
  await run();
  assert.deepEqual(await task.result(id, { timeout: 0 }), ["late", [7], "not JSON"]);
});

test("sleeps and timeouts follow the fake's clock, and a dropped signal keeps the deadline", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const task = app.task("task", async (_, job) => {
    await job.sleep("1d");
    await job.waitFor(new Signal("count", { parse: asCount }), { timeout: "3d" });
  });
  const id = await task.send({});
  const states = [];
  for (const pause of ["0s", "23h", "1h", "2d", "1d"] as const) {
    fake.advance(pause);
    if (pause === "2d") await task.signal(id, "count", "many");
    await fake.run({ throwErrors: false });
    states.push((await task.status(id)).state);
  }
  assert.deepEqual(states, ["delayed", "delayed", "waiting", "delayed", "dead"]);
  assert.match((await task.status(id)).error, /'count' has not come in time/);
});

onBoth("the log says that a follow-up is not sent before a wait", async (app, run, log) => {
  const ask = app.task("ask", () => {});
  const task = app.task("task", (_, job) => {
    job.followUp(ask, {});
    return job.waitFor("approval");
  });
  await task.send({});
  await run();
  assert.match(log.join(), /waits for 'approval'.*follow-ups only when it is done/);
});

onBoth("a retry after a timeout waits again", async (app, run) => {
  let timeout = 0;
  const task = app.task("task", (_, job) => job.waitFor("approval", { timeout }), KEPT);
  const id = await task.send({});
  const state = () => run().then(async () => (await task.status(id)).state);
  await until("it has timed out", async () => (await state()) === "dead");
  timeout = 3_600_000;
  await task.retry(id);
  assert.equal(await state(), "waiting");
  await task.signal(id, "approval", 7);
  await run();
  assert.equal(await task.result(id, { timeout: 0 }), 7);
});

onBoth("a failure handler gets each death, with the arguments if they fit", async (app, run, log) => {
  const got: unknown[] = [];
  const onFailure = async ({ id, cause, error }: Failure, args: { at: Date } | undefined, job: Job) => {
    await job.sleep(0);
    got.push([id, cause, error.split(";")[0], args]);
  };
  const parse = (args: unknown) => (Object(args).at ? (args as { at: Date }) : assert.fail());
  const other = app.task("other", () => {});
  const task = app.task<{ at: Date }>("task", { parse }).handle(
    (_, job) => {
      job.followUp(other, {});
      throw new Reject("no");
    },
    { onFailure },
  );
  await app.declare();
  await task.send({ at: new Date(0) });
  const items = ["task", "task.on_failure"].map((name) => ({ key: name, headers: { task: name } }));
  await app.client.call("Push", { queue: task.queue, items });
  assert.equal(await task.cancel({ key: "task" }), 1);
  await until("both handlers have run", () => run().then(() => got.length >= 2));
  assert.deepEqual(got.sort(), [
    [1n, "failed", "no", { at: new Date(0) }],
    [2n, "cancelled", "cancelled", undefined],
  ]);
  assert.match((await app.client.call("GetJob", { queue: task.queue, id: 3n })).error, /only the cluster/);
  assert.match(log.join(), /none of its follow-ups.*onFailure/);
});

onBoth("a failure handler has the time limit of its task", async (app, run) => {
  let isStopped = false;
  const onFailure = async (_: Failure, __: unknown, job: Job) => {
    await once(job.signal, "abort", { signal: AbortSignal.timeout(20_000) });
    isStopped = job.signal.aborted;
  };
  const task = app.task("task", () => Promise.reject(new Reject("no")), { timeLimit: 50, onFailure });
  await app.declare();
  await task.send({});
  await run().catch(() => {});
  assert.ok(isStopped);
});

onBoth("a step that finishes after the time limit is not repeated", async (app, run) => {
  let charges = 0;
  const charge = (job: Job) => once(job.signal, "abort").then(() => ++charges);
  const task = app.task("task", (_, job) => job.step("charge", () => charge(job)), { timeLimit: 50 });
  const id = await task.send({});
  await until("it has ended an attempt", () => run().then(() => charges));
  const found = await app.client.call("GetItem", { queue: task.queue, id: id ?? 0n }).catch(() => undefined);
  assert.ok(!found || found.item.saved?.checkpoint?.length, "the job is done, or has saved its step");
  assert.equal(charges, 1);
});

onBoth("a worker declares its handlers in each queue, and only declare removes those that are gone", async (app, run) => {
  const task = app.task("task", () => {}, { onFailure: () => {} });
  app.task("plain", () => {}, { queue: `${task.queue}-b` });
  await app.client.call("SetQueue", { queue: task.queue, onFailure: { plain: true, foreign: true } });
  await run();
  const listed = async (queue: string) => (await app.client.call("GetQueue", { queue })).queue.onFailure.sort();
  assert.deepEqual([await listed(task.queue), await listed(`${task.queue}-b`)], [["foreign", "plain", "task"], ["task"]]);
  await app.client.call("SetQueue", { queue: `${task.queue}-b`, onFailure: { plain: true } });
  await app.declare();
  assert.deepEqual(await listed(`${task.queue}-b`), ["task"]);
});

test("a worker turns on a handler that an older deploy has turned off", async (t) => {
  const real = setTimeout;
  t.mock.method(globalThis, "setTimeout", (action: () => void, ms: number) => real(action, ms === 10_000 ? 50 : ms));
  const { app, queue } = newApp(options);
  app.task("task", () => {}, { onFailure: () => {} });
  await app.client.call("SetQueue", { queue });
  const stop = new AbortController();
  const running = app.run({ signal: stop.signal });
  const isOn = async () => (await app.client.call("GetQueue", { queue })).queue.onFailure.length;
  await until("it is declared", isOn);
  await app.client.call("SetQueue", { queue, onFailure: { task: false } });
  await until("it is declared again", isOn).finally(() => stop.abort());
  await running;
});

onBoth("the first cause survives nested joins, and a step in a catch is not lost silently", async (app, run, log) => {
  const level: Task<{ n: number }> = app.task("level", async ({ n }: { n: number }, job) => {
    if (!n) throw new Reject(`the disk is full ${"x".repeat(900)}`);
    await job.spawn("below", level, [{ n: n - 1 }]);
    await job.join().catch((error) => (error instanceof Reject ? job.step("undo", () => {}) : Promise.reject(error)));
  });
  const id = await level.send({ n: 8 });
  await run();
  assert.match(
    (await level.status(id)).error,
    /^1 of its children failed.*first is job 2 of task level: .*job 9 of task level: the disk is full/,
  );
  assert.match(log.join(), /step 'undo' does not run.*onFailure/);
});

onBoth("a cancelled flow shows no progress, fires no handler for idle children, and can start again", async (app, run) => {
  const failures: string[] = [];
  const onFailure = ({ task }: Failure) => failures.push(task);
  const child = app.task("child", () => {}, { delay: "1h", onFailure });
  let steps = 0;
  const parent = app.task(
    "parent",
    async (_, job) => {
      await job.step("count", () => steps++);
      await job.spawn("two", child, [{}, {}]);
    },
    { key: "flow", onFailure },
  );
  await parent.send({});
  await run();
  await assert.rejects(parent.cancel({ key: "flow" }, { children: false }), /children end with their parent/);
  assert.equal(await parent.cancel({ key: "flow" }), 3);
  await run();
  const { done, total } = await parent.status({ key: "flow" });
  assert.deepEqual([done, total, failures], [0, 2, ["parent"]]);
  await parent.retry({ key: "flow" }, { fromStart: true });
  await run();
  const { children } = await parent.status({ key: "flow" });
  assert.deepEqual([steps, children.live, children.dead + children.removed], [2, 2, 0]);
});

// The compiler is the test.
export async function mistakes(app: App, job: Job): Promise<unknown> {
  const size = app.task("size", ({ page }: { page: number }) => page, {
    // @ts-expect-error: the arguments may not fit
    onFailure: (_, args) => args.page,
  });
  const total = app.task("total", ({ results }: { results: string[] }) => results, { batch: true });
  const approval = new Signal<boolean>("approval");
  // @ts-expect-error: the field has another name
  await job.spawn("a", size, [{ pages: 1 }]);
  // @ts-expect-error: the results are numbers
  const texts: string[] = await job.join(size);
  // @ts-expect-error: a failed child leaves null
  const sizes: number[] = await job.join(size, { allowFailures: true });
  // @ts-expect-error: the last task takes other results
  total.after(size, [{ page: 1 }]);
  // @ts-expect-error: the value is a boolean
  await size.signal(1n, approval, "yes");
  // @ts-expect-error: the same
  const answer: string = await job.waitFor(approval);
  // @ts-expect-error: the handler takes other arguments
  app.task("other", ({ page }: { page: number }) => page, { onFailure: (_, args?: { page: string }) => args });
  return [texts, sizes, answer];
}
