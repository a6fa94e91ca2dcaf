import assert from "node:assert/strict";
import { test } from "node:test";
import { App, Client } from "ftqueue";
import { Fake } from "ftqueue/testing";
import { decode, encode } from "../dist/client/codec.js";
import { MESSAGES } from "../dist/generated/tables.js";
import { partsOf } from "../dist/tasks/batch.js";
import type { Outgoing } from "../dist/tasks/items.js";
import { bytes, read, write } from "../dist/tasks/json.js";
import { pack, unpack, unwrap, wrap } from "../dist/tasks/values.js";
import { describe } from "../dist/worker/outcome.js";
import { newApp } from "./support.ts";

const parts = (...given: Parameters<typeof partsOf>) => partsOf(...given).inputs as (() => Outgoing)[];

let seed = 1;
function below(end: number): number {
  seed = (seed * 48_271) % 2_147_483_647;
  return seed % end;
}
const some = <T>(make: () => T, most = 3) => Array.from({ length: below(most + 1) }, make);
const text = (most = 6) => some(() => ['"', "\\", "\n", "é", "😀", "\ud800", "9007199254740993"][below(7)], most).join("");

test("seeded messages survive the codec", () => {
  const scalars: Record<string, () => unknown> = {
    // Half a character cannot be sent: client.test.ts has that case.
    string: () => text().toWellFormed(),
    number: () => below(19) - 9,
    boolean: () => below(2) > 0,
    bigint: () => 2n ** BigInt(below(65)) - 1n,
    bytes: () => Buffer.from(some(() => below(256), 9)),
    map: () => ({ [text()]: text() }),
    Duration: () => below(2 ** 31),
    Timestamp: () => new Date(below(2 ** 31) * 999),
  };
  const draw = (kind: string): unknown => {
    const fields = Object.entries(MESSAGES[kind] ?? {}).filter(([, [, form]]) => form !== "optional" || below(2));
    const drawn = fields.map(([name, [inner, form]]) => [name, form === "list" ? some(() => draw(inner)) : draw(inner)]);
    return scalars[kind]?.() ?? Object.fromEntries(drawn);
  };
  for (const kind of Array(10).fill(Object.keys(MESSAGES)).flat()) {
    const message = draw(kind);
    assert.deepEqual(decode(kind, JSON.parse(JSON.stringify(encode(kind, message)))), message);
  }
});

test("seeded values arrive equal", () => {
  const scalars = [
    text,
    () => null,
    () => (below(999) - 500) * 10 ** (below(40) - 9),
    () => [Number.NaN, Infinity, -Infinity][below(3)],
    () => (below(2) ? -1n : 1n) * (2n ** BigInt([0, 53, 64][below(3)] ?? 0) - BigInt(below(3))),
    () => new Date((below(2 ** 31) - 2 ** 30) * 10 ** below(7)),
    () => new URL(`https://example.com/${below(9)}`),
    () => Buffer.from(some(() => below(256))),
    () => Uint8Array.from(some(() => below(256))),
  ];
  const containers = [
    () => some(() => (below(9) ? draw() : undefined)),
    () => Object.fromEntries(some(() => [below(9) ? text() : "__proto__", draw()])),
    () => new Map(some(() => [draw(), draw()])),
    () => new Set(some(draw)),
  ];
  const draw = (): unknown => [...scalars, ...containers][below(13)]?.();
  for (const value of Array.from({ length: 3000 }, draw)) {
    assert.deepEqual(unwrap(read(write(wrap(value))) as object), value);
  }
});

test("what cannot arrive equal is refused, with its place", () => {
  for (const odd of [
    () => {},
    Symbol(),
    /a/,
    new (class Euro extends class {
      add() {}
    } {})(),
    new Error(),
    new (class Cache extends Map {})(),
  ]) {
    assert.throws(() => pack({ list: [{ odd }] }), /^TypeError: 'list.0.odd' is a/);
  }
  const ring = new Set();
  assert.throws(() => pack({ ring: ring.add(ring) }), /contains itself/);
});

test("notes that do not fit the body change nothing", () => {
  const plain = { a: "text", b: 1.5, c: [1] };
  const notes = { a: "date", b: "bigint", c: ["map"], d: "date" };
  for (const typed of [JSON.stringify([{ js: notes }]), '["a", {"notes": {}}]', '{"names": []}', "[", 7]) {
    assert.deepEqual(unpack(plain, typed), plain);
  }
});

test("a batch passes on numbers as they were spelt", () => {
  const body = '{"float":1.0,"id":18446744073709551615}';
  assert.deepEqual(parts(bytes(`{"jobs": [{"bodies": [${body}]}]}`), () => true)[0]?.().item.body, bytes(body));
});

test("a nested batch is allowed by its queue, but not by its task", () => {
  const headers = { task: "known", "ftqueue-batch": "" };
  const body = bytes(JSON.stringify({ jobs: [{ queue: "internal", headers, bodies: [{}] }] }));
  assert.throws(() => partsOf(body, (_, task) => task === "known"), /batchQueues/);
  assert.equal(parts(body, (queue) => queue === "internal").length, 1);
});

test("seeded errors fit into 1,000 bytes, with their first cause", () => {
  for (let round = 0; round < 200; round++) {
    const first = new AggregateError([new Error("HTTP 503")]);
    const error = some(() => text(500), 6).reduce((cause: Error, message) => new Error(message, { cause }), first);
    first.cause = error;
    const described = describe(error);
    assert(Buffer.byteLength(described) <= 1000 && described.isWellFormed() && described.includes("HTTP 503"), described);
  }
});

test("the compiler and the package refuse wrong uses", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const mail = app.task("mail", ({ to }: { to: string }) => to.trim(), { topics: ["user.*"] });
  // The options get their types from the handler, and the handler gets them from `parse`.
  app.task("keyed", ({ to }: { to: string }, job) => to + job.id, { key: ({ to }) => to });
  app.task("parsed", ({ to }, job) => to + job.id, { parse: (args: unknown) => args as { to: string } });
  const total = app.task<{ results: number[] }>("total");
  // @ts-expect-error: the results are strings
  assert.throws(() => total.after(mail, []), /batch: true/);
  // @ts-expect-error: no such option
  await assert.rejects(mail.send({ to: "" }, { attempts: 3 }), /no option 'attempts'/);
  // @ts-expect-error: no such unit
  await assert.rejects(mail.send({ to: "" }, { delay: "5 minutes" }), /delay: "5 minutes" is no duration/);
  // @ts-expect-error: no unit
  assert.throws(() => app.task("limited", { timeLimit: "30" }), /timeLimit: "30" is no duration/);
  for (const name of ["dueTime", "key", "group", "queue"])
    await assert.rejects(mail.send({ to: "" }, { [name]: 5 }), new RegExp(`${name} must be a (Date|string).*, not 5`));
  // @ts-expect-error: no such field
  await assert.rejects(app.client.call("Push", { name: "" }), /no field 'name'/);
  // @ts-expect-error: not a string
  await mail.send({ to: 7 });
  await assert.rejects(fake.run(), /trim is not a function/);
  assert.throws(() => app.task("mail"), /name of its own/);
  assert.throws(() => app.task("other", { topics: ["user.new"] }), /own queue/);
  assert.throws(() => new App({ endpoints: "http://localhost:1" }), /HOST:PORT/);
  assert.throws(() => new Client({ tlsName: "ftqueue" }), /need tlsCa/);
});

test("a spawn that is longer than its checked inputs sends each once", async () => {
  const { app } = newApp();
  const fake = new Fake(app);
  const child = app.task<{ n: number }>("child", () => {}, { key: "skips all but one" });
  const inputs = Array.from({ length: 2500 }, (_, n) => ({ n }));
  const parent = app.task(
    "parent",
    async (_, job) => {
      await job.spawn("all", child, inputs, { window: 600 });
      return (await job.join({ allowFailures: true })).skipped;
    },
    { keepResult: "1h" },
  );
  const id = await parent.send({});
  await fake.run();
  assert.equal((await parent.result(id)) + fake.sent(child).length, inputs.length);
});
