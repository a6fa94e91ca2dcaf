// tests/scripted/go/test_fakes.py compares each setting and option with a cluster. These tests add tasks and a worker.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Reject, Snooze } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp } from "./support.ts";

function faked() {
  const made = newApp();
  return { ...made, fake: new Fake(made.app) };
}

test("a rate per group follows the fake's clock", async () => {
  const { app, queue, fake } = faked();
  const ran: string[] = [];
  app.queue(queue, { ratePerGroup: { count: 1, period: "1h" } });
  const sms = app.task("sms", ({ to }: { to: string }) => void ran.push(to), { group: ({ to }) => to });
  await sms.sendMany([{ to: "ada" }, { to: "ada" }, { to: "bob" }]);
  for (const pause of ["0s", "3599s", "1s"] as const) {
    fake.advance(pause);
    await fake.run();
    ran.push("|");
  }
  assert.deepEqual(ran, ["ada", "bob", "|", "|", "ada", "|"]);
});

test("the fake refuses a wrong priority, setting and cron", async () => {
  const { app } = faked();
  const task = app.task("task", () => {});
  for (const priority of [10, 0.5, Number.NaN]) await assert.rejects(task.send({}, { priority }), { code: "INVALID_ARGUMENT" });
  for (const policy of [{ maxItems: -1 }, { maxItems: 0.5 }, { maxLeased: -1 }]) {
    await assert.rejects(app.client.call("SetQueue", { queue: "q", policy }), { code: "INVALID_ARGUMENT" });
  }
  const other = faked();
  other.app.task("task", () => {}).schedule("0 25 * * *", {});
  await assert.rejects(other.fake.run(), /invalid hour/);
});

test("a cancel stops a flow and its running child, and a retry resumes them", async () => {
  const { app, fake } = faked();
  const began = Promise.withResolvers<void>();
  let runs = 0;
  const child = app.task("child", async (_, job) => {
    if (runs++) return;
    began.resolve();
    await once(job.signal, "abort", { signal: AbortSignal.timeout(90_000) });
  });
  const parent = app.task("parent", (_, job) => job.spawn("two", child, [{}, {}], { results: false }));
  const id = await parent.send({});
  const running = fake.run();
  await began.promise;
  assert.equal(await parent.cancel(id), 3);
  await running;
  assert.deepEqual([runs, (await parent.status(id)).error], [1, "cancelled"]);
  assert.equal(await parent.retry(id), 3);
  await fake.run();
  assert.deepEqual([runs, (await parent.status(id)).state], [3, "gone"]);
});

test("a result follows a dead letter", async () => {
  const { app, queue, fake } = faked();
  app.queue(queue, { deadQueue: "failed" });
  app.queue("failed", {});
  const task = app.task("task", () => Promise.reject(new Reject("no")), { keepResult: "1h" });
  const id = await task.send({});
  await fake.run({ throwErrors: false });
  await assert.rejects(task.result(id), { name: "JobFailed" });
  assert.equal((await app.client.call("GetQueue", { queue: "failed" })).queue.ready, 1n);
});

test("a follow-up's queue that stays full fails the run", async () => {
  const { app, fake } = faked();
  app.queue("full", { maxItems: 1 });
  const next = app.task("next", { queue: "full" });
  await next.send({});
  await app.task("first", (_, job) => job.followUp(next, {})).send({});
  await assert.rejects(fake.run(), { reason: "QUEUE_AT_LIMIT" });
});

test("a job that hangs fails, and the next one runs", async () => {
  const { app, fake } = faked();
  const hang = app.task("hang", () => new Promise(() => {}), { timeLimit: 10 });
  const next = app.task("next", () => {});
  const ids = [await hang.send({}), await next.send({})] as const;
  await fake.run({ throwErrors: false });
  assert.match((await hang.status(ids[0])).error ?? "", /time limit/);
  assert.equal((await next.status(ids[1])).state, "gone");
});

for (const [cron, from, span, expected] of [
  ["@every 1h30m", "01-01T00:10", "3h", "01-01T01:30 01-01T03:00"],
  ["@every 1d12h", "01-01T00:10", "3d", "01-02T12:00 01-04T00:00"],
  ["0 0 L * *", "01-15T00:00", "50d", "01-31T00:00 02-28T00:00"],
  ["0 9 13 * FRI#1", "01-01T00:00", "40d", "01-04T09:00 01-13T09:00 02-01T09:00"],
  ["TZ=Europe/Berlin 30 2 * * *", "03-30T00:00", "3d", "03-30T01:30 03-31T01:00 04-01T00:30"],
  ["TZ=Europe/Berlin 30 2 * * *", "10-27T00:00", "2d", "10-27T00:30 10-28T01:30"],
  ["TZ=Europe/Berlin 30 * * * *", "10-27T00:00", "2h", "10-27T00:30 10-27T01:30"],
] as const) {
  test(`the fake's clock fires ${cron} after ${from}`, async ({ mock }) => {
    mock.method(Date, "now", () => Date.parse(`2030-${from}Z`));
    const { app } = newApp();
    const [fake, times] = [new Fake(app), [] as unknown[]];
    app.task("task", (_, job) => times.push(job.item.dueTime?.toISOString().slice(5, 16))).schedule(cron, {});
    fake.advance(span);
    await fake.run();
    assert.equal(times.join(" "), expected);
  });
}

test("a key skips the fake's firings, and they have a bound", () => {
  const { app, fake } = faked();
  const tasks = [app.task("keyed", () => {}, { key: "7" }), app.task("plain", () => {})];
  for (const task of tasks) task.schedule("@every 1s", {});
  fake.advance("30d");
  assert.deepEqual(
    tasks.map((task) => fake.sent(task).length),
    [1, 100],
  );
});

test("a kept key skips no firing of the fake once its job has ended", async () => {
  const { app } = newApp();
  const [fake, times] = [new Fake(app), [] as unknown[]];
  const task = app.task("keyed", (_, job) => times.push(job.item.dueTime), { key: "7" });
  task.schedule("@every 1m", {});
  app.queue(task.queue, { keepKeys: "1d" });
  for (let round = 0; round < 3; round++) {
    fake.advance("2m");
    await fake.run();
  }
  assert.equal(times.length, 3);
});

test("a burst is saved up, and the rate's count still holds", async () => {
  const { app, queue, fake } = faked();
  let runs = 0;
  app.queue(queue, { rate: { count: 6, period: "1m", burst: 3 } });
  await app.task("task", () => runs++).sendMany(Array.from({ length: 20 }, () => ({})));
  const totals = [];
  for (const pause of ["0s", "10s", "40s", "1h"] as const) {
    fake.advance(pause);
    totals.push(await fake.run().then(() => runs));
  }
  // As on a cluster, each of the three slots is held for half a minute.
  assert.deepEqual(totals, [3, 3, 6, 9]);
});

for (const state of ["waiting", "running", "dead"]) {
  test(`a child that is ${state} counts as ${state === "dead" ? "removed" : "skipped"} once it is replaced`, async () => {
    const { app, fake } = faked();
    const index = app.task<{ isChild?: boolean }>("index", { key: "same", replace: true });
    index.handle(async ({ isChild }) => {
      if (!isChild) return;
      if (state === "dead") throw new Reject("broken");
      if (state === "running") await index.send({});
      throw new Snooze("1h");
    });
    const parent = app.task("parent", (_, job) => job.spawn("all", index, [{ isChild: true }]).then(() => job.waitFor("end")));
    const id = await parent.send({});
    await fake.run({ throwErrors: false });
    assert(await index.send({}));
    const { children } = await parent.status(id);
    assert.deepEqual([children.skipped, children.removed], state === "dead" ? [0, 1] : [1, 0]);
  });
}
