// tests/scripted/go/test_fakes.py compares each setting and option with a cluster. These tests add tasks and a worker.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Reject } from "ftqueue";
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
