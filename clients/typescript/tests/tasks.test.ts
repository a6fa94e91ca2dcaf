// Each of these runs on a replica and on the fake.

import assert from "node:assert/strict";
import { App, type Job, JobFailed, NoResult, Reject, Retry, Snooze, type Task } from "ftqueue";
import { bothWays, startCluster } from "./support.ts";

const onBoth = bothWays((await startCluster(1)).options);
const numbers = (length: number) => Array.from({ length }, (_, n) => ({ n }));

onBoth("priorities, keys, delays and groups choose what runs", async (app, run) => {
  const ran: number[] = [];
  const task = app.task("task", ({ n }: { n: number }) => {
    ran.push(n);
    if (n === 7) throw new Retry("busy", { delay: "1h" });
  });
  assert.deepEqual(await task.sendMany(numbers(2), { key: "é".repeat(80) }), [1n, null]);
  await task.send({ n: 2 }, { priority: 9 });
  for (const n of [3, 4]) await task.send({ n }, { key: "search", replace: true });
  const late = await task.send({ n: 5 }, { dueTime: new Date(Date.now() + 3_600_000) });
  for (const _ of [1, 2]) await task.send({ n: 6 }, { idempotencyKey: "six" });
  await task.sendMany([{ n: 7 }, { n: 8 }], { group: "ada", priority: -1 });
  await run();
  assert.deepEqual(ran, [2, 0, 4, 6, 7]);
  assert.equal((await task.status(late)).state, "delayed");
  assert.equal((await task.status("1")).state, "gone");
});

onBoth("a task that only sends finds the result that its worker has kept, and another task does not", async (app, run) => {
  const render = (_: object, job: Job) => {
    for (const done of [1, 2, 3]) job.progress(done, 3);
  };
  const task = app.task("render", render, { keepResult: "1h" });
  const [id, { queue }] = [await task.send({}), task];
  await run();
  const sender = Object.assign(new App({ queue }), { client: app.client }).task("render");
  const { state, done, total } = await sender.status(id);
  assert.deepEqual([state, done, total], ["done", 3, 3]);
  assert.equal((await app.task("other").status(id)).state, "gone");
});

onBoth("a result is found by id and by key, and so is a failure", async (app, run) => {
  const half = app.task(
    "half",
    ({ n }: { n: number }) => {
      if (n % 2) throw new Error("odd");
      return n / 2;
    },
    { keepResult: "1h", key: ({ n }) => `n-${n}`, maxAttempts: 1 },
  );
  const [even, odd] = [await half.send({ n: 8 }), await half.send({ n: 3 })];
  await assert.rejects(half.result(even, { timeout: 0 }), { name: "TimeoutError" });
  const waiting = half.result({ key: "n-8" });
  await run();
  assert.deepEqual([await waiting, await half.result(String(even)), await half.result({ key: "n-8" })], [4, 4, 4]);
  await assert.rejects(half.result(odd), /odd; at .*tasks\.test\.ts:\d+/);
  await assert.rejects(half.result({ key: "n-3" }), JobFailed);
  await assert.rejects(half.result(99n), NoResult);
});

onBoth("only a successful attempt has follow-ups, and no hook hides a failure", async (app, run) => {
  const ran: string[] = [];
  app.use({ aroundJob: (_, next) => next().catch((error) => ran.push(error.message)) });
  const next = app.task("next", ({ n }: { n: number }, job) => ran.push(`${job.item.topic} ${n}`), { topics: ["paid.*"] });
  const first = app.task("first", (_, job) => {
    job.followUp(next, { n: job.attempt });
    job.publish("paid.card", { n: job.attempt });
    if (job.attempt === 1) throw new Retry("busy", { delay: 0 });
  });
  await first.send({});
  await run();
  assert.deepEqual(ran, ["busy", " 2", "paid.card 2"]);
});

onBoth("a send with an idempotency key has the headers of hooks, except those of traces", async (app) => {
  const { queue } = app.task("none");
  const task = app.task("task", { topics: [queue] });
  await app.declare();
  const earlier = await task.send({}, { idempotencyKey: `${queue}/earlier` });
  let span = 0;
  app.use({ onSend: ({ headers }) => Object.assign(headers, { tenant: "acme", traceparent: `${++span}` }) });
  for (const _ of [1, 2]) {
    assert.equal(await task.send({}, { idempotencyKey: `${queue}/earlier` }), earlier);
    assert.equal(await task.send({}, { idempotencyKey: `${queue}/job` }), 2n);
    await app.publish(queue, {}, { idempotencyKey: `${queue}/event` });
  }
  await assert.rejects(task.send({ other: 1 }, { idempotencyKey: `${queue}/job` }), { reason: "REQUEST_REUSED" });
  assert.deepEqual(
    (await app.client.call("ListItems", { queue })).items.map(({ headers }) => headers),
    [{ task: "task" }, { task: "task", tenant: "acme" }, { tenant: "acme" }],
  );
});

onBoth("jobs that this code cannot run cost no attempt, unless their body is wrong", async (app, run) => {
  const task = app.task("task", () => {}, { parse: () => assert.fail("no address") });
  await assert.rejects(task.send({} as never), /no address/);
  const items = [
    ["task", "{}"],
    ["other", "{}"],
    ["task", "[]"],
  ].map(([task = "", text]) => ({ text, headers: { task } }));
  const { ids } = await app.client.call("Push", { queue: task.queue, items });
  await run();
  const jobs = await Promise.all(ids.map((id) => app.client.call("GetItem", { queue: task.queue, id })));
  assert.deepEqual(
    jobs.map(({ item }) => `${item.attempts} ${item.lastError.split(";")[0]}`),
    [
      "0 waits for a worker with other code: the arguments do not fit",
      "0 this worker has no task 'other': start a worker that has it, and keep a renamed task's old name until its jobs are done",
      "1 the body is not a JSON object",
    ],
  );
});

onBoth("a flow folds, joins and keeps its steps, and a wait is no failure", async (app, run) => {
  const failures: string[] = [];
  app.use({ aroundJob: (job, next) => next().catch(() => failures.push(job.task)) });
  const square = app.task("square", ({ n }: { n: number }) => (n < 0 ? Promise.reject(new Reject("negative")) : n * n));
  let steps = 0;
  async function* inputs() {
    yield* numbers(9);
  }
  const parent = app.task(
    "parent",
    async (_, job) => {
      const list = await job.step("list", () => [++steps]);
      list.push(await job.fold("sum", square, inputs(), 0, (sum, n) => sum + n, { window: 4 }));
      await job.spawn("none", square, []);
      await job.spawn("some", square, [{ n: -1 }, { n: 3 }]);
      const joined = await job.join<number>({ allowFailures: true });
      return [list, joined, joined.failed];
    },
    { keepResult: "1h" },
  );
  const id = await parent.send({});
  await run();
  assert.deepEqual(await parent.result(id), [[1, 204], [null, 9], 1]);
  assert.deepEqual(failures, ["square"]);
});

onBoth("joins, folds and batches revive the results of each child's task", async (app, run) => {
  // They return what another language would.
  const count = app.task<object, bigint>("count", () => 7 as never, { revive: { result: "bigint" } });
  const stamp = app.task<object, { at: Date }>("stamp", () => ({ at: "1970-01-01T01:00:00+01:00" }) as never, {
    revive: { at: "date" },
  });
  const plain = app.task("plain", () => 7);
  const flow = async (_: object, job: Job) => {
    await job.spawn("typed", stamp, [{}]);
    const typed = await job.join(stamp);
    await job.spawn("count", count, [{}]);
    await job.spawn("plain", plain, [{}]);
    return [typed, await job.join(), await job.fold("sum", count, [{}, {}], 0n, (sum, n) => sum + n)];
  };
  const parent = app.task("parent", flow, { keepResult: "1h", maxAttempts: 1 });
  const total = app.task("total", ({ results }: { results: bigint[] }) => results, { keepResult: "1h", batch: true });
  const [id, batch] = [await parent.send({}), await total.after(count, [{}]).send({})];
  await run();
  assert.deepEqual(await parent.result(id), [[{ at: new Date(0) }], [7n, 7], 14n]);
  assert.deepEqual(await total.result(batch), [7n]);
});

onBoth("a batch shows the progress of its children", async (app, run) => {
  const part = app.task("part", ({ n }: { n: number }) => n || Promise.reject(new Retry("busy", { delay: "1h" })));
  const total = app.task("total", ({ results }: { results: number[] }) => results.length, { batch: true });
  const id = await total.after(part, numbers(4)).send({});
  await run();
  const { state, fraction, children } = await total.status(id);
  assert.deepEqual([state, fraction, children.live], ["waiting", 0.75, 1]);
});

onBoth("a batch starts the worker's tasks in their queues, and others only in batchQueues", async (app, run) => {
  const total = app.task("total", () => {}, { batch: true, batchQueues: ["listed"] });
  const parts = [
    app.task("handled", () => {}, { queue: "parts" }),
    app.task("unhandled", { queue: "parts" }),
    app.task("listed", { queue: "listed" }),
  ];
  const ids = await Promise.all(parts.map((part) => total.after(part, [{}]).send({})));
  await run();
  const [handled, unhandled, listed] = await Promise.all(ids.map((id) => total.status(id)));
  assert.deepEqual([handled?.state, unhandled?.total, listed?.state], ["gone", 0, "waiting"]);
  assert.match(unhandled?.error ?? "", /batchQueues/);
});

onBoth("mistakes in a flow make the job dead, and leave the process alive", async (app, run) => {
  const child: Task<object> = app.task("child", { queue: "nobody" });
  const mistakes: [RegExp, (job: Job) => unknown][] = [
    [/one at a time/, (job) => Promise.all([job.step("a", () => 1), job.step("b", () => 2)])],
    [/one at a time/, (job) => void job.spawn("forgotten", child, [{}, {}], { window: 1 })],
    [/outside the step/, (job) => job.step("a", () => job.followUp(child, {}))],
    [/step 'now'.*WeakMap/, (job) => job.step("now", () => new WeakMap()).catch(() => {})],
    [/step 'long'.*1 MiB/, (job) => job.step("long", () => "x".repeat(1 << 20))],
    [/fold 'sum' has over 64 KiB/, (job) => job.fold("sum", child, [], "x".repeat(70_000), (all) => all)],
    [/1 to 8 signals/, (job) => job.waitForAny([])],
    [/added 'b' comes during step 'a'/, (job) => job.step("a", () => job.added("b"))],
    [/100 follow-ups/, (job) => numbers(101).map((args) => job.followUp(child, args))],
  ];
  const parent = app.task("parent", ({ n }: { n: number }, job) => mistakes[n]?.[1](job));
  const ids = await parent.sendMany(numbers(mistakes.length));
  await run();
  for (const [at, [message]] of mistakes.entries()) {
    await assert.rejects(parent.result(ids[at] ?? null, { timeout: 0 }), { name: "JobFailed", message });
  }
});

onBoth("a call after a failed step does not run, and the attempt ends with the step's error", async (app, run, log) => {
  const fail = () => Promise.reject(new Retry("busy", { delay: "1h" }));
  const task = app.task("task", (_, job) => job.step("a", fail).catch(() => job.step("b", assert.fail)));
  const id = await task.send({});
  await run();
  const { state, error } = await task.status(id);
  assert.deepEqual([state, error.split(";")[0]], ["delayed", "Retry: busy"]);
  assert.match(log.join(), /skips step 'b'.*inside the step/);
});

onBoth("a delay of zero means now, and a negative one 1 s", async (app, run) => {
  assert.deepEqual([new Snooze(-5000).delay, new Retry("busy", { delay: -1 }).delay], [1000, 1000]);
  const endings = [new Snooze(0), new Retry("busy", { delay: 0 })];
  const attempts: number[] = [];
  const task = app.task("task", (_, job) => {
    attempts.push(job.attempt);
    if (endings.length) throw endings.shift();
  });
  await task.send({});
  await run();
  assert.deepEqual(attempts, [1, 1, 2]);
});
