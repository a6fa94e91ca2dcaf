import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CallError } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp } from "./support.ts";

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

test("only a queue whose limits find no room waits", async () => {
  const { app, log } = newApp();
  new Fake(app);
  const done: string[] = [];
  for (const queue of ["limited", "plain"]) await app.task(queue, () => void done.push(queue), { queue }).send({});
  app.queue("limited", { maxLeased: 1 });
  app.queue("plain", { lease: "30s" });
  const call = app.client.call.bind(app.client);
  app.client.call = (method, request) =>
    method === "SetQueue" && !done.length
      ? Promise.reject(new CallError("no room", "RESOURCE_EXHAUSTED", "QUEUES_FULL", "executed"))
      : call(method, request);
  await assert.rejects(app.declare(), /no room/);
  await app.run({ untilEmpty: true, concurrency: 1 });
  assert.deepEqual(done, ["plain", "limited"]);
  assert.match(log[0] ?? "", /settings of limited, the settings of plain: .*no room; the worker takes no jobs of limited /);
  assert.deepEqual(log.slice(1), ["now in force: the settings of limited", "now in force: the settings of plain"]);
});
