import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { App, CallError, type Job } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp, startCluster, until } from "./support.ts";

for (const [name, code, reason, follow, state] of [
  ["waits for its follow-up's queue", "RESOURCE_EXHAUSTED", "QUEUE_AT_LIMIT", "followUp", "gone"],
  ["gives up on its sibling's queue", "RESOURCE_EXHAUSTED", "QUEUE_AT_LIMIT", "sibling", "dead"],
  ["gives up on full memory", "RESOURCE_EXHAUSTED", "ITEMS_FULL", "followUp", "dead"],
  ["repeats a forgotten request", "FAILED_PRECONDITION", "REQUEST_FORGOTTEN", "followUp", "gone"],
] as const) {
  test(`a child whose commit is refused for two minutes ${name}`, async ({ mock }) => {
    const real = setTimeout;
    mock.method(globalThis, "setTimeout", (action: () => void, ms: number) => real(action, ms / 500));
    const { app } = newApp();
    const fake = new Fake(app);
    const call = app.client.call.bind(app.client);
    let refusals = 240;
    app.client.call = (method, request) =>
      method === "Commit" && Object(request).pushes.length && refusals-- > 0
        ? Promise.reject(new CallError("no", code, reason))
        : call(method, request);

    const next = app.task("next", () => {});
    const child = app.task("child", (_, job) => job[follow](next, {}));
    const parent = app.task("parent", (_, job) =>
      job.spawn("one", child, [{}], { siblings: true, results: follow !== "sibling" }),
    );
    const id = await parent.send({});
    await fake.run({ throwErrors: false });
    assert.equal((await parent.status(id)).state, state);
  });
}

for (const [code, right] of [
  ["UNAUTHENTICATED", ""],
  ["PERMISSION_DENIED", "work"],
] as const) {
  test(`a flow outlasts ${code} at each of its calls`, async () => {
    const { app } = newApp();
    const fake = new Fake(app);
    const call = app.client.call.bind(app.client);
    const refused = new Set(["Save", "ListResults", "Commit"]);
    app.client.call = (method, request) =>
      refused.delete(method) ? Promise.reject(new CallError("no", code, "", "not_executed", { right })) : call(method, request);
    const child = app.task("child", () => 7, { maxAttempts: 1 });
    const parent = app.task("parent", (_, job) => job.fold("sum", child, [{}], 0, (sum, n) => sum + n), { maxAttempts: 1 });
    const id = await parent.send({});
    await fake.run({ throwErrors: false });
    assert.deepEqual([refused.size, (await parent.status(id)).state], [0, "gone"]);
  });
}

test("a parent waits until it may read its children's results, unless it needs none", async () => {
  const { options, file } = await startCluster(1, { secure: true });
  const [token, callers] = [`ftq_${"a".repeat(43)}`, readFileSync(file("callers.toml"), "utf8")];
  const hash = createHash("sha256").update(token).digest("hex");
  const grant = (more: string) =>
    writeFileSync(
      file("callers.toml"),
      `${callers}\n[callers.web]\ntokens = ["sha256:${hash}"]\nwork = ["web"]\npush = ["secret"]\n${more}`,
    );
  grant("");
  const admin = newApp({ ...options, queue: "secret" }).app;
  admin.task("child", () => 7);
  const { app } = newApp({ ...options, queue: "web", tokenFile: "", token });
  const child = app.task<object, number>("child", { queue: "secret" });
  const got: unknown[] = [];
  const handlers: Record<string, (job: Job) => Promise<unknown>> = {
    join: (job) => job.spawn("one", child, [{}]).then(() => job.join(child)),
    fold: (job) => job.fold("sum", child, [{}], 1, (sum, n) => sum + n),
    returns: (job) => job.spawn("one", child, [{}]),
  };
  for (const [name, handler] of Object.entries(handlers)) {
    app.task(name, async (_, job) => got.push(await handler(job)), { maxAttempts: 1 });
    await admin.task(name, { queue: "web" }).send({});
  }
  const parents = async () => (await admin.client.call("ListItems", { queue: "web" })).items;
  const run = () => app.run({ untilEmpty: true, declare: false });
  await until("the caller is known", () => app.client.call("GetQueue", { queue: "web" }).catch(() => false));
  await run();
  await admin.run({ untilEmpty: true });
  got.length = 0;
  await run();
  assert.deepEqual(got.splice(0), [undefined]);
  const waiting = await parents();
  assert.deepEqual(
    waiting.map(({ task, attempts }) => [task, attempts]),
    [
      ["join", 0],
      ["fold", 0],
    ],
  );
  for (const { lastError } of waiting) assert.match(lastError, /^waits for a worker with other code: .*secret/);
  grant('read = ["secret"]');
  await until("both go on", () => run().then(async () => !(await parents()).length));
  assert.deepEqual(got.sort(), [[7], 8]);
});

test("a worker takes no job of a cluster that is too old, and goes on after its upgrade", async () => {
  const { endpoints } = await startCluster(1);
  let [isUpgraded, calls] = [false, 0];
  const headers = { "content-type": "application/json" };
  const proxy = http2.createServer(async (request, response) => {
    // A worker that ends cancels its calls.
    const body = await text(request).catch(() => "");
    if (!body) return;
    if (!isUpgraded) {
      calls += Number(!request.url.endsWith("CheckRelease"));
      return void response.writeHead(404, headers).end('{"code": "unimplemented", "reason": "METHOD_UNKNOWN"}');
    }
    const real: { status: number; text(): Promise<string> } = Object(
      await fetch(`http://${endpoints[0]}${request.url}`, { method: "POST", headers, body }),
    );
    response.writeHead(real.status, headers).end(await real.text());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const workers = ["", "named"].map(async (name) => {
    const { app, log, queue } = newApp({ name, endpoints: `127.0.0.1:${(proxy.address() as AddressInfo).port}` });
    const id = await new App({ endpoints, queue }).task("task").send({});
    const task = app.task("task", () => {});
    const running = app.run({ untilEmpty: true });
    await until("it says so", () => /finished its upgrade to 0\.7\.0.*trying again/.test(log.join()));
    return () => running.then(async () => (await task.status(id)).state);
  });
  const finish = await Promise.all(workers);
  assert.equal(calls, 0);
  isUpgraded = true;
  assert.deepEqual(await Promise.all(finish.map((it) => it())), ["gone", "gone"]);
});

test("a time limit stands still while a step is saved", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const call = app.client.call.bind(app.client);
  let refusals = 3;
  app.client.call = (method, request) =>
    method === "Save" && refusals-- > 0 ? Promise.reject(new CallError("no", "UNAVAILABLE", "")) : call(method, request);
  const values: string[] = [];
  const task = app.task(
    "task",
    async (_, job) => {
      values.push(await job.step("pay", () => "paid"));
      await sleep(60_000, null, job);
    },
    { timeLimit: 500, maxAttempts: 1 },
  );
  const id = await task.send({});
  await fake.run({ throwErrors: false });
  assert.deepEqual(values, ["paid"]);
  assert.match((await task.status(id)).error ?? "", /time limit/);
});

test("a worker goes on after the cluster had no memory for a lease", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const task = app.task("task", () => {});
  const id = await task.send({});
  const call = app.client.call.bind(app.client);
  const refusals = [new CallError("no", "RESOURCE_EXHAUSTED", "ITEMS_FULL")];
  app.client.call = (method, request) =>
    method === "Receive" && refusals.length ? Promise.reject(refusals.pop()) : call(method, request);
  await fake.run();
  assert.deepEqual([refusals, (await task.status(id)).state], [[], "gone"]);
});
