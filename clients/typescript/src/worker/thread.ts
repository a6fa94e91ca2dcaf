// The keeper's thread: see keeper.ts.

import { parentPort, workerData } from "node:worker_threads";
import { Client } from "../client/client.js";
import { isDenial, isWorkerOutage, lacksPlace } from "../client/errors.js";
import type { ReceiveRequest, ReceiveResponse } from "../generated/api.js";
import { chunks, MAX_JOBS } from "../tasks/items.js";
import { sleep, within } from "../time.js";
import { serveHealth } from "./health.js";
import type { Condition, Order, Report } from "./keeper.js";
import { type Watch, Watchdog } from "./watchdog.js";

const TICK = 100;
const CHECK_EVERY = 1000;
const LAST_RECEIVE = 3000;

const client = new Client(workerData);
// A replica that gives the worker no permission on a queue does not deny an ack: it says that the lease is lost.
client.onAccepted = (accepted) => report({ accepted });
const held = new Map<bigint, { every: number; renewed: number; warnAt: number }>();
const watchdog = new Watchdog(client);
const condition: Condition = {};
let hasStarted = false;
let isCutOff = false;
let wasCutOff = false;
/** Whether the latest Receive was refused. Other calls need fewer permissions, so they can still succeed. */
let isDenied = false;
let isEnding = false;
let receiving: Promise<void> | undefined;

/** Notes for the probe and the next Receive how a call has ended. */
async function heard<T>(call: Promise<T>): Promise<T> {
  try {
    const response = await call;
    isCutOff = false;
    return response;
  } catch (error) {
    isCutOff = isWorkerOutage(error) && !lacksPlace(error, "waits");
    // A worker without a free slot makes no Receive that could show it.
    if (hasStarted && isDenial(error)) report({ denial: `${error}` });
    wasCutOff ||= isCutOff;
    throw error;
  }
}

function whyNotReady(): string {
  if (condition.isStopping) return "it is stopping";
  if (isDenied) return "the cluster refuses it";
  if (isCutOff || condition.cannotBegin) return "no replica answers";
  if (!hasStarted) return "it is starting";
  return watchdog.whyNotLive || (condition.isStuck ? "too many jobs hang: it ends once its running jobs are done" : "");
}

function report(message: Report): void {
  parentPort?.postMessage(message);
}

function stop(leases: bigint[], why: "lost" | "cancelled"): void {
  const known = leases.filter((lease) => held.delete(lease));
  for (const lease of known) watchdog.stop(lease);
  if (known.length) report({ stop: known, why });
}

/** If the leases have ended in an outage, a Receive would get this worker's own jobs. The checks find those that are lost. */
async function reclaim(): Promise<void> {
  wasCutOff = false;
  for (const leases of chunks([...held.keys()], MAX_JOBS)) await heard(client.call("Renew", { leases }));
}

async function receive(request: ReceiveRequest): Promise<ReceiveResponse> {
  if (wasCutOff) {
    await reclaim();
    // The renewal can outlast the start of a shutdown.
    if (isEnding || condition.isStopping) request.wait = 0;
  }
  const asked = performance.now();
  // The first does not wait, so that the probe soon shows that a replica answers.
  const response = await heard(client.call("Receive", hasStarted ? request : { ...request, wait: 0 }));
  hasStarted = true;
  for (const item of response.items) {
    const every = (item.timeLeft ?? 0) / 3;
    held.set(item.lease, { every, renewed: asked, warnAt: performance.now() + 2 * every });
    // A short Buffer is a view of a pool, and a message would copy all of that.
    item.body = new Uint8Array(item.body);
  }
  // The response can be old, if this process was paused.
  await renew(response.items.map((item) => item.lease));
  return { ...response, items: response.items.filter((item) => held.has(item.lease)) };
}

/** Renews those that are due. After a failure they still are, and no lease ends while the cluster is down. */
async function renew(candidates: bigint[]): Promise<void> {
  const asked = performance.now();
  const due = candidates.filter((lease) => {
    const times = held.get(lease);
    return times && asked >= times.renewed + times.every;
  });
  await inParts(due, async (leases) => {
    stop((await heard(client.call("Renew", { leases }))).lost, "lost");
    for (const times of leases.flatMap((lease) => held.get(lease) ?? [])) {
      times.renewed = asked;
      times.warnAt = Math.max(times.warnAt, performance.now() + 2 * times.every);
    }
  });
}

function inParts(leases: bigint[], call: (leases: bigint[]) => Promise<void>): Promise<unknown> {
  return Promise.allSettled(Array.from(chunks(leases, MAX_JOBS), call));
}

async function keepRenewing(): Promise<void> {
  for (; ; await sleep(TICK)) await renew([...held.keys()]);
}

/** It has its own timer, because a renewal that fails can take longer than the lease. */
function reportOverdue(): void {
  for (const [lease, times] of held) {
    if (performance.now() < times.warnAt) continue;
    times.warnAt = Infinity;
    report({ overdue: lease });
  }
}

async function keepWatching(watch: Watch): Promise<void> {
  const finding = await watchdog.watch(watch);
  // Otherwise a Receive would get the released jobs again, and cost them an attempt.
  isEnding = true;
  await within(LAST_RECEIVE, receiving);
  await watchdog.end(finding);
}

async function keepChecking(): Promise<void> {
  for (; ; await sleep(CHECK_EVERY)) {
    await inParts([...held.keys()], async (leases) => {
      const { cancelled, lost } = await heard(client.call("CheckLeases", { leases }));
      stop(cancelled, "cancelled");
      stop(lost, "lost");
    });
  }
}

parentPort?.on("message", (order: Order) => {
  for (const lease of order.drop ?? []) {
    held.delete(lease);
    watchdog.drop(lease);
  }
  Object.assign(condition, order.condition);
  watchdog.stopAt = Math.min(watchdog.stopAt, condition.stopAt ?? Infinity);
  if (order.watch) void keepWatching(order.watch);
  if (order.health) {
    serveHealth(order.health, () => watchdog.whyNotLive, whyNotReady).then(
      (probe) => report({ probe }),
      (error) => report({ noProbe: error.message }),
    );
  }
  if (!order.receive || isEnding) return;
  receiving = receive(order.receive).then(
    (received) => {
      isDenied = false;
      report({ received: { ...received, marks: watchdog.add(received.items) } });
    },
    (error) => {
      isDenied = isDenial(error);
      // A cloned Error loses its own fields.
      report({ error: { ...error, message: error.message } });
    },
  );
});
void keepRenewing();
void keepChecking();
setInterval(reportOverdue, TICK);
