// Cancels or retries a flow on replicas of release 0.5.0, which lack ChangeFlow. A parent has no list of its children, so each level is a search.

import type { Caller } from "../client/client.js";
import { CallError, ignore } from "../client/errors.js";
import type { ItemFilterInput, JobId } from "../generated/api.js";
import { chunks } from "./items.js";
import { counts, type Status } from "./results.js";

const PAGE = 1000;
export const STATES = { live: ["STATE_READY", "STATE_LEASED", "STATE_DELAYED"], dead: ["STATE_DEAD"] } as const;

/** Downwards, because a dead parent starts no more children. */
export async function cancelFlow(client: Caller, root: JobId): Promise<number> {
  await client.call("GetItem", root);
  let { changed } = await client.call("ChangeItems", { queue: root.queue, action: "ACTION_CANCEL", ids: [root.id] });
  for await (const parent of parents(client, root)) {
    // A child can add siblings and end between the search and the change.
    while ((await childrenOf(client, parent)).live) changed += await change(client, parent, "live");
  }
  return changed;
}

/** Upwards, because a parent fails again if it runs before its children are live. */
export async function retryFlow(client: Caller, root: JobId): Promise<number> {
  await client.call("GetItem", root);
  const all: JobId[] = [];
  for await (const parent of parents(client, root)) all.push(parent);
  let total = 0;
  for (const parent of all.reverse()) total += await change(client, parent, "dead");
  return total + (await client.call("ChangeItems", { queue: root.queue, action: "ACTION_RETRY", ids: [root.id] })).changed;
}

/** It searches below a parent only after the caller has dealt with that one. */
async function* parents(client: Caller, root: JobId): AsyncGenerator<JobId> {
  const found = [root];
  for (const parent of found) {
    yield parent;
    for await (const { queue, ids } of search(client, { parent, hasChildren: true })) {
      for (const id of ids) found.push({ queue, id });
    }
  }
}

/** Cancels a parent's live children, or retries its dead ones. */
async function change(client: Caller, parent: JobId, which: keyof typeof STATES): Promise<number> {
  const before = await childrenOf(client, parent);
  if (!before[which]) return 0;
  let total = 0;
  for await (const { queue, ids, nextLease } of search(client, { parent, states: [...STATES[which]] })) {
    const how =
      which === "live" ? ({ action: "ACTION_CANCEL" } as const) : ({ action: "ACTION_RETRY", beforeLease: nextLease } as const);
    for (const part of chunks(ids, PAGE)) total += (await client.call("ChangeItems", { queue, ids: part, ...how })).changed;
  }
  if (total || JSON.stringify(before) !== JSON.stringify(await childrenOf(client, parent))) return total;
  const message = `${before[which]} children of job ${parent.id} of ${parent.queue} are beyond the caller's permissions`;
  throw new CallError(message, "PERMISSION_DENIED", "RIGHT_MISSING", "unknown");
}

async function childrenOf(client: Caller, job: JobId): Promise<Status["children"]> {
  return counts((await client.call("ListResults", { job, pageSize: 1 }).catch(ignore("NOT_FOUND")))?.children);
}

async function* search(
  client: Caller,
  filter: ItemFilterInput,
): AsyncGenerator<{ queue: string; ids: bigint[]; nextLease: bigint }> {
  // A queue can hold only the children of other flows. The parent's counts tell whether it matters.
  const unreadable = ignore("NOT_FOUND", "PERMISSION_DENIED");
  for await (const { queues } of pages((pageToken) => client.call("ListQueues", { pageSize: PAGE, pageToken }))) {
    for (const { name: queue } of queues.filter(({ children }) => children)) {
      const find = (pageToken: string) => client.call("FindItems", { queue, filter, idsOnly: true, pageToken }).catch(unreadable);
      for await (const page of pages(find)) yield { queue, ...page };
    }
  }
}

export async function* pages<P extends { nextPageToken: string }>(
  get: (token: string) => Promise<P | undefined>,
): AsyncGenerator<P> {
  for (let page = await get(""); page; page = page.nextPageToken ? await get(page.nextPageToken) : undefined) yield page;
}
