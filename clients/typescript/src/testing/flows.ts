// The fake's answers to the calls that save a job, signal it, or change it with its descendants.

import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { sharesKey } from "../tasks/items.js";
import { LONGEST_DELAY } from "../time.js";
import { checkName, demand } from "./checks.js";
import type { Stored } from "./queue.js";
import { act, isDuplicate } from "./search.js";
import { isDead, type Store } from "./store.js";

const MOST_SIGNALS = 32;

export function checkSave({ wait, waitFor }: api.SaveRequest): void {
  if (!waitFor) return;
  demand(wait === undefined, "waitFor", "is set as well as wait");
  demand(Buffer.byteLength(waitFor.name ?? "") <= 100, "waitFor.name", "can have up to 100 bytes");
  demand(waitFor.name || waitFor.timeout !== undefined, "waitFor.timeout", "is needed for a sleep");
  const timeout = Number(waitFor.timeout ?? 0);
  demand(timeout >= 0 && timeout <= LONGEST_DELAY, "waitFor.timeout", "must be 0 s to 366 days");
}

/** All of a `Save` but its children. The request is a decoded one. */
export function save(store: Store, job: Stored, request: api.SaveRequest): void {
  const { version, checkpoint, progress, wait, waitFor, readSignal } = request as api.SaveRequest & Partial<api.Saved>;
  const saved = savedOf(job);
  Object.assign(saved, { version, wait }, checkpoint && { checkpoint, waitFor: undefined }, progress && { progress });
  saved.signals = saved.signals.filter(({ number }) => number !== readSignal);
  job.allowsSiblings ||= request.allowSiblings;
  if (request.finishedStep) Object.assign(job.item, { attempts: 1, lastError: "" });
  if (wait !== undefined || waitFor) beginWait(store, job, waitFor);
  const open = saved.waitFor;
  if (!open || open.state === "STATE_TIMED_OUT") return;
  open.state = saved.signals.some((it) => it.name === open.name) ? "STATE_SIGNALLED" : "STATE_WAITING";
  if (waitFor && open.state === "STATE_WAITING" && store.isOvertaken(job)) store.remove(job, "skipped");
  store.advance(0);
}

function beginWait(store: Store, job: Stored, waitFor: api.SaveRequest["waitFor"]): void {
  const { place } = job;
  store.restart(job);
  job.item.lastError = "";
  job.isWoken = job.hasWaited = true;
  // In a group, it returns to its position.
  if (job.item.group) job.place = place;
  if (!waitFor) return;
  const { name = "", timeout } = waitFor;
  const endTime = timeout === undefined ? undefined : new Date(store.now + Number(timeout));
  const saved = savedOf(job);
  if (saved.waitFor?.name !== name) saved.waitFor = { name, endTime };
}

export function signal(store: Store, request: api.SendSignalRequest): object {
  const { name = "", text } = request;
  const body = text ? new TextEncoder().encode(text) : (request.body ?? new Uint8Array());
  checkName("name", name);
  demand(!(text && request.body?.length), "text", "is set as well as body");
  demand(body.length <= 16 << 10, "body", "can have up to 16 KiB");
  const [job, other] = named(store, request).filter((it) => !isDead(it));
  if (other) throw new CallError("several jobs have this key", "FAILED_PRECONDITION", "KEY_AMBIGUOUS", "executed");
  if (!job) throw new CallError("the job is dead", "FAILED_PRECONDITION", "JOB_DEAD", "executed");
  const { signals, waitFor } = savedOf(job);
  if (signals.length >= MOST_SIGNALS || signals.reduce((sum, it) => sum + it.body.length, body.length) > 32 << 10) {
    throw new CallError("a job keeps up to 32 unread signals, with 32 KiB", "RESOURCE_EXHAUSTED", "SIGNALS_FULL", "executed");
  }
  job.lastSignal = (job.lastSignal ?? 0n) + 1n;
  signals.push({ number: job.lastSignal, name, body, sender: "", sendTime: new Date(store.now) });
  const endedWait = waitFor?.name === name && waitFor.state === "STATE_WAITING";
  if (endedWait) waitFor.state = "STATE_SIGNALLED";
  return { id: job.item.id, endedWait };
}

export function changeFlow(store: Store, request: api.ChangeFlowRequest): object {
  const { action } = request;
  demand(action, "action", "must be an action, such as ACTION_CANCEL");
  const total = { jobs: 0, descendants: 0, gone: 0, skipped: 0 };
  for (const root of named(store, request).slice(action === "ACTION_CANCEL" ? 0 : -1)) {
    const below = descendants(store, root);
    if (action === "ACTION_CANCEL") {
      total.jobs += Number(act(store, root, action));
      // Only the job itself gets a failure handler.
      total.descendants += below.filter((job) => !isDead(job) && act(store, job, action, false)).length;
    } else if (isDead(root) && isDuplicate(store, root)) {
      total.skipped++;
    } else if (action === "ACTION_RETRY") {
      total.gone += [root, ...below].reduce((sum, job) => sum + Number(job.children?.removed ?? 0), 0);
      for (const job of below.toReversed()) {
        if (isDead(job) && isDuplicate(store, job)) total.skipped++;
        else total.descendants += Number(act(store, job, action));
      }
      total.jobs += Number(act(store, root, action));
    } else if (isDead(root)) {
      if (below.flatMap((job) => job.handlers ?? []).some((it) => store.has(it) && !store.isOutdatedHandler(it)))
        throw new CallError(
          "the failure handler of a descendant has not finished",
          "FAILED_PRECONDITION",
          "HANDLER_UNFINISHED",
          "unknown",
        );
      for (const job of below) store.remove(job);
      Object.assign(root, { children: undefined, results: [], allowsSiblings: false, hasWaited: false });
      root.item.saved &&= { version: root.item.saved.version, checkpoint: new Uint8Array(), signals: [] };
      act(store, root, "ACTION_RETRY");
      [total.jobs, total.descendants] = [1, below.length];
    }
  }
  return total;
}

export function childrenOf(store: Store, parent: Stored): Stored[] {
  return [...store.queues.values()].flatMap(({ jobs }) => [...jobs].filter((job) => job.parent === parent));
}

/** From the top. */
function descendants(store: Store, root: Stored): Stored[] {
  const found = [root];
  for (const job of found) if (job.children) found.push(...childrenOf(store, job));
  return found.slice(1);
}

/** The jobs with this id or key, the oldest first. Throws if there is none. */
export function named(store: Store, { queue, id, key, keyScope }: api.GetItemRequest): Stored[] {
  demand(id || key, "id", "or key must be set");
  const all = [...store.existing(queue).jobs].filter(({ item }) =>
    key ? item.key === key && sharesKey(keyScope, item.keyScope) : item.id === id,
  );
  // A superseded job also hides the older ones in its state.
  const hidden = new Map(all.filter((it) => keyScope && it.isSuperseded).map(({ item }) => [item.state, item.id]));
  const jobs = all.filter(({ item }) => item.id > (hidden.get(item.state) ?? 0n));
  if (!jobs.length) throw new CallError("the queue has no such job", "NOT_FOUND", "ITEM_NOT_FOUND", "executed");
  return jobs;
}

function savedOf({ item }: Stored): api.Saved {
  item.saved ??= { version: 0n, checkpoint: new Uint8Array(), signals: [] };
  return item.saved;
}
