// The bounds of the worker's sender. tests/scripted/workers follows a traceback into the job history.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type api, Reject, Snooze } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { newApp, until } from "./support.ts";

function failing(errorOf: (n: number) => unknown, respond = async (_: number) => {}) {
  const { app } = newApp({ name: "" });
  const fake = new Fake(app);
  const calls: api.TracebackInput[][] = [];
  const call = app.client.call.bind(app.client);
  app.client.call = async (method, request) => {
    const response = await call(method, request);
    if (method === "AddTracebacks") await respond(calls.push(Object(request).tracebacks));
    return response;
  };
  const task = app.task("task", ({ n }: { n: number }) => Promise.reject(errorOf(n)), { maxAttempts: 1 });
  const send = (length: number) => task.sendMany(Array.from({ length }, (_, n) => ({ n })));
  return { app, calls, send, run: () => fake.run({ throwErrors: false }) };
}

test("a traceback has the causes but no other property, and is cut in the middle", async () => {
  const cause = Object.assign(new TypeError("the root"), { password: "secret" });
  const errors = [new Reject("€".repeat(9000), { cause }), new Snooze("1h")];
  const { calls, send, run } = failing((n) => errors[n]);
  await send(2);
  await run();
  const [{ text = "" } = {}, ...more] = calls.flat();
  assert.match(text, /^\w+: €+\n…\n€+\n +at .*\nCaused by: TypeError: the root\n +at .*tracebacks\.test\.ts/s);
  assert.deepEqual([more, text.includes("secret"), Math.ceil(Buffer.byteLength(text) / 10)], [[], false, 1600]);
});

test("equal tracebacks share an entry, and go as a digest once a call has succeeded", async () => {
  const error = new Error("the same");
  const { app, calls, send } = failing(
    () => error,
    async (count) => assert(count > 1, "the first call fails"),
  );
  const stop = new AbortController();
  const running = app.run({ signal: stop.signal });
  for (const count of [1, 2]) {
    await send(3);
    await until("a call", () => calls.length === count);
  }
  await send(3);
  await until("all are dead", async () => (await app.client.call("ListQueues", {})).queues[0]?.dead === 9n);
  stop.abort();
  await running;
  const digest = new Uint8Array(createHash("sha256").update(`${error.stack}`).digest().subarray(0, 8));
  assert.deepEqual(
    calls.map((call) => call.map((it) => it.text ?? it.digest)),
    [[error.stack], [error.stack], [digest]],
  );
  assert.equal(calls.flat().flatMap(({ leases }) => leases).length, 9);
});

test("jobs go on while a call hangs, and only 256 KiB wait", async () => {
  let failures = 0;
  const first = Promise.withResolvers<void>();
  const { app, calls, send } = failing(
    () => new Error(`${failures++}`.padEnd(20_000)),
    () => first.promise,
  );
  const stop = new AbortController();
  const running = app.run({ signal: stop.signal });
  await send(1);
  await until("the first call", () => calls.length);
  await send(40);
  await until("all are dead", async () => (await app.client.call("ListQueues", {})).queues[0]?.dead === 41n);
  assert.equal(calls.length, 1);
  stop.abort();
  first.resolve();
  await running;
  assert.deepEqual(
    calls.map(({ length }) => length),
    [1, 4, 4, 4, 4],
  );
});
