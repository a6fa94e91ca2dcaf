import { decode } from "../client/codec.js";
import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { sharesKey, shortened } from "../tasks/items.js";
import { matches } from "../tasks/subscriber.js";
import { checkBatch } from "./checks.js";
import type { Queue, Stored } from "./queue.js";
import { count, isDead, type Store, waitsForSignal } from "./store.js";

/** What becomes of one job in one queue. */
interface Plan {
  queue: string;
  job: Stored;
  isLossy?: boolean;
  isSkipped?: boolean;
  replaced?: Stored[];
}

/** Stores new jobs, all or none: their keys, their topics and the limits of their queues. */
export class Pushes {
  readonly sent: api.Item[] = [];
  readonly published: api.Item[] = [];

  constructor(private readonly store: Store) {}

  /** Returns the fields of a `CommitResponse`. `parent` gets the siblings; without acks, all jobs. */
  push(batches: api.BatchInput[], acks: Stored[] = [], parent?: Stored) {
    for (const batch of batches) checkBatch(batch, this.store.date);
    const [pushed, copies, events]: [Plan[], Plan[], api.Item[]] = [[], [], []];
    for (const { queue = "", topic = "", items = [], siblings } of batches) {
      for (const item of items) {
        const job = this.#newJob(item, topic, siblings || !acks.length ? parent : undefined);
        if (!queue) events.push(job.item);
        if (!queue) copies.push(...this.#copies(job));
        else pushed.push({ queue, job });
      }
    }
    const plans = [...pushed, ...copies];
    let dropped = 0;
    for (const [queue, own] of Map.groupBy(plans, (plan) => plan.queue)) {
      for (const [at, plan] of own.entries()) {
        if (plan.job.item.key) this.#askKey(plan, own.slice(0, at), acks);
        if (!plan.isLossy || plan.isSkipped || !this.#overflows(queue, own.slice(0, at + 1), acks)) continue;
        plan.isSkipped = true;
        dropped++;
      }
      if (!this.#overflows(queue, own, acks)) continue;
      const message = `the queue '${queue}' is at its maxItems or maxBytes`;
      throw new CallError(message, "RESOURCE_EXHAUSTED", "QUEUE_AT_LIMIT", "executed", { queue });
    }
    for (const job of acks) this.store.ack(job);
    for (const plan of plans) this.#add(plan);
    this.published.push(...events);
    const ids = pushed.map(({ job }) => job.item.id);
    return { ids, skipped: ids.filter((id) => !id).length, stored: copies.filter((it) => !it.isSkipped).length, dropped };
  }

  /** Pushes a schedule's job, unless a live job has taken its key or its queue is full. */
  fire({ queue = "", item = {} }: api.ScheduleInput): void {
    const plan: Plan = { queue, job: this.#newJob(item, "") };
    plan.job.item.dueTime = new Date(this.store.now);
    const { key, keyScope } = plan.job.item;
    const stored = this.store.queues.get(queue);
    const live = key ? withKey(stored, plan.job.item).filter((it) => !isDead(it)) : [];
    const others = stored?.kept.get(key)?.filter((it) => !sharesKey(keyScope, it.keyScope));
    if (others && !live.length) stored?.kept.set(key, others);
    if (key) this.#askKey(plan, []);
    if (!live.some(hasSaved) && !this.#overflows(queue, [plan], [])) this.#add(plan);
  }

  #newJob({ delay, ttl, maxAge, text, ...fields }: api.NewItemInput, topic: string, parent?: Stored): Stored {
    const { now, date } = this.store;
    const item = { ...(decode("Item", {}) as api.Item), ...fields, topic, child: Boolean(parent), pushTime: new Date(now) };
    const due = now + (fields.dueTime ? +fields.dueTime - date : Number(delay ?? 0));
    const expiry = due + Number(ttl ?? Infinity);
    item.state = "STATE_READY";
    if (item.key) item.keyScope ||= shortened(topic || (item.headers.task ?? ""));
    if (text) item.body = new TextEncoder().encode(text);
    if (delay) item.dueTime = new Date(due);
    if (maxAge) item.removeTime = new Date(now + Number(maxAge));
    if (ttl) item.expireTime = new Date(Number(item.dueTime ?? now) + Number(ttl));
    return { item, pushed: now, due: Math.max(due, now), expiry, place: [0, 0], parent, results: [] };
  }

  #copies(event: Stored): Plan[] {
    return [...this.store.queues.values()].flatMap(({ name, subscriptions }) => {
      const matching = [...subscriptions].filter(([pattern]) => matches(pattern, event.item.topic));
      const job = { ...event, item: { ...event.item }, results: [] };
      return matching.length ? [{ queue: name, job, isLossy: matching.every(([, isLossy]) => isLossy) }] : [];
    });
  }

  #askKey(plan: Plan, before: Plan[], acks: Stored[] = []): void {
    const { item } = plan.job;
    const queue = this.store.queues.get(plan.queue);
    const earlier = before.filter((it) => !it.isSkipped && hasKeyOf(item, it.job.item));
    const same = withKey(queue, item).filter((it) => !isDead(it));
    const kept = (queue?.kept.get(item.key) ?? []).filter(
      (it) => it.until > this.store.now && sharesKey(item.keyScope, it.keyScope),
    );
    // The newest data of a debounced job must run.
    const holds = (other: { replace: boolean }) => !(item.replace && other.replace);
    // A job that has saved holds its key as a running one does.
    const waiting = same.filter((it) => it.item.state === "STATE_READY" && !hasSaved(it));
    const own = same.filter((it) => acks.includes(it) && it.item.replace && it.item.keyScope === item.keyScope);
    const isStale = own.length && own.every((it) => it.isOutdated || this.store.hasLaterVersion(it));
    const continues = acks.length === 1 && !plan.job.parent && same.some((it) => acks.includes(it));
    if (isStale && item.replace && !item.topic) {
      plan.isSkipped = true;
    } else if (item.replace && [...waiting, ...earlier.map(({ job }) => job)].some((it) => it.item.replace)) {
      plan.replaced = waiting.filter((it) => replaces(item, it.item));
      for (const other of earlier) other.isSkipped = replaces(item, other.job.item);
    } else if (continues && !earlier.length && !waiting.length && !same.some(waitsForSignal)) {
      // A job does not hold its key against its own follow-up.
      plan.isSkipped = false;
    } else if (earlier.length || kept.some(holds)) {
      plan.isSkipped = true;
    } else if (queue && !queue.policy.keyWindow) {
      plan.isSkipped =
        (queue.policy.keepKeys ? same : waiting).some((it) => holds(it.item)) || (!item.replace && same.some(waitsForSignal));
    }
    if (!item.replace || !queue) return;
    // A retry of these would run old data after new.
    const letters = withKey(this.store.queues.get(queue.policy.deadQueue), item).filter(
      (it) => it.item.source?.queue === queue.name && it.item.state !== "STATE_LEASED",
    );
    const resting = withKey(queue, item).filter((it) => (isDead(it) || waitsForSignal(it)) && !it.children?.live);
    const outdated = [...resting, ...letters.filter((it) => !it.children)].filter((it) => replaces(item, it.item));
    plan.replaced = [...new Set([...(plan.replaced ?? []), ...outdated])];
  }

  #overflows(queue: string, plans: Plan[], acks: Stored[]): boolean {
    const parent = plans[0]?.job.parent;
    if (!acks.length && plans.length === 1 && parent?.item.queue === queue && !parent.children?.live) return false;
    const stored = plans.filter((plan) => !plan.isSkipped);
    const come = stored.map(({ job }) => job);
    const go = new Set([...stored.flatMap(({ replaced = [] }) => replaced), ...acks].filter(({ item }) => item.queue === queue));
    // Dead jobs hold up no follow-up and no child.
    const isOfJob = (acks.length || plans[0]?.job.parent) && !plans[0]?.isLossy;
    return Boolean(this.store.queues.get(queue)?.exceeds(come, [...go], (job) => !(isOfJob && isDead(job))));
  }

  #add({ queue: name, job, isSkipped, replaced = [] }: Plan): void {
    const { store } = this;
    const { item } = job;
    if (isSkipped) {
      count(job, "skipped", 1n);
      return;
    }
    const queue = store.queue(name);
    for (const old of replaced) store.remove(old, isDead(old) ? "removed" : "skipped");
    for (const old of item.replace ? store.leased.values() : []) {
      old.isOutdated ||= old.item.queue === name && hasKeyOf(item, old.item) && !old.children && replaces(item, old.item);
    }
    store.add(queue, job);
    if (queue.policy.keyWindow) queue.keep(item, store.now + queue.policy.keyWindow);
    if (!name.startsWith("ftqueue.")) this.sent.push(item);
  }
}

function hasKeyOf(item: Pick<api.Item, "key" | "keyScope">, other: api.Item): boolean {
  return item.key === other.key && sharesKey(item.keyScope, other.keyScope);
}

function withKey(queue: Queue | undefined, item: Pick<api.Item, "key" | "keyScope">): Stored[] {
  return [...(queue?.jobs ?? [])].filter((it) => hasKeyOf(item, it.item));
}

function hasSaved({ children, item }: Stored): boolean {
  return Boolean(children || item.saved?.checkpoint.length);
}

function replaces(item: api.Item, old: api.Item): boolean {
  return old.replace && ["", old.topic].includes(item.topic);
}

export function keptKey(store: Store, { queue: name, key = "", keyScope = "" }: api.GetKeyRequest): object {
  const queue = store.existing(name);
  const kept = queue.kept.get(key)?.findLast((it) => it.until > store.now && sharesKey(keyScope, it.keyScope));
  const live = withKey(queue, { key, keyScope }).filter((it) => !isDead(it));
  const waiting = live.findLast((it) => (it.item.state === "STATE_READY" && !hasSaved(it)) || waitsForSignal(it));
  const holder = queue.policy.keyWindow ? kept?.holder : (waiting ?? (queue.policy.keepKeys ? live.at(-1) : undefined))?.item.id;
  return { taken: Boolean(holder || kept), holder, keptFor: kept && kept.until - store.now };
}
