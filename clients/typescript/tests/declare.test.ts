// The library's part in the call Declare. The server's tests have the rules. Workers repeat the call sooner here.

import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type App, type api, CallError, type QueueSettings, type WorkOptions } from "ftqueue";
import { bothWays, newApp, startCluster, until } from "./support.ts";

const { options } = await startCluster(1);
const onBoth = bothWays(options);
const real = setTimeout;
mock.method(globalThis, "setTimeout", (action: () => void, ms: number) => real(action, ms === 10_000 ? 100 : ms));

type Send = () => Promise<api.DeclareResponse>;

/** Returns the app's requests of Declare so far. `around` can fail or delay each call, or change its response. */
function watch(app: App, around = (send: Send, _count: number) => send()): api.DeclareRequest[] {
  const requests: api.DeclareRequest[] = [];
  const call = app.client.call.bind(app.client);
  app.client.call = (method, request, limits) => {
    if (method !== "Declare") return call(method, request, limits);
    const declared = request as api.DeclareRequest;
    return around(() => call("Declare", declared, limits), requests.push(declared)) as never;
  };
  return requests;
}

/** Starts a worker. Returns the function that stops it. */
async function start({ app, log }: ReturnType<typeof newApp>, more: WorkOptions = {}) {
  const stop = new AbortController();
  const running = app.run({ ...more, signal: stop.signal });
  await Promise.race([running, until("the worker has begun", () => log.some((line) => line.includes("runs up to")))]);
  return () => {
    stop.abort();
    return running;
  };
}

/** An app with one task. */
function small() {
  const made = newApp(options);
  return { ...made, task: made.app.task("task", () => {}) };
}

test("the request describes the app", async () => {
  const { app, queue } = newApp(options);
  const [events, foreign] = [`${queue}.events`, `${queue}.foreign`];
  app.queue(queue, { lease: "30s", maxAttempts: 0, paused: false, maxLeased: 2 });
  const charge = app.task("charge", () => {}, { maxAttempts: Infinity, onFailure: () => {}, undoes: true });
  charge.schedule("@yearly", {}, { timeZone: "Asia/Tokyo" });
  app.task("book", () => {}, { queue: events, topics: [`${queue}.*`], lossy: true, maxAttempts: 3 });
  app.task("render", { queue: foreign });
  const requests = watch(app);
  await app.drift();
  await app.declare();
  await app.run({ untilEmpty: true, queues: [events] });

  const plain = { onFailure: false, maxAttempts: 0, handlesEvents: false, onlySent: false, undoes: undefined };
  for (const { mode, serves, worker, renewal, schedules, ...rest } of requests) {
    assert.deepEqual(rest, {
      app: queue,
      language: "ts",
      queues: [{ queue, leaseDuration: "30s", maxAttempts: 0, paused: false, policy: { maxLeased: 2 } }],
      subscriptions: [{ queue: events, pattern: `${queue}.*`, lossy: true }],
      tasks: [
        { ...plain, name: "charge", queue, onFailure: true, undoes: true, maxAttempts: 2 ** 32 - 1 },
        { ...plain, name: "book", queue: events, maxAttempts: 3, handlesEvents: true },
        { ...plain, name: "render", queue: foreign, onlySent: true },
      ],
    });
  }
  assert.deepEqual(Object.fromEntries(requests.map(({ mode, serves }) => [mode, serves])), {
    MODE_CHECK: [queue, events],
    MODE_STORE: [queue, events],
    MODE_WORK: [events],
    MODE_LEAVE: [events],
  });
  const [stored] = (await app.client.call("ListSchedules", { queue })).schedules;
  assert.deepEqual(stored?.item?.headers, { task: "charge", "declared-in-code": "1", "ftqueue-time-zone": "Asia/Tokyo" });
});

test("a rolling deploy, an old worker that restarts, and a rollback", async () => {
  const { app: operator, queue } = newApp(options);
  const { client } = operator;
  /** `version` names its schedule and its topic. */
  const release = (version: string, settings: QueueSettings = {}) => {
    const made = newApp({ ...options, queue });
    made.app.queue(queue, settings);
    made.app.task(version, () => {}, { topics: [`${queue}.${version}`] }).schedule("@yearly", {});
    return made;
  };
  const stored = async () => {
    const { schedules } = await client.call("ListSchedules", { queue });
    const { subscriptions } = await client.call("ListSubscriptions", { queue });
    const { policy } = (await client.call("GetQueue", { queue })).queue;
    return `${schedules.map((it) => it.name)} ${subscriptions.map((it) => it.pattern.split(".")[1])} ${policy?.maxLeased}`;
  };
  await client.call("SetQueue", { queue, policy: { maxLeased: 9 } });
  await client.call("SetSchedule", { schedule: { queue, name: "manual", cron: "@yearly" } });
  const stopOld = await start(release("old", { maxLeased: 1 }));
  assert.equal(await stored(), "manual,old old 1");
  const stopNew = await start(release("new"));
  assert.equal(await stored(), "manual,new new,old 9");

  const restarted = release("old", { maxLeased: 1 });
  await restarted.app.run({ untilEmpty: true });
  assert.equal(await stored(), "manual,new new,old 9");
  assert.match(restarted.log.join(), /keeps the settings and schedules of a newer release/);

  await stopNew();
  const left = performance.now();
  await until("the old release has taken over", async () => (await stored()) === "manual,old old 1");
  assert(performance.now() - left < 40_000, "it has not waited for the new worker's silence");
  await stopOld();
  assert.equal(await stored(), "manual,old old 1");
});

test("a worker that declares nothing is told what its tasks lack, and each notice has its level", async (t) => {
  const made = newApp(options);
  const { app, queue } = made;
  const [info, warn, error] = (["info", "warn", "error"] as const).map((level) => {
    const { mock } = t.mock.method(app.logger, level);
    return () => mock.calls.map((call) => call.arguments[0]).join("\n");
  });
  assert(info && warn && error);
  app.task("task", () => {}, { maxAttempts: 5, onFailure: () => {} }).schedule("@yearly", {});
  await app.client.call("SetQueue", { queue, maxAttempts: 2 });
  const requests = watch(app);
  const stop = await start(made, { declare: false });
  assert.match(warn(), /^task 'task' gets only 2 attempts[^\n]*$/);
  assert.match(error(), /^jobs that die in queue .* get no on_failure[^\n]*$/);
  assert.deepEqual((await app.client.call("ListSchedules", { queue })).schedules, []);
  await app.client.call("SetQueue", { queue, onFailure: { task: true } });
  await until("it has noticed", () => info().includes("now in force"));
  await stop();
  assert.deepEqual(new Set(requests.map(({ mode }) => mode)), new Set(["MODE_WATCH"]));
  assert.equal(error().split("\n").length, 1);
});

onBoth("drift names each difference, and changes nothing", async (app) => {
  const task = app.task("task", () => {});
  const { queue } = task;
  app.queue(queue, { retryDelay: 1500, maxItems: 9, maxLeased: 2 });
  task.schedule("CRON_TZ=asia/tokyo 5/20 3 ? jan *", { at: new Date(0) }, { ttl: 1500 });
  assert.deepEqual(await app.drift(), [{ queue, kind: "missing", message: `queue '${queue}': it does not exist` }]);
  await assert.rejects(app.client.call("GetQueue", { queue }), { code: "NOT_FOUND" });
  await app.declare();
  assert.deepEqual(await app.drift(), []);
  await app.client.call("SetQueue", { queue, policy: { maxItems: 3 } });
  await app.client.call("SetQueue", { queue, asOverride: true, policy: { maxLeased: 1 } });
  await app.client.call("SetSchedule", { schedule: { queue, name: "manual", cron: "@yearly" } });
  assert.deepEqual(
    (await app.drift()).map(({ kind, message }) => [kind, message]),
    [
      ["differs", `queue '${queue}': max_items is 3 in the cluster, and 9 in the code`],
      ["overridden", `queue '${queue}': max_leased is overridden with 1, and returns to 2`],
      ["undeclared", `queue '${queue}': schedule 'manual': it was set by hand`],
    ],
  );
});

test("the first call outlasts an outage, and a refusal ends the worker before it takes a job", async () => {
  const { app, task } = small();
  task.schedule("0 25 * * *", {});
  const id = await task.send({});
  watch(app, (send, count) => (count < 3 ? Promise.reject(new CallError("down", "UNAVAILABLE", "NO_MAJORITY")) : send()));
  await assert.rejects(app.run({ untilEmpty: true }), { code: "INVALID_ARGUMENT", message: /invalid hour/ });
  assert.equal((await task.status(id)).state, "ready");
});

test("after a failed call, a worker keeps its token, and warns once for each reason", async () => {
  const made = small();
  const reasons = ["", "NO_MAJORITY", "RIGHT_MISSING", "NO_MAJORITY"];
  const requests = watch(made.app, async (send, count) => {
    const reason = reasons[count - 1];
    if (reason) throw new CallError(reason, "UNAVAILABLE", reason);
    return { ...(await send()), renewal: `${count}` };
  });
  const stop = await start(made);
  await until("it has recovered", () => requests.length > 6);
  await stop();
  assert.deepEqual(
    requests.slice(0, 6).map(({ renewal }) => renewal),
    [undefined, "1", "1", "1", "1", "5"],
  );
  assert.deepEqual(made.log.slice(1), [
    "cannot renew the app's declarations: CallError: NO_MAJORITY; trying again",
    "cannot renew the app's declarations: CallError: RIGHT_MISSING; trying again",
    "the app's declarations are renewed again",
  ]);
});

test("only a held queue waits, until a response frees it", async () => {
  const { app, queue } = newApp(options);
  const [limited, plain, done] = [`${queue}.limited`, `${queue}.plain`, [] as string[]];
  for (const name of [limited, plain]) await app.task(name, () => void done.push(name), { queue: name }).send({});
  let held = [limited];
  const requests = watch(app, async (send) => ({ ...(await send()), held }));
  const stop = new AbortController();
  const running = app.run({ queues: [limited, plain], concurrency: 1, signal: stop.signal });
  await until("the other queue's job is done", () => done.length && requests.length > 3);
  assert.deepEqual(done, [plain]);
  held = [];
  await until("the held queue's job is done", () => done.length > 1).finally(() => stop.abort());
  await running;
});

test("a worker leaves after its call in flight", async () => {
  const { app } = small();
  const [stop, events] = [new AbortController(), [] as string[]];
  // It holds the only queue, so the worker has no Receive to wait for.
  const requests = watch(app, async (send, count) => {
    events.push(`begin ${count}`);
    if (count === 2) await sleep(300, stop.abort());
    const response = await send();
    events.push(`end ${count}`);
    return { ...response, held: requests[0]?.serves ?? [] };
  });
  await app.run({ signal: stop.signal });
  assert.deepEqual(events, ["begin 1", "end 1", "begin 2", "end 2", "begin 3", "end 3"]);
  assert.deepEqual(
    requests.map(({ mode, worker }) => [mode, worker]),
    ["MODE_WORK", "MODE_WORK", "MODE_LEAVE"].map((mode) => [mode, requests[0]?.worker]),
  );
});

test("a worker with nothing to keep calls once, and one that is stopped already never does", async () => {
  const made = newApp({ ...options, name: "" });
  made.app.task("task", () => {});
  const requests = watch(made.app);
  await made.app.run({ signal: AbortSignal.abort() });
  assert.equal(requests.length, 0);
  const stop = await start(made);
  await sleep(300);
  await stop();
  assert.equal(requests.length, 1);
});
