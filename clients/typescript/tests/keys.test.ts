// Keys and their scopes, dead letters, max attempts, declarations and skipped children.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, CallError, type Job, Outbox, Reject, Retry } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { shortened } from "../dist/tasks/items.js";
import { bothWays, newApp, startCluster, until } from "./support.ts";

const cluster = await startCluster(1);
const { options } = cluster;
const onBoth = bothWays(options);
const [KEPT, SEVEN, NOW] = [{ keepResult: "1h", key: "7" }, { key: "7" }, { timeout: 0 }] as const;

test("schedules and subscriptions need a name", () => {
  const app = new App();
  assert.throws(() => app.task("report").schedule("@daily", {}), /schedule 'report' .* name the app/);
  assert.throws(() => app.task("book", { topics: ["paid"] }), /subscription of 'book' .* name the app/);
});

onBoth("each task has its own keys, also for results, signals, cancels and retries", async (app, run) => {
  const [one, other] = ["one", "other"].map((name) =>
    app.task(name, async (_, job) => `${name} ${await job.waitFor("go")}`, KEPT),
  );
  assert(one && other);
  assert.deepEqual([await one.send({}), await other.send({}), await one.send({})].map(Boolean), [true, true, false]);
  assert.equal(await one.cancel(SEVEN), 1);
  assert.deepEqual([(await one.status(SEVEN)).state, (await other.status(SEVEN)).state], ["dead", "ready"]);
  assert.equal(await one.retry(SEVEN), 1);
  await one.signal(SEVEN, "go", 1);
  await other.signal(SEVEN, "go", 2);
  await run();
  assert.deepEqual([await one.result(SEVEN, NOW), await other.result(SEVEN, NOW)], ["one 1", "other 2"]);
});

for (const pattern of ["new", "*"]) {
  /** The name of `bill` fits the pattern. */
  const subscriber = async (app: App) => {
    const prefix = `${app.task("none").queue}.doc`;
    const handler = ({ fails }: { fails?: boolean }) => (fails ? Promise.reject(new Reject("corrupt")) : "indexed");
    const index = app.task("index", handler, { topics: [`${prefix}.${pattern}`], keepResult: "1h" });
    const bill = app.task(`${prefix}.bill`, () => "billed", KEPT);
    app.queue(index.queue, { deadQueue: `${index.queue}.dead` });
    await app.declare();
    return { index, bill, publish: (key: string, fails = false) => app.publish(`${prefix}.new`, { fails }, { key }) };
  };

  onBoth(`a subscriber of ${pattern} changes only its own jobs`, async (app) => {
    const { index, bill, publish } = await subscriber(app);
    await bill.send({});
    await assert.rejects(index.cancel(SEVEN), { code: "NOT_FOUND" });
    await assert.rejects(index.signal(SEVEN, "go", 1), { code: "NOT_FOUND" });
    await publish("7");
    await index.send({}, SEVEN);
    await index.signal(SEVEN, "go", 1);
    await index.signal(SEVEN, "go", 2, { idempotencyKey: "hook" });
    // Both go to its oldest job, and not to the older one of `bill`.
    const { items } = await app.client.call("Receive", { queues: [index.queue], maxItems: 3 });
    assert.deepEqual(
      items.map(({ saved }) => saved?.signals.length ?? 0),
      [0, 2, 0],
    );
    await app.client.call("Release", { leases: items.map(({ lease }) => lease), untried: true });
    assert.equal(await index.cancel(SEVEN), 2);
    assert.deepEqual([await index.retry(SEVEN), await index.cancel(SEVEN)], [1, 1]);
    assert.equal(await bill.cancel(await bill.send({}, { key: "8" })), 1);
    await assert.rejects(index.retry({ key: "8" }), { code: "NOT_FOUND" });
    assert.equal((await bill.status(SEVEN)).state, "ready");
  });

  onBoth(`a repeated signal of a subscriber of ${pattern} counts once`, async (app, run) => {
    const { index, bill, publish } = await subscriber(app);
    await publish("7");
    await index.signal(SEVEN, "go", 1, { idempotencyKey: "hook" });
    await run();
    assert.equal(await index.signal(SEVEN, "go", 1, { idempotencyKey: "hook" }), false);
    await bill.send({});
    await assert.rejects(index.signal(SEVEN, "go", 1, { idempotencyKey: "other" }), { code: "NOT_FOUND" });
  });

  onBoth(`a subscriber of ${pattern} reads only its own jobs`, async (app, run) => {
    const { index, bill, publish } = await subscriber(app);
    await Promise.all([publish("7", true), publish("8")]);
    await run();
    for (const key of "789") await bill.send({}, { key });
    for (let round = 0; round < 2; round++) {
      const states = await Promise.all([..."789"].map(async (key) => (await index.status({ key })).state));
      assert.deepEqual([...states, await index.result({ key: "8" }, NOW)], ["dead", "done", "gone", "indexed"]);
      await run();
    }
    assert.equal(await index.retry(SEVEN), 1);
  });

  onBoth(`a subscriber of ${pattern} changes jobs without the permission read`, async (app) => {
    const { index, bill, publish } = await subscriber(app);
    await publish("7");
    if (pattern !== "*") await bill.send({});
    const { client } = app;
    const denial = new CallError("denied", "PERMISSION_DENIED", "RIGHT_MISSING", "unknown");
    app.client = {
      call: (...all) => (/^(GetJob|GetItem|FindItems)$/.test(all[0]) ? Promise.reject(denial) : client.call(...all)),
      close: () => client.close(),
    };
    await index.signal(SEVEN, "go", 1);
    assert.deepEqual([await index.cancel(SEVEN), await index.retry(SEVEN)], [1, 1]);
  });
}

onBoth("the dead-letter queue is created, and a key finds only the dead letter of its task", async (app, run) => {
  const [one, other] = ["one", "other"].map((name) => app.task(name, () => Promise.reject(new Reject(name)), KEPT));
  assert(one && other);
  app.queue(one.queue, { deadQueue: `${one.queue}.dead` });
  await one.send({});
  await other.send({});
  await run();
  assert.deepEqual([(await one.status(SEVEN)).error.slice(0, 3), (await other.status(SEVEN)).state], ["one", "dead"]);
  assert.equal((await app.client.call("GetQueue", { queue: `${one.queue}.dead` })).queue.ready, 2n);
});

for (const hasLetters of [false, true]) {
  onBoth(`a dead ${hasLetters ? "letter" : "job"} is outdated once a later job with its key has succeeded`, async (app, run) => {
    const mail = app.task("mail", ({ fails }: { fails: boolean }) => fails && Promise.reject(new Reject("no")), SEVEN);
    if (hasLetters) app.queue(mail.queue, { deadQueue: `${mail.queue}.dead` });
    const after = async (fails: boolean) => {
      await mail.send({ fails });
      await run();
      return (await mail.status(SEVEN)).state;
    };
    assert.deepEqual([await after(true), await after(true), await after(false)], ["dead", "dead", "gone"]);
    await assert.rejects(mail.retry(SEVEN), { reason: "KEY_USED", message: /outdated/ });
    assert.equal(await after(true), "dead");
  });
}

onBoth("follow-ups, children, batches, schedules and events have scopes", async (app, run) => {
  const queue = `${app.task("none").queue}.idle`;
  const idle = (name: string) => app.task<object>(name, { queue, key: "7" });
  const [next, child, part, timed] = [idle("next"), idle("child"), idle("part"), idle("timed")];
  const handler = app.task("handler", { queue, topics: [`${queue}.*`] });
  await app.task("first", (_, job) => [job.followUp(next, {}), job.publish(`${queue}.paid`, {}, SEVEN)]).send({});
  await app.task("parent", (_, job) => job.spawn("one", child, [{}])).send({});
  const last = app.task("last", (_: { results: unknown[] }) => {}, { batch: true, batchQueues: [queue] });
  await last.after(part, [{}]).send({});
  timed.schedule("@yearly", {});
  await run();
  assert.equal(await app.publish(`${queue}.shipped`, {}, SEVEN), 1);
  const { items } = await app.client.call("ListItems", { queue });
  assert.deepEqual(items.map((it) => it.keyScope).sort(), ["child", "next", "part", `${queue}.paid`, `${queue}.shipped`]);
  assert.equal((await app.client.call("ListSchedules", { queue })).schedules[0]?.item?.keyScope, "timed");
  assert.equal((await handler.status(SEVEN)).state, "ready");
});

test("a row of the outbox has its scope", async () => {
  const app = new App();
  const rows: string[][] = [];
  const query = async (_: string, [json = ""]: string[]) => rows.push(...JSON.parse(json));
  await new Outbox(app).send(query, app.task("mail"), {}, SEVEN);
  await new Outbox(app).publish(query, "paid", {}, SEVEN);
  const ends = rows.map(([, item = ""]) => atob(item).split("\x3a\x017").at(-1));
  assert.deepEqual(ends, ["\x5a\x04mail", "\x5a\x04paid"]);
});

onBoth("a job that names no scope gets its topic or its task", async (app) => {
  const [{ client }, { queue }, long] = [app, app.task("none"), "x".repeat(120)];
  await client.call("Subscribe", { subscription: { queue, pattern: queue } });
  const items = ["charge", "receipt", "charge", long].map((task) => ({ key: "7", headers: { task } }));
  for (const item of items) await client.call("Push", { queue, items: [item] });
  await client.call("Publish", { topic: queue, items: [{ key: "7" }] });
  const scopes = (await client.call("ListItems", { queue })).items.map((it) => it.keyScope);
  assert.deepEqual(scopes, ["charge", "receipt", shortened(long), queue]);
});

for (const setting of ["keepKeys", "keyWindow"]) {
  onBoth(`with ${setting}, a job's key skips other sends, but not its own follow-up`, async (app, run) => {
    const rounds: number[] = [];
    const poll = app.task<{ round: number }>("poll", SEVEN);
    poll.handle(({ round }, job) => void (rounds.push(round) < 3 && job.followUp(poll, { round: round + 1 })));
    app.queue(poll.queue, { [setting]: "1h" });
    await app.declare();
    await poll.send({ round: 0 });
    await run();
    assert.deepEqual([rounds, await poll.send({ round: 0 })], [[0, 1, 2], null]);
  });
}

onBoth("tasks that name one scope share their keys, also in a batch", async (app, run) => {
  const shared = { ...KEPT, keyScope: "notice" };
  const [mail, sms] = [app.task("mail", () => "mailed", shared), app.task("sms", () => "texted", shared)];
  app.queue(mail.queue, { keepKeys: "1h" });
  assert.deepEqual([await mail.send({}), await sms.send({}), await app.task("bill", () => {}, KEPT).send({})], [1n, null, 2n]);
  const last = app.task("last", ({ results }: { results: unknown[] }) => results, { batch: true, keepResult: "1h" });
  const id = await last.after(sms, [{}], { allowFailures: true }).send({});
  await run();
  assert.deepEqual([await sms.result(SEVEN, NOW), await last.result(id, NOW)], ["mailed", ["mailed"]]);
  assert.throws(() => app.task("all", { keyScope: "" }), /name one scope on the tasks that share keys/);
});

onBoth("a task gets its 25 attempts, unless somebody has set a limit", async (app, run, log) => {
  let runs = 0;
  const task = app.task("task", () => Promise.reject(new Retry(`${++runs}`, { delay: 0 })), { maxAttempts: 25 });
  const runOut = async (id: bigint | null) =>
    until("it is dead", () => run().then(async () => (await task.status(id)).state === "dead"));
  await runOut(await task.send({}));
  assert.deepEqual([runs, log.filter((line) => line.includes("gets only"))], [25, []]);
  await app.client.call("SetQueue", { queue: task.queue, maxAttempts: 2 });
  await runOut(await task.send({}));
  assert.equal(runs, 27);
  assert(log.includes(`task 'task' gets only 2 attempts: raise max_attempts of queue '${task.queue}'`));
});

test("a handler of events is told how to get its attempts", async () => {
  const { app, log } = newApp();
  app.task("audit", () => {}, { topics: ["order.*"], maxAttempts: 25 });
  await new Fake(app).run();
  assert.match(log.join(), /task 'audit' gets only 20 attempts: raise max_attempts of queue/);
});

test("a task retries its dead letter", async () => {
  const { app, queue } = newApp(options);
  app.queue(queue, { deadQueue: `${queue}.dead` });
  const fail = () => Promise.reject(new Error("no"));
  const [mail, sms] = [app.task("mail", fail, { maxAttempts: 1 }), app.task("sms", fail, { maxAttempts: 1 })];
  const [, second] = [await mail.send({}, SEVEN), await sms.send({}, SEVEN)];
  await app.run({ untilEmpty: true });
  const tasks = async () => (await app.client.call("ListItems", { queue })).items.map((item) => item.task);
  assert.deepEqual([await tasks(), await mail.retry(SEVEN), await tasks()], [[], 1, ["mail"]]);
  assert.deepEqual([await sms.retry(second), await tasks()], [1, ["mail", "sms"]]);
  assert.equal(await sms.retry(second), 0);
});

for (const hasLetters of [false, true]) {
  onBoth(`a task cancels its failed jobs (dead letters: ${hasLetters})`, async (app, run) => {
    const { queue } = app.task("none");
    const place = hasLetters ? `${queue}.dead` : queue;
    if (hasLetters) app.queue(queue, { deadQueue: place });
    const check = ({ ok }: { ok?: boolean }) => assert.ok(ok);
    const charge = app.task("charge", check, { maxAttempts: 1, topics: [`${queue}.*`] });
    const refund = app.task("refund", check, { ...SEVEN, maxAttempts: 1 });
    const after = <T>(sent: Promise<T>) => sent.finally(run);
    const first = await after(charge.send({}, SEVEN));
    await after(charge.send({}, SEVEN));
    await app.publish(`${queue}.paid`, {}, SEVEN);
    await app.client.call("SetQueue", { queue, maxAttempts: 1 });
    for (const ok of [false, true]) await after(refund.send({ ok }));
    await charge.send({}, SEVEN);
    const counts = [];
    for (const job of [first, first, SEVEN, SEVEN]) counts.push(await charge.cancel(job));
    assert.deepEqual(counts, [1, 0, 3, 0]);
    const { items } = await app.client.call("FindItems", { queue: place, filter: { cause: "CAUSE_FAILED" } });
    assert.equal(items.map((item) => item.task).join(), "refund");
    // It is outdated, but has failed too.
    assert.equal(await refund.cancel(SEVEN), 1);
  });
}

onBoth("a cancel or a retry is one call, also for a dead letter", async (app, run) => {
  const task = app.task("task", () => assert.fail(), { ...SEVEN, maxAttempts: 1 });
  app.queue(task.queue, { deadQueue: `${task.queue}.dead` });
  const id = await task.send({});
  await run();
  const call = app.client.call.bind(app.client);
  const calls: string[] = [];
  app.client.call = (method, ...more) => {
    calls.push(method);
    return call(method, ...more);
  };
  assert.deepEqual([await task.cancel(id), await task.retry(SEVEN), await task.cancel(SEVEN)], [1, 1, 1]);
  assert.deepEqual(calls, Array(3).fill("ChangeFlow"));
});

test("a result stays for its own task's time", async () => {
  const { app, queue } = newApp(cluster.options);
  const [brief, long] = [app.task("brief", () => 1, { keepResult: "1s" }), app.task("long", () => 2, { keepResult: "30d" })];
  const ids = [await brief.send({}, SEVEN), await long.send({})] as const;
  await app.run({ untilEmpty: true });
  const left = async () => (await app.client.call("GetQueue", { queue: `ftqueue.results.${queue}` })).queue.delayed;
  await until("both entries of the brief one are gone", async () => (await left()) === 1n);
  await assert.rejects(brief.result(ids[0]), { name: "NoResult" });
  assert.equal(await long.result(ids[1]), 2);
});

for (const allowFailures of [false, true]) {
  onBoth(`a skipped child is no failure of its join (allowFailures: ${allowFailures})`, async (app, run) => {
    const child = app.task("child", () => 1, { keepKeys: "1h" });
    const flow = async (_: object, job: Job) => {
      const seen = [];
      for (const name of ["first", "second"]) {
        await job.spawn(name, child, [{}, {}], { key: name });
        const joined = await job.join(child, { allowFailures });
        seen.push([allowFailures ? joined : [joined[0], null], joined.failed, joined.skipped]);
      }
      return [...seen, await job.fold("sum", child, [{}, {}], 0, (sum, n) => sum + n, { allowFailures: true, key: "sum" })];
    };
    const parent = app.task("parent", flow, { keepResult: "1h" });
    const id = await parent.send({});
    await run();
    const gap = [[1, null], 0, 1];
    assert.deepEqual(await parent.result(id, NOW), [gap, gap, 1]);
  });
}

onBoth("a flow that reads the result of a skipped child is dead at once", async (app, run) => {
  const child = app.task("child", (_: { n: number }) => 1, { key: ({ n }) => `${n}`, keepKeys: "1h" });
  const twice = (n: number) => [{ n }, { n }];
  const join = app.task("join", async (_, job) => {
    await job.spawn("all", child, twice(1));
    return (await job.join(child)).reduce((sum, n) => sum + n);
  });
  const fold = app.task("fold", (_, job) => job.fold("all", child, twice(2), 0, (sum, n) => sum + n));
  const batch = app.task("batch", ({ results }: { results: number[] }) => Math.max(...results), { batch: true });
  const ids = [await join.send({}), await fold.send({}), await batch.after(child, twice(3)).send({})];
  await run();
  const read = /result 1 of its children was read, but .* skipped without a kept result: use allowFailures/;
  for (const [at, error] of [read, /gives only a result that its task has kept/, read].entries()) {
    const { item } = await app.client.call("GetItem", { queue: child.queue, id: ids[at] ?? 0n });
    assert.equal(item.state, "STATE_DEAD");
    assert.match(item.lastError, error);
  }
});

onBoth("a skipped child is no failure if nothing reads its result", async (app, run) => {
  const pay = app.task("pay", () => {}, { keepKeys: "1h" });
  const flow = async (_: object, job: Job) => {
    await job.spawn("read by nothing", pay, [{}, {}, {}], { key: "a" });
    const { length } = await job.join(pay);
    await job.spawn("no results", pay, [{}, {}], { results: false, key: "b" });
    return [length, await job.join(pay), await job.fold("crawl", pay, [{}, {}], 0, (n) => n + 1, { siblings: true, key: "c" })];
  };
  const parent = app.task("parent", flow, { keepResult: "1h" });
  const id = await parent.send({});
  await run();
  assert.deepEqual(await parent.result(id, NOW), [3, [], 1]);
});
