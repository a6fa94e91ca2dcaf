import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, test } from "node:test";
import { fileURLToPath } from "node:url";
import { Reject, Snooze } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { BINARY, newApp, scratch, until } from "./support.ts";

const fakes: Fake[] = [];
afterEach(() => {
  for (const fake of fakes.splice(0)) fake.close();
});

function faked(made = newApp()) {
  const fake = new Fake(made.app);
  fakes.push(fake);
  return { ...made, fake };
}

/** A fake that starts with these variables. */
function fakedWith(variables: NodeJS.ProcessEnv) {
  const { env } = process;
  process.env = { ...env, ...variables };
  try {
    return faked();
  } finally {
    process.env = env;
  }
}

/** A shell script with the name ftqueue, and its folder. */
function program(script: string) {
  const folder = scratch();
  writeFileSync(join(folder, "ftqueue"), `#!/bin/sh\n${script}`, { mode: 0o755 });
  return { folder, file: join(folder, "ftqueue") };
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

test("a schedule fires at each of its times, in its zone", async () => {
  const { app, fake } = faked();
  const times: number[] = [];
  const task = app.task("task", (_, job) => times.push(Number(job.item.dueTime)));
  task.schedule("30 2 * * *", {}, { timeZone: "Asia/Tokyo" });
  fake.advance("3d");
  assert.equal(fake.sent(task).length, 3);
  await fake.run();
  const [first = 0] = times;
  assert.match(new Date(first).toISOString(), /T17:30:00.000Z/);
  assert.deepEqual(times, [first, first + 86_400_000, first + 2 * 86_400_000]);
});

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
  test(`a child that is ${state} is never replaced`, async () => {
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
    assert.deepEqual([children.live, children.dead], state === "dead" ? [0, 1] : [1, 0]);
  });
}

test("a run for some days passes each wait, and no more", async () => {
  const { app, fake } = faked();
  const seen: string[] = [];
  const flow = app.task("flow", async (_, job) => {
    for (const days of [3, 4, 5]) {
      await job.sleep(`${days}d`);
      await job.step(`after ${days}`, () => seen.push(`slept ${days}`));
    }
  });
  const note = app.task("note", ({ text }: { text: string }) => seen.push(text));
  const id = await flow.send({});
  for (const delay of ["5d", "289h", "20d"] as const) await note.send({ text: delay }, { delay });
  await fake.run({ for: "12d" });
  assert.deepEqual([seen.splice(0), (await flow.status(id)).state], [["slept 3", "5d", "slept 4", "slept 5"], "gone"]);
  // The clock moves by the whole time, also after the last job.
  await fake.run({ for: "191h" });
  assert.deepEqual(seen.splice(0), ["289h"]);
  await fake.run({ for: "1h" });
  assert.deepEqual(seen, ["20d"]);
});

test("a run for some time runs each firing, and follows retries and rates", async () => {
  const { app, fake } = faked();
  const runs = { tick: 0, flaky: 0, slow: 0 };
  app.queue("slow", { rate: { count: 1, period: "1h" } });
  app.task("tick", () => runs.tick++, { key: "one" }).schedule("@every 1m", {});
  await app.task("flaky", () => assert(++runs.flaky === 5)).send({});
  await app.task("slow", () => runs.slow++, { queue: "slow" }).sendMany([{}, {}, {}, {}]);
  await fake.run({ for: "150m", throwErrors: false });
  assert.deepEqual(runs, { tick: 150, flaky: 5, slow: 3 });
});

test("a run for some time ends at a job's error, and leaves the clock there", async () => {
  const { app, fake } = faked();
  await app.task("fail", () => Promise.reject(new Reject("no"))).send({}, { delay: "1h" });
  const later = app.task("later", () => {});
  const id = await later.send({}, { delay: "2h" });
  await assert.rejects(fake.run({ for: "1d" }), Reject);
  assert.equal((await later.status(id)).state, "delayed");
  await assert.rejects(fake.run({ for: -1 }), /for: -1 is no duration/);
});

test("an event and a failure reach their tasks before any run", async () => {
  const made = newApp();
  const book = made.app.task("book", () => {}, { topics: ["order.*"], queue: "ledger" });
  const ship = made.app.task("ship", () => {}, { onFailure() {} });
  const { app, queue, fake } = faked(made);
  assert.equal(await app.publish("order.paid", { order: 7 }), 1);
  assert.deepEqual(
    [fake.sent(book), fake.published("order.paid"), fake.published("order")],
    [[{ order: 7 }], [{ order: 7 }], []],
  );
  await ship.cancel(await ship.send({}));
  assert.deepEqual([fake.sent(ship), (await app.client.call("GetQueue", { queue })).queue.ready], [[{}], 1n]);
});

test("a job counts as sent once, wherever it moves", async () => {
  const { app, queue, fake } = faked();
  app.queue(queue, { deadQueue: "failed" });
  const task = app.task("task", (_, job) => assert(job.item.moveTime), { maxAttempts: 1, keepResult: "1h" });
  const id = await task.send({ n: 1 });
  await fake.run({ throwErrors: false });
  assert.equal(await task.retry(id), 1);
  await fake.run();
  assert.deepEqual(fake.sent(task), [{ n: 1 }]);
});

test("sent has all pages, in the order of the sends, also of one in flight and after a close", async () => {
  const { app, fake } = faked();
  const task = app.task<{ n: number; text: string }>("task");
  const inputs = Array.from({ length: 6 }, (_, n) => ({ n, text: "x".repeat(900_000) }));
  const sending = Promise.all(inputs.map((args) => task.send(args)));
  assert.deepEqual(fake.sent(task), inputs);
  fake.close();
  assert.deepEqual([fake.sent(task), (await sending).length], [inputs, 6]);
  await assert.rejects(fake.run(), /the fake is closed/);
});

test("a job's signal has aborted when its cancel returns", async () => {
  const { app, fake } = faked();
  let isAborted = false;
  const task = app.task("task");
  task.handle(async (_, job) => {
    await task.cancel(job.id);
    isAborted = job.signal.aborted;
  });
  await task.send({});
  await fake.run();
  assert(isAborted);
});

test("a worker that outlasts its fake calls no other cluster", async () => {
  const made = newApp();
  const calls: string[] = [];
  made.app.client.call = async (method) => assert.fail(`${calls.push(method)}`);
  const { app, fake } = faked(made);
  await app.task("task", () => fake.close()).send({});
  await assert.rejects(fake.run(), /the fake is closed/);
  assert.deepEqual(calls, []);
});

test("a Receive that waits holds up no send", async () => {
  const { app, queue } = faked();
  const receiving = app.client.call("Receive", { queues: [queue], wait: "50s" });
  await app.task("task").send({});
  assert.equal((await receiving).items.length, 1);
});

test("the server stops at a close, and with a process that has not closed it", async () => {
  const TMPDIR = scratch();
  const { fake } = fakedWith({ TMPDIR });
  assert.equal(readdirSync(TMPDIR).length, 1);
  fake.close();
  await until("the server has removed its directory", () => !readdirSync(TMPDIR).length);
  const code = 'new (await import("ftqueue/testing")).Fake(new (await import("ftqueue")).App())';
  const options = { cwd: fileURLToPath(new URL("..", import.meta.url)), env: { ...process.env, TMPDIR }, timeout: 90_000 };
  assert.equal(spawnSync(process.execPath, ["--input-type=module", "--eval", code], options).status, 0);
  await until("the second server has removed its directory", () => !readdirSync(TMPDIR).length);
});

test("a program that is missing or too old is explained", () => {
  assert.throws(() => fakedWith({ FTQUEUE_BINARY: "", PATH: scratch() }), /needs the program ftqueue.*ENOENT.*cargo install/);
  const { folder } = program("echo 'error: unrecognized subcommand' >&2; exit 2");
  assert.throws(() => fakedWith({ FTQUEUE_BINARY: "", PATH: folder }), /status 2: error: unrecognized subcommand\n.*too old/);
});

test("a server that dies fails the run with its last words", async () => {
  const { file } = program(`echo $$ >"$0.pid"; echo 'last words' >&2; exec '${BINARY}' "$@"`);
  const { app, fake } = fakedWith({ FTQUEUE_BINARY: file, TMPDIR: scratch() });
  const task = app.task("task", () => process.kill(Number(readFileSync(`${file}.pid`, "utf8")), "SIGKILL"));
  await task.send({});
  await assert.rejects(fake.run(), /has ended with SIGKILL: last words$/);
  assert.throws(() => fake.sent(task), /last words/);
});
