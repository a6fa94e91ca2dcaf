// Sends that wait for a request name share requests.

import assert from "node:assert/strict";
import { once } from "node:events";
import http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type api, type CallOptions, Client } from "ftqueue";
import { newApp, startCluster, until } from "./support.ts";

const NAMES = 128;
const cluster = await startCluster(1);

/** A client whose names are all taken. */
function busy(client = new Client(cluster.options)) {
  for (let at = 0; at < NAMES; at++) client.call("Push", { queue: "others", items: [{ text: "9" }] }).catch(() => {});
  return (queue: string, item: api.NewItemInput, more: api.PushRequest = {}, options: CallOptions = {}) =>
    client.call("Push", { queue, items: [item], ...more }, options);
}

function outcomes(sends: Promise<api.PushResponse>[]): Promise<unknown[]> {
  const brief = (send: Promise<api.PushResponse>) => send.then(({ ids }) => Number(ids[0])).catch((it) => it.reason ?? it.name);
  return Promise.all(sends.map(brief));
}

/** For each send, the first one that was in its request. */
async function requests(sends: Promise<api.PushResponse>[]): Promise<number[]> {
  const sequences = (await Promise.all(sends)).map(({ sequence }) => sequence);
  return sequences.map((sequence) => sequences.indexOf(sequence));
}

/** A replica that takes each job's text for its id, unless `respond` gives an error. It notes the texts for the queue `q`. */
async function mock(respond: (queue: string) => Promise<object | undefined>, timeout = 90_000) {
  const seen: string[][] = [];
  const server = http2.createServer(async (request, response) => {
    const { queue = "", items = [] } = (await json(request).catch(() => ({}))) as api.PushRequest;
    const ids = items.map(({ text = "" }) => text);
    if (queue === "q") seen.push(ids);
    const error = await respond(queue);
    response.writeHead(error ? 500 : 200, { "content-type": "application/json" }).end(JSON.stringify(error ?? { ids }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { seen, send: busy(new Client({ endpoints: `127.0.0.1:${(server.address() as AddressInfo).port}`, timeout })) };
}

test("20,000 concurrent sends succeed with the default timeout", async () => {
  const { app, queue } = newApp({ endpoints: cluster.endpoints });
  const task = app.task<{ n: number }>("task");
  const before = (await new Client(cluster.options).call("ListQueues", {})).sequence;
  const ids = await Promise.all(Array.from({ length: 20_000 }, (_, n) => task.send({ n })));
  // There are 327 requests, and a slow one can be tried again.
  assert((await app.client.call("ListQueues", {})).sequence - before < 2000);
  assert(ids.every((id, at) => at <= NAMES || Number(id) > Number(ids[at - 1])));
  assert.equal(new Set(ids).size, 20_000);
  assert.equal((await app.client.call("GetQueue", { queue })).queue.ready, 20_000n);
  const { item } = await app.client.call("GetItem", { queue, id: ids[12_345] ?? 0 });
  assert.equal(JSON.parse(Buffer.from(item.body).toString()).n, 12_345);
});

test("the time for which a burst blocks the event loop does not count", async () => {
  const send = busy();
  const sends = [1, 2].map(() => send("blocked", {}, {}, { timeout: "5s" }));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5100);
  assert.deepEqual(await outcomes(sends), [1, 2]);
});

test("only sends without replace or an idempotency key share a request", async () => {
  const send = busy();
  const sends = [{ key: "k" }, {}, { key: "k" }, { key: "r", replace: true }, {}, { delay: 9000 }].map((it) => send("mixed", it));
  sends.push(send("mixed", {}, { request: { client: "own", number: 1 } }), send("mixed", {}), send("elsewhere", {}));
  assert.deepEqual(await requests(sends), [0, 0, 0, 3, 0, 0, 6, 0, 8]);
  const [first, second, third] = await outcomes(sends);
  assert.deepEqual([second, third], [Number(first) + 1, 0]);
});

test("a request stays within 1 MiB", async () => {
  const send = busy();
  const sends = [300_000, 300_000, 600_000, 1 << 20, 1].map((size) => send("large", { body: new Uint8Array(size) }));
  assert.deepEqual(await requests(sends), [0, 0, 2, 3, 4]);
});

test("an invalid send fails alone", async () => {
  const send = busy();
  const items = [{}, {}, { priority: 10 }, {}, { dueTime: new Date(Number.NaN) }, { priority: 0.5 }, {}];
  const expected = [1, 2, "FIELD_OUT_OF_RANGE", 3, "RangeError", "REQUEST_MALFORMED", 4];
  assert.deepEqual(await outcomes(items.map((item) => send("invalid", item))), expected);
});

test("a full queue takes the sends that fit, and costs few requests", async () => {
  await new Client(cluster.options).call("SetQueue", { queue: "full", policy: { maxBytes: 31 } });
  const send = busy();
  const sends = Array.from({ length: 99 }, (_, at) => send("full", { text: "0123456789", key: at % 98 ? "" : "k" }));
  sends.push(send("full", { text: "x" }));
  assert.deepEqual(await outcomes(sends), [1, 2, 3, ...Array(95).fill("QUEUE_AT_LIMIT"), 0, 4]);
  const errors = await Promise.all(sends.slice(3, 98).map((it) => it.catch((error) => error)));
  assert.equal(new Set(errors).size, 95);
  assert(new Set(errors.map(({ metadata }) => metadata.sequence)).size < 5);
});

test("a send waits beyond the timeout while the requests before it get responses", async () => {
  const { send } = await mock((queue) => sleep(queue === "q" ? 1000 : 0), 5000);
  const sends = Array.from({ length: 600 }, () => send("q", { text: "1" }));
  assert.deepEqual(await outcomes([...sends, send("q", {}, {}, { timeout: 5000 })]), [...Array(600).fill(1), "NOT_SENT"]);
});

test("after an unknown outcome nothing is regrouped", async () => {
  const { seen, send } = await mock(async (queue) => (queue === "q" ? { code: "internal", reason: "BROKEN" } : undefined));
  await Promise.all(["1", "2", "3"].map((text) => assert.rejects(send("q", { text }), { outcome: "unknown" })));
  assert.deepEqual(seen, [["1", "2", "3"]]);
});

for (const held of ["others", "q"]) {
  test(`a timeout or an abort harms no other send, while the requests for '${held}' hang`, async () => {
    const [released, stop] = [Promise.withResolvers<undefined>(), new AbortController()];
    const { seen, send } = await mock(async (queue) => (queue === held ? released.promise : undefined));
    const aborted = outcomes([send("q", { text: "1" }, {}, { signal: stop.signal })]);
    const hasty = send("q", { text: "2" }, {}, { timeout: "1s" }).catch((error) => error);
    const patient = send("q", { text: "3" });
    await until("the request has arrived", () => held !== "q" || seen.length);
    stop.abort();
    const { code, outcome } = await hasty;
    assert.deepEqual([await aborted, code], [["AbortError"], "DEADLINE_EXCEEDED"]);
    released.resolve(undefined);
    assert.deepEqual((await patient).ids, [3n]);
    // On a busy machine, the hasty send can time out before its request leaves.
    assert.deepEqual(seen, [held === "others" ? ["3"] : outcome === "unknown" ? ["1", "2", "3"] : ["1", "3"]]);
    assert(held === "q" || outcome === "not_executed");
  });
}
