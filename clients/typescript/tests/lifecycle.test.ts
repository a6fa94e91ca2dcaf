// Retries after a failure handler, the saved steps, children without results, and what a job carries from its sender.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, type Failure, type Job, Outbox, Reject, type TaskOptions } from "ftqueue";
import { bothWays, newApp, startCluster, until } from "./support.ts";

const { options } = await startCluster(1);
const onBoth = bothWays(options);
const [SEVEN, NOW] = [{ key: "7" }, { timeout: 0 }] as const;

/** It charges in a step, and fails the first time that it gets further. Its handler refunds. */
function shop(app: App, given: TaskOptions<object> = {}) {
  const books: string[] = [];
  let failures = 1;
  const handler = async (_: object, job: Job) => {
    await job.step("charge", () => books.push("charge"));
    if (failures-- > 0) throw new Reject("no courier");
    books.push("ship");
  };
  return { books, order: app.task("order", handler, { onFailure: () => books.push("refund"), ...given }) };
}

const [RESUMED, RESTARTED] = ["charge refund ship", "charge refund charge ship"];

for (const hasLetters of [false, true]) {
  for (const [undoes, choice, expected] of [
    [true, {}, RESTARTED],
    [false, {}, RESUMED],
    [true, { resume: true }, RESTARTED],
    [false, { fromStart: true }, RESTARTED],
  ] as const) {
    const what = `a dead ${hasLetters ? "letter" : "job"} with undoes: ${undoes} and ${JSON.stringify(choice)}`;
    onBoth(`the retry of ${what} gives: ${expected}`, async (app, run) => {
      const { books, order } = shop(app, { undoes });
      if (hasLetters) app.queue(order.queue, { deadQueue: `${order.queue}.dead` });
      const id = await order.send({});
      await run();
      assert.equal((await app.client.call("GetQueue", { queue: order.queue })).queue.dead, hasLetters ? 0n : 1n);
      assert.equal(await order.retry(id, choice), 1);
      await run();
      assert.equal(books.join(" "), expected);
    });
  }
}

onBoth("without undoes, a retry does not guess", async (app, run) => {
  const { books, order } = shop(app);
  const id = await order.send({});
  await run();
  await assert.rejects(order.retry(id), { reason: "LEFT_DEAD", outcome: "executed", message: /undoes/ });
  await assert.rejects(order.retry(id, { resume: true, fromStart: true }), /^TypeError: .*either resume or fromStart/);
  assert.equal((await order.status(id)).state, "dead");
  assert.equal(await order.retry(id, { resume: true }), 1);
  await run();
  assert.equal(books.join(" "), RESUMED);
});

onBoth("a task without undoes leaves what an operator has set", async (app) => {
  const { queue } = shop(app).order;
  app.task("notify", () => {}, { onFailure() {}, undoes: false });
  await app.client.call("SetQueue", { queue, undoes: { order: true } });
  await app.declare();
  assert.deepEqual((await app.client.call("GetQueue", { queue })).queue.undoes, { notify: false, order: true });
});

for (const kept of [{}, { keepKeys: "1h" }] as const) {
  onBoth(`a retry does not follow a later success of its key, with ${JSON.stringify(kept)}`, async (app, run) => {
    const { books, order } = shop(app, { ...SEVEN, ...kept, undoes: true });
    const first = await order.send({});
    await run();
    assert(await order.send({}));
    await run();
    await assert.rejects(order.retry(first), { reason: "KEY_USED", message: /free the key/ });
    await run();
    assert.equal(books.join(" "), RESTARTED);
  });
}

onBoth("a retry without ids takes only the jobs that have failed", async (app, run) => {
  const task = app.task("task", () => Promise.reject(new Reject("no")));
  const [failed, cancelled] = [await task.send({}), await task.send({})];
  await task.cancel(cancelled);
  await run();
  assert.equal((await app.client.call("RetryItems", { queue: task.queue })).retried, 1);
  assert.deepEqual([(await task.status(failed)).state, (await task.status(cancelled)).state], ["ready", "dead"]);
  assert.equal(await task.retry(cancelled), 1);
});

onBoth("a call by id finds no other task's job, but a subscriber's event", async (app) => {
  const invoice = app.task("invoice", () => {});
  const remind = app.task("remind", () => {}, { topics: [invoice.queue] });
  await app.declare();
  const id = await invoice.send({});
  for (const call of [() => remind.cancel(id), () => remind.signal(id, "go", 1), () => remind.retry(id)])
    await assert.rejects(call, { reason: "ITEM_NOT_FOUND" });
  assert.equal((await invoice.status(id)).state, "ready");

  await app.publish(invoice.queue, {});
  assert.deepEqual([await remind.signal(2n, "go", 1), await remind.cancel(2n), await remind.retry(2n)], [false, 1, 1]);
});

onBoth("a failed job keeps a signal for its retry", async (app, run) => {
  let failures = 1;
  const handler = (_: object, job: Job) => (failures-- > 0 ? Promise.reject(new Reject("no")) : job.waitFor("paid"));
  const task = app.task("task", handler, { ...SEVEN, keepResult: "1h" });
  await task.send({});
  await run();
  assert.equal(await task.signal(SEVEN, "paid", 990), false);
  await task.retry(SEVEN);
  await run();
  assert.equal(await task.result(SEVEN, NOW), 990);
});

onBoth("a failure handler gets the saved steps and the arguments, with their types", async (app, run) => {
  const got: [Failure["steps"], unknown][] = [];
  const charge = { id: 7n, at: new Date(0), cards: new Set(["visa"]) };
  const handler = async ({ order }: { order: bigint }, job: Job) => {
    if (order === 2n) throw new Reject("at once");
    await job.step("charge", () => charge);
    await job.sleep(0);
    await job.step("__proto__", () => {});
    await job.step("ship", () => Promise.reject(new Reject("no courier")));
  };
  const { queue } = app.task("order", handler, {
    revive: { order: "bigint" },
    parse: (args) => ({ ...(args as { order: bigint }), isParsed: true }),
    onFailure: async ({ steps }, args, job) => {
      // Its own steps are not the dead job's.
      await job.step("charge", () => "refunded");
      got[Number(args?.order) - 1] = [steps, args];
    },
  });
  const items = [1, 2].map((order) => ({ text: JSON.stringify({ order }), headers: { task: "order" } }));
  await app.client.call("Push", { queue, items });
  await until("both handlers have run", () => run().then(() => got[0] && got[1]));
  const steps = new Map<string, unknown>().set("charge", charge).set("__proto__", undefined);
  assert.deepEqual(got, [
    [steps, { order: 1n, isParsed: true }],
    [new Map(), { order: 2n, isParsed: true }],
  ]);
});

onBoth("a failure handler runs without the steps of a checkpoint that it cannot read", async (app, run) => {
  const got: unknown[] = [];
  const task = app.task("task", () => {}, { onFailure: ({ steps }) => got.push(steps) });
  await task.send({});
  const [{ lease } = assert.fail()] = (await app.client.call("Receive", { queues: [task.queue] })).items;
  await app.client.call("Save", { lease, version: 1, checkpoint: new TextEncoder().encode("page 7") });
  await app.client.call("Release", { leases: [lease], dead: true });
  await run();
  assert.deepEqual(got, [new Map()]);
});

onBoth("a child that is acked plainly fails only a join that expects its result", async (app, run) => {
  const child = app.task<object, number>("child", { queue: `${app.task("none").queue}.plain` });
  const joined = (job: Job, allowFailures = false) =>
    job.spawn("one", child, [{}]).then(() => job.join(child, { allowFailures }));
  const flows = {
    unread: async (job: Job) => (await joined(job)).length,
    allowed: (job: Job) => joined(job, true).then((all) => [all[0], all.failed, all.skipped]),
    read: async (job: Job) => (await joined(job))[0],
    fold: (job: Job) => job.fold("sum", child, [{}], 0, (sum, n) => sum + n),
  };
  const parent = app.task("parent", ({ key }: { key: keyof typeof flows }, job): unknown => flows[key](job), {
    key: ({ key }) => key,
    keepResult: "1h",
  });
  await parent.sendMany([{ key: "unread" }, { key: "allowed" }, { key: "read" }, { key: "fold" }]);
  await run();
  const { items } = await app.client.call("Receive", { queues: [child.queue], maxItems: 10 });
  await app.client.call("Ack", { leases: items.map(({ lease }) => lease) });
  await run();
  const result = (key: string) => parent.result({ key }, NOW);
  assert.deepEqual([await result("unread"), await result("allowed")], [1, [null, 0, 0]]);
  await assert.rejects(result("read"), { name: "JobFailed", message: /result 0 of its children was read, but .* acked plainly/ });
  await assert.rejects(result("fold"), { name: "JobFailed", message: /only ack/ });
});

onBoth("a dead child does not pass for a plain ack when an earlier one has recovered", async (app, run) => {
  let failures = 1;
  const child = app.task("child", ({ fails }: { fails?: true }) => (fails || failures-- > 0) && Promise.reject(new Reject("no")));
  const parent = app.task("parent", async (_, job) => {
    await job.spawn("first", child, [{}]);
    await job.join(child, { allowFailures: true });
    await job.waitFor("go");
    await job.spawn("second", child, [{ fails: true }]);
    await job.join(child);
  });
  const id = await parent.send({});
  await run();
  assert.equal(await parent.retry(id), 1);
  await run();
  await parent.signal(id, "go", null);
  await run();
  await assert.rejects(parent.result(id, NOW), { name: "JobFailed", message: /1 of its children failed/ });
});

for (const setting of ["keepKeys", "keyWindow"] as const) {
  onBoth(`a task's ${setting} holds for its sends, follow-ups, children and batches, and for no other task`, async (app, run) => {
    const ran: string[] = [];
    const note = ({ key }: { key: string }, job: Job) => void ran.push(`${job.task} ${key}`);
    const once = app.task("once", note, { key: ({ key }) => key, [setting]: "1h" });
    const plain = app.task("plain", note, { key: ({ key }) => key });
    const parent = app.task("parent", async (_, job) => {
      await job.spawn("one", once, [{ key: "child" }]);
      job.followUp(once, { key: "follow-up" });
    });
    const last = app.task("last", (_: { results: unknown[] }) => {}, { batch: true });
    for (const _ of [1, 2]) {
      for (const task of [once, plain]) await task.send({ key: "send" });
      await parent.send({});
      await last.after(once, [{ key: "part" }]).send({});
      await run();
    }
    assert.deepEqual(ran.sort(), ["once child", "once follow-up", "once part", "once send", "plain send", "plain send"]);
  });

  test(`the ${setting} of app.queue holds before anything is declared, unless the task has its own`, async () => {
    const { app, queue } = newApp(options);
    app.queue(queue, { [setting]: "1h" });
    const [kept, own] = [app.task("kept", SEVEN), app.task("own", { ...SEVEN, keepKeys: 0 })];
    const other = `${queue}.other`;
    const send = async () => [await kept.send({}), await own.send({}), await kept.send({}, { queue: other })].map(Boolean);
    assert.deepEqual(await send(), [true, true, true]);
    for (const name of [queue, other]) {
      const { items } = await app.client.call("Receive", { queues: [name], maxItems: 10 });
      await app.client.call("Ack", { leases: items.map(({ lease }) => lease) });
    }
    assert.deepEqual(await send(), [false, true, true]);
  });
}

test("a job gets its failure handler before anything is declared, also as a child or a part of a batch", async () => {
  const { app, queue } = newApp(options);
  const idle = `${queue}.idle`;
  const ship = app.task("ship", { queue: idle, onFailure() {} });
  await ship.send({});
  await app.task("plain", { queue: idle }).send({});
  await app.task("parent", (_, job) => job.spawn("one", ship, [{}])).send({});
  await app.task("first", (_, job) => job.followUp(ship, {})).send({});
  const last = app.task("last", (_: { results: unknown[] }) => {}, { batch: true, batchQueues: [idle] });
  await last.after(ship, [{}]).send({});
  await app.run({ untilEmpty: true, declare: false });
  const take = async () => (await app.client.call("Receive", { queues: [idle], maxItems: 10 })).items;
  await app.client.call("Release", { leases: (await take()).map(({ lease }) => lease), dead: true });
  assert.deepEqual(
    (await take()).map(({ headers }) => headers.task),
    Array(4).fill("ship.on_failure"),
  );
});

test("a row of the outbox carries the task's settings, and a schedule does not", async () => {
  const { app, queue } = newApp(options);
  const task = app.task("mail", () => {}, { ...SEVEN, keepKeys: "5s", keyWindow: "9s", onFailure() {} });
  const rows: string[][] = [];
  await new Outbox(app).send(async (_, [json = ""]) => rows.push(...JSON.parse(json)), task, {});
  assert.equal(atob(rows[0]?.[1] ?? "").split("\x5a\x04mail")[1], "\x6a\x02\x08\x05\x72\x02\x08\x09\x78\x01");

  task.schedule("@yearly", {});
  await app.declare();
  const item = (await app.client.call("ListSchedules", { queue })).schedules[0]?.item;
  assert.deepEqual([item?.key, item?.keepKey, item?.keyWindow, item?.onFailure], ["7", undefined, undefined, false]);
});

test("options that cannot hold are refused", async () => {
  const app = new App({ name: "shop" });
  assert.throws(() => app.task("a", { keepKeys: "367d" }), /keepKeys can be up to 366 days/);
  assert.throws(() => app.task("a", { keyWindow: "1h", topics: ["paid"] }), /keyWindow .* give it to app.queue/);
  assert.throws(() => app.task("a", { undoes: "false" as never }), /undoes must be true or false/);
  app.queue("default", { keyWindow: "367d" });
  await assert.rejects(new Outbox(app).send(assert.fail, app.task("a", SEVEN), {}), /kept for up to 366 days/);
});
