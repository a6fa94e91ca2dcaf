// A sender learns of what the app's own tasks cannot read. tests/scripted/workers/test_misfits.py has the shared rule.

import assert from "node:assert/strict";
import { test } from "node:test";
import { newApp, startCluster } from "./support.ts";

const cluster = await startCluster(1);

class Order {
  n = 7;
}

function shop() {
  const { app, log } = newApp(cluster.options);
  const parse = (args: unknown) => {
    // It arrives as a plain object.
    assert.ok((args as { order: Order }).order instanceof Order, "not an Order");
    return args as { order: Order };
  };
  return { app, log, parse, bill: app.task("bill", { parse, queue: "bills" }) };
}

test("arguments that fit only until they are sent are refused if the app handles them", async () => {
  const { app, parse, bill, log } = shop();
  const own = app.task("own", () => {}, { parse });
  await assert.rejects(own.send({ order: new Order() }), /'own' cannot read the arguments .*: not an Order/);
  await bill.sendMany([{ order: new Order() }, { order: new Order() }]);
  assert.equal(log.filter((line) => line.includes("waits up to a day")).length, 1);
});

test("a job is only warned of arguments that do not fit", async () => {
  const { app, parse, log } = shop();
  const bill = app.task("own", () => {}, { parse, queue: "bills" });
  const relay = app.task(
    "relay",
    async (_, job) => {
      await bill.send({ order: new Order() });
      job.followUp(bill, { order: new Order() });
    },
    { maxAttempts: 1, keepResult: "1h" },
  );
  const id = await relay.send({});
  await app.run({ untilEmpty: true, queues: [relay.queue] });
  await relay.result(id, { timeout: 0 });
  assert.match(log.join(), /waits up to a day/);
});

test("the rejection of an async parse does not reach a publisher", async () => {
  const { app } = shop();
  app.task("audit", { topics: ["paid"], parse: () => Promise.reject(new Error("no")) });
  await app.publish("paid", {});
  await new Promise(setImmediate);
});

/** Like a strict schema of Zod: it reads its own fields by name, and refuses all others. */
function strict(value: unknown, ...names: string[]): Record<string, unknown> {
  const unknown = Object.keys(Object(value)).find((key) => !names.includes(key));
  if (unknown) throw new Error(`unknown field ${unknown}`);
  return Object.fromEntries(names.map((name) => [name, Object(value)[name] ?? assert.fail(`no ${name}`)]));
}

test("a strict parse gets past unknown fields that are empty or have their default, and loses no known one", async () => {
  const { app, queue } = newApp(cluster.options);
  const parse = (args: unknown) => {
    const { count, pets, stock } = strict(args, "count", "pets", "stock");
    return { count, pets: (pets as unknown[]).map((pet) => strict(pet, "name")), stock: { ...Object(stock) } };
  };
  const task = app.task("task", (args: object) => args, { parse, keepResult: "1h" });
  const known = { count: 0, pets: [{ name: "" }], stock: { pears: 0 } };
  const send = async (more: object, typed = "[]") => {
    const items = [{ text: JSON.stringify({ ...known, ...more }), headers: { task: "task", "ftqueue-typed": typed } }];
    return (await app.client.call("Push", { queue, items })).ids[0] ?? null;
  };
  const toy = { pets: [{ name: "", toy: "ball" }] };
  const fitting = [
    await send({ gift: false, a: null, b: 0, c: "", d: [], e: {}, pets: [{ name: "", toy: null }] }),
    await send(toy, '[{"defaults":["pets/Dog.toy"]},"pets"]'),
  ];
  const unfit = { gift: await send({ gift: true }), toy: await send(toy) };
  await app.run({ untilEmpty: true });
  for (const id of fitting) assert.deepEqual(await task.result(id, { timeout: 0 }), known);
  for (const [name, id] of Object.entries(unfit))
    assert.match((await task.status(id)).error, new RegExp(`unknown field ${name}`));
});
