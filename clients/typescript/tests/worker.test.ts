// What tests/scripted/workers does not check, because it is special to Node or to this package.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { type Job, JobFailed, Reject } from "ftqueue";
import { newApp, startCluster, until } from "./support.ts";

const cluster = await startCluster(1);

test("a job that ignores its signal fails, and ends the worker once no slot is left", async () => {
  const { app } = newApp(cluster.options);
  const hang = app.task("hang", () => new Promise(() => {}), { timeLimit: 10, maxAttempts: 1 });
  const id = await hang.send({});
  await assert.rejects(app.run({ concurrency: 1 }), /: functions ignore job.signal, in the tasks hang/);
  await assert.rejects(hang.result(id), /time limit/);
});

test("a worker in which too many jobs hang stops the others after ten minutes, but spares a single attempt", async (t) => {
  const { app, queue, log } = newApp(cluster.options);
  const gates = Array.from({ length: 3 }, () => Promise.withResolvers<void>());
  const gated = ({ n }: { n: number }) => gates[n]?.promise;
  const endless = (_: object, { signal }: Job) => once(signal, "abort");
  await app.task("endless", endless).send({});
  await app.task("unbounded", endless, { maxAttempts: 1 }).send({});
  await app.task("gated", gated).sendMany([{ n: 0 }, { n: 1 }]);
  await app.task("single", gated, { maxAttempts: 1, timeLimit: "1h" }).send({ n: 2 });
  const hang = app.task("hang", () => new Promise(() => {}), { timeLimit: 10, maxAttempts: 1 });
  await hang.sendMany(Array.from({ length: 4 * 24 + 1 }, () => ({})));
  const force = new AbortController();
  t.after(() => force.abort());
  let hasEnded = false;
  const run = assert.rejects(app.run({ concurrency: 25, force: force.signal }), /ignore job.signal/).finally(() => {
    hasEnded = true;
  });
  await until("it takes no more jobs", () => log.join().includes("takes no more jobs"));

  const now = performance.now.bind(performance);
  const states = async () => {
    const { items } = await app.client.call("ListItems", { queue });
    return items.filter((it) => it.headers.task !== "hang").map((it) => `${it.state} ${it.attempts}`);
  };
  for (const [n, minutes] of [9, 11].entries()) {
    performance.now = () => now() + minutes * 60_000;
    t.after(() => Reflect.deleteProperty(performance, "now"));
    // The end of a job makes the worker look at its clock.
    gates[n]?.resolve();
    await until("that job is done", async () => (await states()).length === 4 - n);
    assert.deepEqual(await states(), Array(4 - n).fill("STATE_LEASED 1"));
  }
  gates[2]?.resolve();
  await until("it ends", () => hasEnded);
  await run;
  assert.deepEqual(await states(), ["STATE_READY 0", "STATE_DEAD 1"]);
});

test("the cancel of a job is an ordinary failure for another that awaits its call", async () => {
  const { app, queue } = newApp(cluster.options);
  let shared: Promise<void> | undefined;
  let begun = 0;
  const task = app.task("task", (_: object, { signal }) => {
    begun++;
    // As `fetch` does, it rejects with the signal's reason.
    shared ??= once(signal, "abort").then(() => signal.throwIfAborted());
    return shared;
  });
  await task.sendMany([{}, {}]);
  await app.client.call("SetQueue", { queue, maxAttempts: 1 });
  const run = app.run({ untilEmpty: true });
  await until("both run", () => begun === 2);
  await task.cancel(1n);
  await run;
  const { item } = await app.client.call("GetItem", { queue, id: 2 });
  assert.equal(item.state, "STATE_DEAD");
  assert.match(item.lastError, /another job's signal; cause: stopped, because it was cancelled/);
});

test("a job that returns because of its signal is not done", async () => {
  const { app, queue } = newApp(cluster.options);
  const force = new AbortController();
  await app.task("task", () => force.abort()).send({});
  await app.run({ force: force.signal, concurrency: 1 });
  const { item } = await app.client.call("GetItem", { queue, id: 1 });
  assert.deepEqual([item.state, item.attempts], ["STATE_READY", 0]);
});

test("a job whose lease is lost is stopped", async () => {
  const { app, queue, log } = newApp(cluster.options);
  const task = app.task("task", async (_, job) => {
    await app.client.call("RemoveItems", { queue, ids: [job.id] });
    await until("it is stopped", () => job.signal.aborted);
  });
  await task.send({});
  await app.run({ untilEmpty: true, lease: "2s" });
  assert.match(log.join(), /lease was lost/);
});

test("a retry right after a cancel stops the earlier attempt", async () => {
  const { app, queue, log } = newApp(cluster.options);
  let runs = 0;
  const restart = async (_: object, job: Job) => {
    if (runs++) return;
    for (const action of ["ACTION_CANCEL", "ACTION_RETRY"] as const)
      await app.client.call("ChangeItems", { queue, action, ids: [job.id] });
    await until("it is stopped", () => job.signal.aborted);
  };
  await app.task("task", restart, { timeLimit: "20s" }).send({});
  // No renewal comes in time to find the loss.
  await app.run({ untilEmpty: true, lease: "1h" });
  assert.equal(runs, 2);
  assert.doesNotMatch(log.join(), /time limit/);
});

test("one slot drains a pipeline whose next queue is full", async () => {
  const { app, queue } = newApp(cluster.options);
  const ran: string[] = [];
  app.queue("narrow", { maxItems: 1 });
  const second = app.task("second", () => ran.push("second"), { queue: "narrow" });
  await app.task("first", (_, job) => ran.push("first") && job.followUp(second, {})).sendMany([{}, {}]);
  await app.run({ untilEmpty: true, concurrency: 1, queues: [queue, "narrow"] });
  assert.deepEqual(ran, ["first", "first", "second", "second"]);
});

test("a worker serves more queues than one call can name", async () => {
  const { app } = newApp(cluster.options);
  let done = 0;
  for (let n = 0; n < 10; n++) await app.task(`task-${n}`, () => done++, { queue: `many-${n}` }).send({});
  await app.run({ untilEmpty: true });
  assert.equal(done, 10);
});

test("a burst of sends can outnumber the request names", async () => {
  const task = newApp(cluster.options).app.task("task");
  assert.equal(new Set(await Promise.all(Array.from({ length: 300 }, () => task.send({})))).size, 300);
});

test("long sends are split, and a failure tells which jobs are stored", async () => {
  const { app, queue } = newApp(cluster.options);
  const lengths: number[] = [];
  const task = app.task("task", ({ text }: { text: string }) => lengths.push(text.length));
  await app.client.call("SetQueue", { queue, policy: { maxItems: 2 } });
  await assert.rejects(task.sendMany(Array(3).fill({ text: "é".repeat(300_000) })), { reason: "QUEUE_AT_LIMIT", ids: [1n, 2n] });
  await app.run({ untilEmpty: true });
  assert.deepEqual(lengths, [300_000, 300_000]);
});

test("a dead letter has failed, and its error cannot forge a log line", async () => {
  const { app, queue, log } = newApp(cluster.options);
  app.queue("letters", {});
  app.queue(queue, { deadQueue: "letters" });
  const task = app.task("task", async (_, job) => {
    await job.step("saved", () => 1);
    throw new Reject("bad \ud800\nforged");
  });
  const id = await task.send({});
  await app.run({ untilEmpty: true });
  assert.equal((await app.client.call("GetQueue", { queue: "letters" })).queue.ready, 1n);
  await assert.rejects(task.result(id), JobFailed);
  assert.match(log.join(), /\\u000aforged/);

  // Its handler need not repeat the steps.
  const other = newApp(cluster.options).app;
  other.task("task", () => {}, { queue: "letters" });
  await other.run({ untilEmpty: true });
  assert.deepEqual((await app.client.call("ListItems", { queue: "letters" })).items, []);
});

test("a nested flow is cancelled and retried, and no other is", async () => {
  const { app, queue } = newApp(cluster.options);
  const leaf = app.task("leaf", () => 1, { queue: "leaves" });
  const add = (sum: number, n: number) => sum + n;
  const branch = app.task("branch", (_, job) => job.fold("sum", leaf, [{}, {}, {}], 0, add));
  const root = app.task("root", (_, job) => job.fold("sum", branch, [{}, {}], 0, add), { keepResult: "1h" });
  const [id, other] = [await root.send({}), await root.send({})];
  await app.run({ untilEmpty: true, queues: [queue] });

  assert.equal(await root.cancel(id), 9);
  await app.run({ untilEmpty: true });
  await assert.rejects(root.result(id), /cancelled/);
  assert.equal(await root.result(other), 6);

  assert.equal(await root.retry(String(id)), 9);
  await app.run({ untilEmpty: true });
  assert.equal(await root.result(id), 6);
  await assert.rejects(root.retry(id), { code: "NOT_FOUND" });
});

test("declarations reach the cluster", async () => {
  const { app, queue } = newApp(cluster.options);
  app.task("report", { ttl: "1.5s" }).schedule("@daily", { days: 1 }, { timeZone: "Asia/Tokyo" });
  await app.declare();
  const [stored] = (await app.client.call("ListSchedules", { queue, asText: true })).schedules;
  assert.deepEqual(
    [stored?.name, stored?.timeZone, stored?.item?.text, stored?.item?.ttl],
    ["report", "Asia/Tokyo", '{"days":1}', 1500],
  );
});
