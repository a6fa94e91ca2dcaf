// The keeper's thread: see keeper.ts.

import { writeSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { Client } from "../client/client.js";
import type { ReceiveRequest, ReceiveResponse } from "../generated/api.js";
import { chunks, MAX_JOBS } from "../tasks/items.js";
import { sleep } from "../time.js";
import type { Order, Report } from "./keeper.js";

const TICK = 100;
const CHECK_EVERY = 1000;

const client = new Client(workerData);
const held = new Map<bigint, { every: number; renewed: number }>();
let giveUpAt = Infinity;

function report(message: Report): void {
  parentPort?.postMessage(message);
}

function stop(leases: bigint[], why: "lost" | "cancelled"): void {
  const known = leases.filter((lease) => held.delete(lease));
  if (known.length) report({ stop: known, why });
}

async function receive(request: ReceiveRequest): Promise<ReceiveResponse> {
  const asked = performance.now();
  const response = await client.call("Receive", request);
  for (const item of response.items) {
    held.set(item.lease, { every: (item.timeLeft ?? 0) / 3, renewed: asked });
    // A short Buffer is a view of a pool, and a message would copy all of that.
    item.body = new Uint8Array(item.body);
  }
  // The response can be old, if this process was paused.
  await renew(response.items.map((item) => item.lease));
  return { ...response, items: response.items.filter((item) => held.has(item.lease)) };
}

/** Renews those that are due. After a failure they still are, and no lease ends while the cluster is down. */
async function renew(candidates: bigint[]): Promise<void> {
  const now = performance.now();
  const due = candidates.filter((lease) => {
    const times = held.get(lease);
    return times && now >= times.renewed + times.every;
  });
  await inParts(due, async (leases) => {
    stop((await client.call("Renew", { leases })).lost, "lost");
    for (const times of leases.map((lease) => held.get(lease))) if (times) times.renewed = now;
  });
}

function inParts(leases: bigint[], call: (leases: bigint[]) => Promise<void>): Promise<unknown> {
  return Promise.allSettled(Array.from(chunks(leases, MAX_JOBS), call));
}

async function keepRenewing(): Promise<void> {
  for (; ; await sleep(TICK)) {
    if (held.size && performance.now() > giveUpAt) {
      stop([...held.keys()], "lost");
      // The logger and `console` both need the blocked thread.
      writeSync(2, "a job blocks the event loop beyond its time limit: this worker lets all its leases end\n");
    }
    await renew([...held.keys()]);
  }
}

async function keepChecking(): Promise<void> {
  for (; ; await sleep(CHECK_EVERY)) {
    await inParts([...held.keys()], async (leases) =>
      stop((await client.call("CheckLeases", { leases })).cancelled, "cancelled"),
    );
  }
}

parentPort?.on("message", (order: Order) => {
  for (const lease of order.drop ?? []) held.delete(lease);
  if (order.giveUpIn !== undefined) giveUpAt = performance.now() + order.giveUpIn;
  if (!order.receive) return;
  receive(order.receive).then(
    (received) => report({ received }),
    // A cloned Error loses its own fields.
    (error) => report({ error: { ...error, message: error.message } }),
  );
});
void keepRenewing();
void keepChecking();
