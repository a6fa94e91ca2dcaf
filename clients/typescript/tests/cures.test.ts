// Each refusal of a limit or a mistake says what to do instead.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, type Job, Outbox, Signal } from "ftqueue";
import { bothWays, newApp, startCluster } from "./support.ts";

const { options } = await startCluster(1);
const onBoth = bothWays(options);
const large = { text: "x".repeat(1 << 20) };

onBoth("a sender's mistakes have their cures", async (app) => {
  const task = app.task<object>("task", { topics: ["order.*"] });
  for (const args of [large, { ...large, more: large, most: large }]) {
    await assert.rejects(task.send(args), { code: "INVALID_ARGUMENT", message: /into object storage, and send its name/ });
  }
  await assert.rejects(app.publish("order.paid", large), /object storage/);
  await assert.rejects(new Outbox(app).send(assert.fail, task, large), /object storage/);
  const batch = app.task<{ results: unknown[] }>("batch", { batch: true }).after(task, [large]);
  await assert.rejects(batch.send({}), /for more, call job.spawn/);
  await task.send({}, { key: "7" });
  await assert.rejects(
    task.result(await task.send({}, { key: "7" })),
    /skipped because of its key, so name the job by \{ key \}/,
  );
  assert.throws(() => app.task("other", { topics: ["order.paid"] }), /give each task its own queue/);
});

test("an unknown option is refused, also in plain JavaScript", async () => {
  const app = new App();
  const task = app.task("task");
  for (const [name, give] of Object.entries({
    defaults: (options: object) => new App(options),
    privateResults: (options: object) => app.queue("default", options),
    onFail: (options: object) => task.handle(() => {}, options),
    child: (options: object) => task.cancel(1n, options),
    restart: (options: object) => task.retry(1n, options),
    schema: (options: object) => new Signal("go", options),
  })) {
    await assert.rejects(async () => give({ [name]: true }), { name: "TypeError", message: new RegExp(`no option '${name}'`) });
  }
});

onBoth("a key or group that is written as a template is refused", async (app) => {
  const task = app.task<{ id: number }>("bill", { key: "bill-{id}" });
  const batch = app.task<{ results: unknown[] }>("batch", { batch: true });
  const cure = /would share the key 'bill-\{id\}'.*give a function of the arguments/;
  await assert.rejects(task.send({ id: 1 }), cure);
  await assert.rejects(app.publish("paid", { id: 1 }, { key: "bill-{id}" }), cure);
  await assert.rejects(new Outbox(app).send(assert.fail, task, { id: 1 }), cure);
  assert.throws(() => batch.after(task, [{ id: 1 }]), cure);
  await assert.rejects(task.send({ id: 1 }, { key: "1", group: "$".concat("{args.id}") }), /would share the group/);
  assert(await task.send({ id: 1 }, { key: "{other}", group: '{"id": 1}' }));
  assert(await task.send({ id: 1 }, { key: ({ id }) => `{id}-${id}` }));
});

onBoth("a delay beyond the queue's maxAge is refused", async (app) => {
  const { queue } = app.task("none");
  const task = app.task("task", { topics: [queue] });
  app.queue(queue, { maxAge: "1d" });
  const cure = /remove the job before it is due: shorten its delay, or raise the queue's maxAge/;
  await assert.rejects(task.send({}, { delay: "1d" }), cure);
  await assert.rejects(task.send({}, { dueTime: new Date(Date.now() + 2 * 86_400_000) }), cure);
  await assert.rejects(app.publish(queue, {}, { delay: "2d" }), cure);
  assert((await task.send({}, { delay: "23h" })) && (await task.send({}, { delay: "2d", queue: `${queue}.other` })));
});

onBoth("a job whose send is refused waits for other code, unless it must not run again", async (app, run) => {
  let key = "{n}";
  const next = app.task<{ n: number }>("next", () => {});
  const sends: ((job: Job) => unknown)[] = [
    (job) => job.followUp(next, { n: 1 }, { key }),
    (job) => job.spawn("one", next, [{ n: 2 }], { key }),
    () => next.send({ n: 3 }, { key }),
  ];
  const handler = ({ at }: { at: number }, job: Job) => sends[at]?.(job);
  const [task, single] = [app.task("task", handler), app.task("single", handler, { maxAttempts: 1 })];
  const [ids, id] = [await task.sendMany(sends.map((_, at) => ({ at }))), await single.send({ at: 0 })];
  await run();
  for (const id of ids) {
    const { item } = await app.client.call("GetItem", { queue: task.queue, id: id ?? 0n });
    assert.match(item.lastError, /^waits for a worker with other code: cannot send 'next'.*no template/);
    assert.deepEqual([item.state, item.attempts], ["STATE_DELAYED", 0]);
  }
  assert.equal((await single.status(id)).state, "dead");
  key = "";
  await app.client.call("ChangeItems", { queue: task.queue, action: "ACTION_RETRY_NOW", ids: ids.map((id) => id ?? 0n) });
  await run();
  for (const id of ids) assert.equal((await task.status(id)).state, "gone");
});

test("a subscriber cannot have what does not hold for events", () => {
  const { app } = newApp();
  for (const [name, value] of Object.entries({ key: "page", group: "pages", replace: true })) {
    const declare = () => app.task(name, () => {}, { topics: [name], [name]: value });
    assert.throws(declare, new RegExp(`the ${name} of the task .* give it to publish`));
  }
  assert.throws(() => app.task("audit", () => {}, { topics: ["paid"], onFailure() {} }), /onFailure .* send a follow-up/);
  assert.throws(() => app.task("index", { topics: ["made"] }).handle(() => {}, { onFailure() {} }), /send a follow-up/);
});

test("a generator is no handler, because its body would never run", () => {
  const { app } = newApp();
  assert.throws(() => app.task("plain", function* () {}), /'plain' cannot be a generator/);
  assert.throws(() => app.task("async", async function* () {}), /'async' cannot be a generator/);
  assert.throws(() => app.task("handled", () => {}, { onFailure: async function* () {} }), /cannot be a generator/);
});

onBoth("a dead job does not stand for a later one whose key is kept", async (app, run) => {
  const task = app.task("task", ({ ok }: { ok: boolean }) => assert.ok(ok), { maxAttempts: 1 });
  const after = async (ok: boolean, key: string, replace = false) => {
    await task.send({ ok }, { key, replace });
    await run();
    return (await task.status({ key })).state;
  };
  await app.client.call("SetQueue", { queue: task.queue, policy: { keepKeys: "1h" } });
  assert.deepEqual([await after(false, "7"), await after(true, "7")], ["dead", "gone"]);
  assert.deepEqual([await after(true, "8", true), await after(false, "8", true)], ["gone", "dead"]);
  await after(false, "9");
  await app.client.call("SetQueue", { queue: task.queue, policy: { keyWindow: "1h" } });
  assert.deepEqual([await after(true, "9"), await after(false, "10")], ["gone", "dead"]);
});

onBoth("an error that cannot be read fails only its job", async (app, run) => {
  const unreadable = Object.defineProperty(new Error(), "message", { get: assert.fail });
  const task = app.task("task", () => Promise.reject(unreadable), { maxAttempts: 1 });
  const id = await task.send({});
  await run();
  assert.match((await task.status(id)).error ?? "", /its error cannot be read/);
});

onBoth("a job's mistakes have their cures", async (app, run) => {
  const other = app.task<object>("other");
  const child = app.task("child", () => "x".repeat(70_000));
  const mistakes: [RegExp, (job: Job) => unknown][] = [
    [/100 follow-ups.*for more, use job.spawn/, (job) => Array.from({ length: 101 }, () => job.followUp(other, {}))],
    [/can have 1 MiB: put large data into object storage/, (job) => job.followUp(other, large)],
    [/can have 1 MiB: put large data into object storage/, () => large],
    [/64 KiB: put large data into object storage/, (job) => job.spawn("one", child, [{}])],
    [/over 1 MiB: put large data into object storage/, (job) => job.step("long", () => large)],
    [/used twice: give each call its own/, (job) => job.step("a", () => 1).then(() => job.step("a", () => 2))],
  ];
  const task = app.task("task", ({ n }: { n: number }, job) => mistakes[n]?.[1](job), { keepResult: "1h" });
  const [ids, unknown] = [await task.sendMany(mistakes.map((_, n) => ({ n }))), await other.send({})];
  await run();
  for (const [at, [message]] of mistakes.entries()) assert.match((await task.status(ids[at] ?? null)).error, message);
  assert.match((await other.status(unknown)).error, /start a worker that has it, and keep a renamed task's old name/);
});

onBoth("a parent whose child was removed names the retry from the start", async (app, run) => {
  const queue = `${app.task("none").queue}.idle`;
  const child = app.task<object>("child", { queue });
  const parent = app.task("parent", (_, job) => job.spawn("one", child, [{}], { results: false }));
  const id = await parent.send({});
  await run();
  const { items } = await app.client.call("ListItems", { queue });
  await app.client.call("RemoveItems", { queue, ids: items.map((it) => it.id) });
  await run();
  assert.match((await parent.status(id)).error, /1 removed.*retry from the start/);
});

test("a token without TLS stays on this machine, unless the network is trusted", (context) => {
  // An app connects only at its first call.
  new App({ endpoints: "localhost:1,127.0.0.2:1,[::1]:1", token: "ftq_a" });
  new App({ endpoints: "queue.invalid:1", token: "ftq_a", tlsCa: "ca.pem" });
  new App({ endpoints: "queue.invalid:1" });
  const exposed = () => new App({ endpoints: "queue.invalid:1", token: "ftq_a" });
  assert.throws(exposed, /unencrypted to queue.invalid:1: set tlsCa/);
  context.after(() => delete process.env.FTQUEUE_TRUSTED_NETWORK);
  process.env.FTQUEUE_TRUSTED_NETWORK = "true";
  exposed();
});
