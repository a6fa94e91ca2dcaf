// Flows that meet other code, a shutdown, retries and a full cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type App, type api, CallError, type Job, Reject, Retry } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp } from "./support.ts";

function faked() {
  const made = newApp();
  const fake = new Fake(made.app);
  const run = () => {
    fake.advance("1m");
    return fake.run({ throwErrors: false });
  };
  const job = async (id: bigint | null) => (await made.app.client.call("GetItem", { queue: made.queue, id: id ?? 0n })).item;
  return { ...made, fake, run, job };
}

function refuseSaves(app: App, refusal: (request: api.SaveRequest) => CallError | false | undefined): void {
  const call = app.client.call.bind(app.client);
  app.client.call = (method, request) => {
    const error = method === "Save" && refusal(request as api.SaveRequest);
    return error ? Promise.reject(error) : call(method, request);
  };
}

const set = (...members: unknown[]) => new Set(members);
const INPUTS: Record<string, [first: object[], second: object[], differs?: string]> = {
  "the order of sets and keys": [
    [{ a: set(1, set(2, 3)), b: new Map().set(1, 2).set(3, 4) }],
    [{ b: new Map().set(3, 4).set(1, 2), a: set(set(3, 2), 1) }],
  ],
  "new and removed fields": [[{ list: [{ old: 1, n: 1 }] }], [{ list: [{ n: 1, added: {} }], more: 2 }]],
  "a default for an optional field": [
    [{ lang: "de" }, {}],
    [{ lang: "de" }, { lang: "en" }],
  ],
  "the order of inputs": [[{ n: 1 }, { n: 2 }], [{ n: 2 }, { n: 1 }], "the field 'n'"],
  "the order of a list": [[{ a: { ids: [1, 2] } }], [{ a: { ids: [2, 1] } }], "the field 'a.ids[]'"],
  "the values of a map": [[{ m: new Map().set(1, 2).set(3, 4) }], [{ m: new Map().set(1, 4).set(3, 2) }], "the field 'm[]'"],
  "a time": [[{ at: new Date(1) }], [{ at: new Date(2), added: 1 }], "the field 'at'"],
  "the count": [[{}, {}], [{}], "its length"],
};

for (const [what, [first, second, differs]] of Object.entries(INPUTS)) {
  test(`a spawn's check ${differs ? "finds" : "ignores"} ${what}`, async () => {
    const { app, run } = faked();
    const child = app.task("child", () => {});
    const parent = app.task("parent", (_, job) => job.spawn("all", child, job.item.saved ? second : first));
    const id = await parent.send({});
    await run();
    const { state, error } = await parent.status(id);
    assert.equal(state, differs ? "delayed" : "gone", error);
    assert(error.includes(differs ?? ""), error);
  });
}

test("a job waits for code that fits for as long as it takes, and keeps its timeout meanwhile", async () => {
  const { app, fake, run, job } = faked();
  let name = "first";
  const task = app.task("task", async (_, job) => {
    await job.step(name, () => {});
    await job.sleep("30s");
    await job.waitFor("end");
  });
  const id = await task.send({});
  await run();
  const { saved } = await job(id);
  name = "other";
  for (const pause of ["0s", "30d"] as const) {
    fake.advance(pause);
    await run();
    const item = await job(id);
    assert.match(item.lastError, /^waits for a worker with other code: code changed.*'other'.*job\.added\("other"\)/);
    assert.deepEqual([item.attempts, item.saved?.checkpoint], [0, saved?.checkpoint]);
  }
  name = "first";
  await run();
  assert.equal((await task.status(id)).signal, "end");
});

test("a flow that wakes after days still waits for space and for its task, at no cost", async () => {
  const { app, fake, run, job } = faked();
  const refusal = new CallError("full", "RESOURCE_EXHAUSTED", "QUEUE_AT_LIMIT", "executed", { setting: "max_items" });
  refuseSaves(app, ({ children }) => Boolean(children?.length) && refusal);
  const child = app.task("child", () => {});
  const parent = app.task("parent", async (_, job) => {
    await job.waitFor("go");
    await job.spawn("all", child, [{}]);
  });
  const id = await parent.send({});
  await run();
  fake.advance("2d");
  await parent.signal(id, "go", null);
  for (const error of [/no child fits/, /has no task/]) {
    await run();
    const { lastError, attempts } = await job(id);
    assert.match(lastError, error);
    assert.equal(attempts, 0);
    Object.assign(parent, { handler: undefined });
  }
});

test("a checkpoint of another format waits for other code", async () => {
  const { app, run, job, queue } = faked();
  const id = await app.task("task", () => {}).send({});
  const { items } = await app.client.call("Receive", { queues: [queue] });
  const checkpoint = new TextEncoder().encode("offset=17");
  await app.client.call("Save", { lease: items[0]?.lease, version: 1n, checkpoint, wait: 0n });
  await run();
  const { attempts, lastError } = await job(id);
  assert.equal(attempts, 0);
  assert.match(lastError, /^waits for a worker with other code: .*another format/);
});

test("each finished step resets the attempts", async () => {
  const { app, run } = faked();
  const failed = new Set<number>();
  const flaky = (n: number) => failed.has(n) || Promise.reject(failed.add(n) && new Retry("busy", { delay: 0 }));
  const steps = async (_: object, job: Job) => {
    for (let n = 0; n < 8; n++) await job.step(`step ${n}`, () => flaky(n));
  };
  const task = app.task("task", steps, { maxAttempts: 2 });
  const id = await task.send({});
  await run();
  assert.equal((await task.status(id)).state, "gone");
});

for (const maxAttempts of [1, 5]) {
  test(`at a shutdown, a job with ${maxAttempts} attempts ${maxAttempts > 1 ? "leaves at its next step" : "goes on"}`, async () => {
    const { app, log, job } = faked();
    const stop = new AbortController();
    let hasEnded = false;
    const steps = async (_: object, job: Job) => {
      await job.step("first", () => stop.abort());
      // Code that wraps the errors of its steps is no mistake.
      await job.step("second", () => (hasEnded = true)).catch(() => assert.fail("wrapped"));
    };
    const id = await app.task("task", steps, { maxAttempts }).send({});
    await app.run({ signal: stop.signal, concurrency: 1 });
    assert.equal(hasEnded, maxAttempts === 1);
    if (hasEnded) return;
    const { state, attempts, lastError } = await job(id);
    assert.deepEqual([state, attempts, lastError], ["STATE_READY", 0, ""]);
    assert.doesNotMatch(log.join(), /failed/);
  });
}

test("a step that a shutdown prevents never settles, and the job's signal aborts after its hooks", async () => {
  const { app, log, job } = faked();
  const stop = new AbortController();
  const seen: unknown[] = [];
  app.use({ aroundJob: (job, next) => next().then(() => void seen.push(job.signal.aborted)) });
  const order = async (_: object, job: Job) => {
    job.signal.onabort = () => seen.push(job.signal.reason.name);
    await job.step("charge", () => stop.abort());
    await job.step("ship", () => {}).finally(() => seen.push("settled"));
  };
  const id = await app.task("order", order, { timeLimit: "1h" }).send({});
  await app.run({ signal: stop.signal, concurrency: 1 });
  const { state, attempts, lastError } = await job(id);
  assert.deepEqual([seen, state, attempts, lastError], [[false, "AbortError"], "STATE_READY", 0, ""]);
  assert.match(log.join(), /leaves before its next step/);
  assert.doesNotMatch(log.join(), /failed|still runs/);
});

for (const kind of ["join", "fold"]) {
  test(`a retry judges a ${kind} again, and runs no step twice`, async () => {
    const { app, run } = faked();
    const ran: string[] = [];
    const child = app.task("child", () => (ran.length ? 1 : Promise.reject(new Reject("no"))));
    const parent = app.task("parent", async (_, job) => {
      const options = { allowFailures: true };
      if (kind === "join") await job.spawn("one", child, [{}]);
      const [got] = kind === "join" ? await job.join(child, options) : [await job.fold("sum", child, [{}], 0, Math.max, options)];
      if (!got) await job.step("alert", () => ran.push("alert"));
      else await job.sleep(0);
      await job.step("audit", () => ran.push("audit"));
      if (!got) throw new Reject("incomplete");
    });
    const id = await parent.send({});
    await run();
    assert.equal((await parent.status(id)).done, 1);
    await parent.retry(id);
    await run();
    assert.deepEqual([(await parent.status(id)).state, ran], ["gone", ["alert", "audit"]]);
  });
}

for (const [reason, metadata] of [
  ["ITEMS_FULL", {}],
  ["QUEUE_AT_LIMIT", { setting: "flows" }],
] as const) {
  test(`after ${reason}, a parent leaves at once and saves nothing, and later sends what fits`, async () => {
    const { app, fake, run, job } = faked();
    let room = 0;
    const tried: number[] = [];
    refuseSaves(app, ({ children }) => {
      const count = children?.[0]?.items?.length ?? 0;
      if (count) tried.push(count);
      return count > room && new CallError("full", "RESOURCE_EXHAUSTED", reason, "executed", { ...metadata, fits: `${room}` });
    });
    const child = app.task("child", () => {});
    const parent = app.task("parent", (_, job) => job.spawn("all", child, [{}, {}, {}, {}, {}]), { maxAttempts: 1 });
    const id = await parent.send({});
    fake.advance("2d");
    await run();
    const { lastError, saved, attempts } = await job(id);
    assert.deepEqual([lastError.split(";")[0], saved, attempts], [`no child fits into '${child.queue}': full`, undefined, 0]);
    room = 3;
    await run();
    assert.deepEqual([(await parent.status(id)).state, tried, fake.sent(child).length], ["gone", [5, 5, 3, 2], 5]);
  });
}

test("a step whose value found no space runs again only once it fits", async ({ mock }) => {
  const real = setTimeout;
  mock.method(globalThis, "setTimeout", (action: () => void, ms: number) => real(action, ms / 500));
  const { app, run, job } = faked();
  let [room, runs] = [500, 0];
  refuseSaves(
    app,
    ({ checkpoint = [] }) => checkpoint.length > room && new CallError("full", "RESOURCE_EXHAUSTED", "ITEMS_FULL"),
  );
  const task = app.task("task", (_, job) => job.step("long", () => `${runs++}`.repeat(1000)));
  const id = await task.send({});
  for (const _ of [1, 2, 3]) await run();
  const { lastError, attempts } = await job(id);
  assert.match(lastError, /no space for a checkpoint of 10\d\d bytes/);
  assert.deepEqual([runs, attempts], [1, 0]);
  room = Infinity;
  await run();
  assert.deepEqual([runs, (await task.status(id)).state], [2, "gone"]);
});
