// What a program sends or returns is what arrives.

import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { test } from "node:test";
import { Fake } from "ftqueue/testing";
import { newApp, startCluster, until } from "./support.ts";

const { options } = await startCluster(1);
const rich = { at: new Date(1e12), small: 7n, large: 2n ** 64n, float: 2 ** 64, tags: new Set(["a"]) };
type Rich = typeof rich;
const text = (data?: Uint8Array) => new TextDecoder().decode(data);

test("dates and bigints arrive in arguments, follow-ups, events, steps, folds, batches and results", async () => {
  const { app, queue } = newApp(options);
  const got: Record<string, unknown> = {};
  const note = app.task(
    "note",
    ({ name, value }: { name: string; value: unknown }) => void Object.assign(got, { [name]: value }),
    {
      topics: [queue],
    },
  );
  const echo = app.task("echo", ({ value }: { value?: Rich | bigint }) => value);
  const last = app.task("last", (args: { at: Date; results: unknown[] }) => args, { batch: true, keepResult: "1h" });
  const parent = app.task(
    "parent",
    async (args: Rich, job) => {
      const step = await job.step("step", () => args);
      await job.spawn("children", echo, [{ value: args }, {}]);
      const joined = await job.join();
      const folded = await job.fold("fold", echo, [{ value: 1n }, { value: 2n }], 0n, (sum, each) => sum + (each as bigint));
      job.followUp(note, { name: "followUp", value: job.id });
      job.publish(queue, { name: "event", value: args });
      return { step, joined, folded };
    },
    { keepResult: "1h" },
  );
  await app.declare();
  const id = await parent.send(rich);
  const batch = await last.after(echo, [{ value: 1n }, { value: 2n }, { value: rich }, {}]).send({ at: rich.at });
  await app.run({ untilEmpty: true });
  assert.deepEqual(await parent.result(id), { step: rich, joined: [rich, undefined], folded: 3n });
  assert.deepEqual(await last.result(batch), { at: rich.at, results: [1n, 2n, rich, undefined] });
  assert.deepEqual(got, { followUp: id, event: rich });
});

test("the body is ordinary JSON, and only values that JSON lacks add a header", async () => {
  const { app, queue } = newApp(options);
  await app.task("any").sendMany([rich, { large: 2n ** 64n, missing: undefined }]);
  const [first, second] = (await app.client.call("FindItems", { queue })).items;
  const plain =
    '{"at":"2001-09-09T01:46:40.000Z","small":7,"large":18446744073709551616,"float":1.8446744073709552e+19,"tags":["a"]}';
  assert.equal(text(first?.body), plain);
  assert.deepEqual([text(second?.body), second?.headers], ['{"large":18446744073709551616}', { task: "any" }]);
});

test("a field of another language has its declared type, whatever its size", async () => {
  const { app, queue } = newApp(options);
  const got: unknown[] = [];
  const revive = { ids: "bigint", at: "date", result: "bigint" } as const;
  const task = app.task("foreign", (args: object) => got.push(args), { revive, keepResult: "1h" });
  const body = '{"user": {"ids": [7, 18446744073709551615, null]}, "at": "2001-09-09T03:46:40+02:00", "count": 7}';
  const { ids } = await app.client.call("Push", { queue, items: [{ text: body }] });
  await app.run({ untilEmpty: true });
  assert.deepEqual(got, [{ user: { ids: [7n, 2n ** 64n - 1n, null] }, at: rich.at, count: 7 }]);
  assert.equal(await task.result(ids[0] ?? null), 1n);
});

test("the fake shows what was sent with its types", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const task = app.task<Rich>("any");
  await task.send(rich);
  await app.publish("news", rich);
  assert.deepEqual([fake.sent(task), fake.published("news")], [[rich], [rich]]);
});

// biome-ignore lint/suspicious/noExplicitAny: a schema takes anything
type Parse = (args: any) => object;
const user = { id: 1, password: "secret" };
const STRIPS: Record<string, [parse: Parse, given: object, stored: object]> = {
  "picks, also in lists": [
    (a) => ({ users: a.users.map(({ id }: typeof user) => ({ id })) }),
    { users: [user], db: new WeakMap() },
    { users: [{ id: 1 }] },
  ],
  "gets an instance without methods": [(a) => ({ id: a.id }), Object.assign(new (class User {})(), user), { id: 1 }],
  omits: [({ password: _, ...rest }) => rest, user, { id: 1 }],
  "adds a random default": [(a) => ({ id: a.id, token: randomUUID() }), user, { id: 1 }],
  transforms: [(a) => ({ id: a.id * 100 }), user, { id: 1 }],
  renames: [(a) => ({ user: a.id ?? 0 }), user, { id: 1 }],
  "renames into a closure": [({ id }) => ({ get: () => id }), user, { id: 1 }],
  "passes an object on": [(a) => ({ user: { id: a.user.id }, raw: a.user }), { user }, { user }],
  reorders: [(a) => ({ all: a.all.toReversed() }), { all: [user, { id: 2 }] }, { all: [user, { id: 2 }] }],
};

for (const [what, [parse, given, stored]] of Object.entries(STRIPS)) {
  test(`a send stores only what the worker needs, if parse ${what}`, async () => {
    const { app, queue } = newApp(options);
    const before = JSON.stringify(given);
    await app.task("parsed", { parse }).send(given);
    assert.deepEqual(JSON.parse(text((await app.client.call("FindItems", { queue })).items[0]?.body)), stored);
    assert.equal(JSON.stringify(given), before);
  });
}

test("a parent goes on from a stored spawn that has no hashes of its fields", async () => {
  const { app, queue } = newApp(options);
  const child = app.task("child", () => {}, { parse: (args) => ({ id: (args as typeof user).id }) });
  const parent = app.task(
    "parent",
    async (_, job) => {
      await job.spawn("all", child, [user], { results: false });
      return job.step("old", () => 0n);
    },
    { keepResult: "1h" },
  );
  const id = await parent.send({});
  const hash = (of: string) => createHash("sha256").update(of).digest("hex").slice(0, 16);
  const last = hash(`child ${JSON.stringify(user)}`);
  const spawn = JSON.stringify({ call: "spawn", name: "all", sent: 1, checked: 10_000, head: hash(last), last, ended: true });
  const checkpoint = new TextEncoder().encode(`{"flow":1,"log":[${spawn},{"call":"step","name":"old","value":${2n ** 60n}}]}`);
  const { lease } = (await app.client.call("Receive", { queues: [queue] })).items[0] ?? assert.fail();
  await app.client.call("Save", { lease, version: 1, checkpoint, wait: 0 });
  await app.run({ untilEmpty: true });
  assert.equal(await parent.result(id, { timeout: 0 }), 2n ** 60n);
});

test("progress takes fractions, and no number fails a job", async () => {
  const { app } = newApp(options);
  const task = app.task(
    "bar",
    async ({ done, total }: { done: number; total: number }, job) => {
      job.progress(0 / 0, 1);
      job.progress(done, total);
      await until("the progress is stored", async () => (await task.status(job.id)).total);
      const status: { done: number; total: number } = await task.status(job.id);
      return [status.done, status.total];
    },
    { keepResult: "1h", maxAttempts: 1 },
  );
  const reports = [
    [0.29, 1],
    [100 / 3, 100],
    [2.5, 2.5],
    [150.6, 150.6],
    [-1, 3],
    [1, 3],
  ];
  const ids = await task.sendMany(reports.map(([done = 0, total = 0]) => ({ done, total })));
  await app.run({ untilEmpty: true });
  assert.deepEqual(await Promise.all(ids.map((id) => task.result(id))), [
    [29, 100],
    [33, 100],
    [100, 100],
    [150, 150],
    [0, 3],
    [1, 3],
  ]);
});
