// All workers of a process share the turns of refused parents, so this test has a file of its own.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type api, CallError } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp } from "./support.ts";

test("refused parents return so far apart that they take a fifth of the time, within 5 minutes", async ({ mock }) => {
  const { app, queue } = newApp();
  const fake = new Fake(app);
  const call = app.client.call.bind(app.client);
  const refusal = new CallError("full", "RESOURCE_EXHAUSTED", "QUEUE_AT_LIMIT", "executed", { setting: "flows" });
  app.client.call = (method, request) =>
    method === "Save" && (request as api.SaveRequest).children?.length ? Promise.reject(refusal) : call(method, request);
  let now = performance.now();
  mock.method(performance, "now", () => now);
  const child = app.task("child", () => {});
  const parent = app.task("parent", async (_, job) => {
    await job.step("useful", () => {
      now += 1000;
    });
    now += 20_000;
    await job.spawn("all", child, [{}]);
  });
  for (const _ of [1, 2, 3, 4]) await parent.send({});
  await fake.run();
  const { items } = await call("FindItems", { queue });
  assert.deepEqual(
    items.map(({ timeLeft }) => Math.round(Number(timeLeft) / 1000)),
    [100, 179, 258, 300],
  );
});
