// What only TypeScript can show of a flow's log. tests/scripted/workers/test_replay*.py has the shared rules.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type api, type Failure, type Job, Reject, Snooze } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { bothWays, newApp, startCluster, until } from "./support.ts";

const onBoth = bothWays((await startCluster(1)).options);
const [KEPT, NOW] = [{ keepResult: "1h" }, { timeout: 0 }] as const;

/** New classes at each call, like those of another process. */
function classes() {
  class CardError extends Error {
    status = 402;
    request = { token: "secret" };
  }
  class Declined extends CardError {
    code = "no_funds";
    advice(): string {
      return `${this.code}: call the bank`;
    }
  }
  class Expired extends CardError {}
  return { CardError, Declined, Expired };
}

onBoth("a saved error has its class, message and short fields in a process that has never seen it", async (app, run) => {
  const seen: unknown[] = [];
  let tries = 0;
  const flow = async (_: object, job: Job) => {
    const { CardError, Declined, Expired } = classes();
    try {
      await job.step("card", () => Promise.reject(new Declined(`try ${++tries}`)));
    } catch (error) {
      const kinds = [CardError, Expired, Reject, TypeError, Error].map((kind) => error instanceof kind);
      if (error instanceof Declined) seen.push([kinds, error.message, error.status, error.advice()]);
      await job.step("invoice", () => {});
      await job.waitFor("paid");
    }
  };
  const task = app.task("task", flow, { maxAttempts: 1 });
  const id = await task.send({});
  await run();
  const { item } = await app.client.call("GetItem", { queue: task.queue, id: id ?? 0n });
  assert.doesNotMatch(new TextDecoder().decode(item.saved?.checkpoint), /secret/);
  await task.signal(id, "paid", null);
  await run();
  assert.deepEqual(seen, Array(3).fill([[true, false, false, false, true], "try 1", 402, "no_funds: call the bank"]));
  assert.equal((await task.status(id)).state, "gone");
  // Other errors are judged as ever, also by a class with the same name.
  assert(!(new (classes().Declined)() instanceof classes().Declined) && new TypeError() instanceof Error);
  assert(![null, "Error", {}].some((it) => (it as unknown) instanceof Error));
});

onBoth("a function that throws a saved error again is dead with it, whatever was thrown", async (app, run) => {
  const errors = [
    new RangeError("too far"),
    new AggregateError([new Error("inner")], "all failed"),
    "a text",
    { message: "plain" },
  ];
  let cleanups = 0;
  const flow = ({ at }: { at: number }, job: Job) =>
    job.step("try", () => Promise.reject(errors[at])).finally(() => job.step("tidy", () => cleanups++));
  const task = app.task("task", flow, { maxAttempts: 1 });
  const ids = await task.sendMany(errors.map((_, at) => ({ at })));
  await run();
  for (const [at, text] of ["RangeError: too far", "AggregateError: all failed", "Error: a text", "Error: plain"].entries()) {
    const { state, error } = await task.status(ids[at] ?? null);
    assert.deepEqual([state, ...error.split("; ").slice(0, 2)], ["dead", "a step has failed for good", `cause: ${text}`]);
  }
  assert.equal(cleanups, errors.length);
});

onBoth("a job waits for other code if the class of its saved error was renamed", async (app, run) => {
  const { Declined, Expired } = classes();
  let kind: typeof Expired = Declined;
  const flow = (_: object, job: Job) =>
    job
      .step("card", () => Promise.reject(new kind("no funds")))
      .catch((error) => (error instanceof kind ? job.waitFor("paid") : Promise.reject(error)));
  const task = app.task("task", flow, { maxAttempts: 1 });
  const id = await task.send({});
  await run();
  kind = Expired;
  await task.signal(id, "paid", null);
  await run();
  const { state, error } = await task.status(id);
  assert.notEqual(state, "dead");
  assert.match(error, /other code: .*saved error/);
});

onBoth("a function can try a step several times before its fallback", async (app, run) => {
  let tries = 0;
  const flow = async (_: object, job: Job) => {
    for (const _ of [1, 2, 3]) await job.step("card", () => Promise.reject(new Reject(`${++tries}`))).catch(() => {});
    return job.step("invoice", () => tries);
  };
  const task = app.task("task", flow, KEPT);
  const id = await task.send({});
  await run();
  assert.equal(await task.result(id, NOW), 3);
});

onBoth("a snooze in a step is not final, even in the last attempt", async (app, run) => {
  const flow = (_: object, job: Job) =>
    job.step("card", () => Promise.reject(new Snooze("1h"))).catch(() => job.step("invoice", () => {}));
  const task = app.task("task", flow, { maxAttempts: 1 });
  const id = await task.send({});
  await run();
  const { state, error } = await task.status(id);
  assert.deepEqual([state, error], ["delayed", "snoozed"]);
});

test("a hook sees a passing error of a step as a failure, and a final one not", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const seen: string[] = [];
  app.use({
    aroundJob: (_, next) =>
      next().then(
        () => seen.push("ok"),
        (error) => seen.push(error.message),
      ),
  });
  const fallback = (job: Job) => job.step("invoice", () => seen.push("invoice")).catch(() => seen.push("caught"));
  const flow = (_: object, job: Job) => job.step("card", () => Promise.reject(new Error("down"))).catch(() => fallback(job));
  await app.task("task", flow, { maxAttempts: 2 }).send({});
  await fake.run({ throwErrors: false, for: "1m" });
  assert.deepEqual(seen, ["down", "ok", "invoice", "ok"]);
});

onBoth("the steps in the archive reach later runs, hooks and the failure handler with their types", async (app, run) => {
  const long = { at: new Date(1), text: "é\n".repeat(250_000) };
  const [ran, got]: [string[], Failure["steps"][]] = [[], []];
  const step = <T>(job: Job, name: string, value: T) => job.step(name, () => ran.push(name) && value);
  app.use({ aroundJob: (job, next) => step(job, `hook of ${job.task}`, 0n).then(next) });
  const flow = async (_: object, job: Job) => {
    for (const name of ["first", "second"]) assert.deepEqual(await step(job, name, long), long);
    await step(job, "short", undefined);
    await job.sleep(0);
    throw new Reject("no address");
  };
  const task = app.task("task", flow, { onFailure: ({ steps }) => got.push(steps), undoes: true });
  await task.send({});
  await until("its handler has run", () => run().then(() => got.length));
  const steps = { "hook of task": 0n, first: long, second: long, short: undefined };
  assert.deepEqual(got, [new Map(Object.entries(steps))]);
  assert.deepEqual(ran, [...Object.keys(steps), "hook of task.on_failure"]);
});

test("a job whose archive is full is dead at once, and its error names the step", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  let ran = 0;
  const task = app.task("task", async (_, job) => {
    for (let n = 0; n < 100; n++) await job.step(`page ${n}`, () => `${++ran}`.padEnd(1_000_000));
  });
  const id = await task.send({});
  await fake.run({ throwErrors: false });
  const { state, error } = await task.status(id);
  assert.deepEqual([state, ran], ["dead", 68], error);
  assert.match(error, /^cannot store step 'page 67'.*exceed 64 MiB/);
});

test("a send or a spawn that begins a new checkpoint happens once, also if its request fails", async () => {
  for (const kind of ["send", "spawn"]) {
    const { app } = newApp();
    const fake = new Fake(app);
    const call = app.client.call.bind(app.client);
    const faults = [new Error("lost")];
    app.client.call = (method, request) =>
      method === "Save" && (request as api.SaveRequest).children && faults.length
        ? Promise.reject(faults.pop())
        : call(method, request);
    const child = app.task("child", () => {});
    const task = app.task("task", async (_, job) => {
      await job.step("nearly full", () => "x".repeat(16_300));
      await (kind === "send" ? job.send("mail", child, {}) : job.spawn("mail", child, [{}]));
      await job.sleep("1s");
    });
    const id = await task.send({});
    await fake.run({ throwErrors: false });
    const { item } = await call("GetItem", { queue: task.queue, id: id ?? 0n });
    assert.deepEqual([Boolean(item.saved?.archiveBytes), fake.sent(child)], [true, []]);
    await fake.run({ for: "1m" });
    assert.deepEqual([(await task.status(id)).state, fake.sent(child)], ["gone", [{}]]);
  }
});

onBoth("a finished spawn or fold reads no generator and calls no function", async (app, run) => {
  const rows = [1, 2];
  let reads = 0;
  const read = () => {
    reads++;
    return rows.map((n) => ({ n }));
  };
  async function* generate() {
    yield* read();
  }
  const echo = app.task("echo", ({ n }: { n: number }) => rows.push(0) && n);
  const flow = async (_: object, job: Job) => {
    await job.spawn("generator", echo, generate());
    await job.spawn("function", echo, async () => read());
    return [await job.join(echo), await job.fold("sum", echo, read, 0, (sum, n) => sum + n)];
  };
  const task = app.task("task", flow, KEPT);
  const id = await task.send({});
  await run();
  assert.deepEqual([await task.result(id, NOW), reads], [[[1, 2, 1, 2], 3], 3]);
});

onBoth("a join keeps its results if a deploy removes a spawn without labels, or an earlier join", async (app, run) => {
  let isOld = true;
  const echo = app.task("echo", ({ n }: { n: number }) => n || Promise.reject(new Reject("no")));
  const flow = async (_: object, job: Job) => {
    await job.spawn("first", echo, [{ n: 1 }, { n: 0 }]);
    if (isOld) await job.join({ allowFailures: true });
    if (isOld) await job.spawn("unlabelled", echo, [{ n: 2 }], { results: false });
    if (isOld) await job.spawn("labelled", echo, [{ n: 3 }]);
    await job.spawn("last", echo, [{ n: 4 }]);
    await job.waitFor("deployed");
    const joined = await job.join({ allowFailures: true });
    return [joined, joined.failed];
  };
  const task = app.task("task", flow, KEPT);
  const id = await task.send({});
  await run();
  isOld = false;
  await task.signal(id, "deployed", null);
  await run();
  assert.deepEqual(await task.result(id, NOW), [[1, null, 4], 1]);
});

test("a task's retry delays double up to their limit, and win over its queue's", async () => {
  const { app, queue } = newApp();
  const fake = new Fake(app);
  app.queue(queue, { retryDelay: "7s", maxRetryDelay: "100s" });
  assert.throws(() => app.task("hasty", { retryDelay: 999 }), /retryDelay is 1 s to 12 h/);
  for (const [at, [options, expected]] of (
    [
      [{ retryDelay: "10s", maxRetryDelay: "30s" }, [10, 20, 30]],
      [{ retryDelay: "1m" }, [60, 100, 100]],
      [{ retryDelay: "1h" }, [3600, 3600, 3600]],
      [{ maxRetryDelay: "10s" }, [7, 10, 10]],
    ] as const
  ).entries()) {
    const task = app.task(`task ${at}`, () => assert.fail(), options);
    const id = (await task.send({})) ?? 0n;
    for (const seconds of expected) {
      await fake.run({ throwErrors: false });
      assert.equal((await app.client.call("GetItem", { queue, id })).item.timeLeft, seconds * 1000);
      fake.advance(seconds * 1000);
    }
    await task.cancel(id);
  }
});

test("maxDelay ends a debounce that would go on for ever", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const ran: number[] = [];
  const task = app.task("index", ({ n }: { n: number }) => ran.push(n), {
    key: "all",
    replace: true,
    delay: "1m",
    maxDelay: "2m",
  });
  for (const n of [1, 2, 3, 4]) {
    await task.send({ n });
    await fake.run({ for: "50s" });
  }
  assert.deepEqual(ran, [3]);
  assert(await task.send({ n: 5 }, { key: "other", replace: false }));
});
