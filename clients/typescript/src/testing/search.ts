// The fake's answers to the calls that find jobs, and that retry, cancel or remove them.

import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { sharesKey } from "../tasks/items.js";
import type { Stored } from "./queue.js";
import { handlersOfFlow, isDead, type Store } from "./store.js";

const PAGE = 1000;

export function unsupported(what: string): CallError {
  return new CallError(`the fake has no ${what}: use a real cluster`, "UNIMPLEMENTED", "METHOD_UNKNOWN");
}

export function select(store: Store, queue: string | undefined, filter: api.ItemFilterInput = {}): Stored[] {
  if (filter.errorPattern !== undefined) throw unsupported("filter by errorPattern");
  const { states = [], headers = {}, sourceIds = [], error = "", body, sourceQueue, parent } = filter;
  return [...store.existing(queue).jobs].filter((job) => {
    const item = store.show(job);
    return (
      (!states.length || states.includes(item.state)) &&
      (["group", "key", "task"] as const).every((field) => !filter[field] || filter[field] === item[field]) &&
      item.lastError.includes(error) &&
      (!body || Buffer.from(item.body).includes(body)) &&
      Object.entries(headers).every(([name, text]) => item.headers[name] === text) &&
      Number(item.pushTime) >= Number(filter.sinceTime ?? 0) &&
      Number(item.pushTime) < Number(filter.beforeTime ?? Infinity) &&
      (!filter.cause || filter.cause === job.cause) &&
      (sourceQueue === undefined || (item.source && ["", item.source.queue].includes(sourceQueue))) &&
      (!sourceIds.length || sourceIds.includes(item.source?.id ?? 0n)) &&
      (!parent || (parent.queue === item.parent?.queue && parent.id === item.parent?.id)) &&
      (!filter.hasChildren || job.children)
    );
  });
}

export function page(store: Store, { queue, filter, pageSize, pageToken }: api.FindItemsRequest) {
  const found = select(store, queue, filter).filter(({ item }) => item.id > BigInt(pageToken || 0));
  const items = found.slice(0, Math.min(pageSize || 100, PAGE)).map((job) => store.show(job));
  return { items, nextPageToken: found.length > items.length ? `${items.at(-1)?.id}` : "" };
}

/** Whether a dead job stays, because its key or that of an ancestor was used since. Of the `chosen`, the newest comes back. */
export function isDuplicate(store: Store, job: Stored, chosen: Stored[] = []): boolean {
  if (job.parent && isDuplicate(store, job.parent)) return true;
  const { key, keyScope, replace } = job.item;
  const queue = store.queues.get(job.item.queue);
  if (!key || !isDead(job) || !queue?.jobs.has(job) || !queue.policy.keepKeys || queue.policy.keyWindow) return false;
  const same = [...queue.jobs].filter(({ item }) => item.key === key && sharesKey(keyScope, item.keyScope));
  const kept = (queue.kept.get(key) ?? []).filter((it) => it.until > store.now && sharesKey(keyScope, it.keyScope));
  const holders = [...kept, ...same.filter((it) => !isDead(it)).map(({ item }) => item)];
  if (replace) return holders.some((it) => !it.replace);
  if (job.isSuperseded) return true;
  const last = same.findLast(isDead) ?? job;
  const hasLater = last !== job && (last.firstCause === "CAUSE_FAILED" || last.isSuperseded || chosen.includes(last));
  return holders.length > 0 || hasLater;
}

/** Returns how many jobs it has changed, and skipped. Without ids, it takes the first 1,000 that match. */
export function change(store: Store, request: api.ChangeItemsRequest, key?: string): { changed: number; skipped: number } {
  const { queue, action, ids = [], states, beforeLease } = request;
  const found = select(store, queue, { states, key }).filter(({ item }) => !ids.length || ids.includes(item.id));
  const chosen = found.slice(0, PAGE).filter((job) => job.item.lease < (beforeLease || Infinity));
  const skipped = chosen.filter((job) => action?.includes("RETRY") && isDead(job) && isDuplicate(store, job, chosen));
  return { changed: chosen.filter((job) => !skipped.includes(job) && act(store, job, action)).length, skipped: skipped.length };
}

/** Returns whether the job has changed. */
export function act(store: Store, job: Stored, action: api.ChangeItemsRequest["action"], isHandled = true): boolean {
  if (action === "ACTION_REMOVE") {
    store.remove(job);
  } else if (action === "ACTION_CANCEL") {
    if (isDead(job) && job.cause !== "CAUSE_FAILED") return false;
    const last = isDead(job) && job.item.lastError;
    job.item.lastError = last ? `cancelled; last error: ${last}` : "cancelled";
    if (isDead(job)) {
      job.cause = "CAUSE_CANCELLED";
      return true;
    }
    store.kill(job, "CAUSE_CANCELLED", store.now, isHandled && !job.isOutdated);
    if (job.isOutdated) store.remove(job, "skipped");
  } else if (isDead(job)) {
    if (store.isOutdatedHandler(job)) return false;
    store.restart(job);
    job.awaited = handlersOfFlow(job);
  } else {
    if (action !== "ACTION_RETRY_NOW" || job.due <= store.now) return false;
    job.due = store.now;
    job.place[0] = Math.min(job.place[0], store.now);
  }
  return true;
}
