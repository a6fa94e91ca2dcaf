import { decode } from "../client/codec.js";
import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { ON_FAILURE } from "../tasks/failure.js";
import { cut, sharesKey } from "../tasks/items.js";
import { wholeSeconds } from "./pace.js";
import { Queue, type Stored } from "./queue.js";

/** Jobs in memory: their states, their order, and what time does to them. Leases never end, as if workers renewed them. */
export class Store {
  readonly queues = new Map<string, Queue>();
  readonly leased = new Map<unknown, Stored>();
  readonly cancelled = new Set<unknown>();
  lastLease = 0n;
  /** Gets the lease of each running job that is cancelled or removed. */
  readonly watchers = new Set<(lease: bigint, why: "cancelled" | "lost") => void>();
  /** It moves only by `advance`. */
  now = Date.now();
  /** The parents that have waited, by their keys. */
  readonly #parents = new Map<string, Set<Stored>>();
  /** The failure handlers, by the keys of their jobs. */
  readonly #handlers = new Map<string, Stored[]>();
  #advanced = 0;
  #lastPlace = 0;
  /** The highest id of a deleted queue. New queues begin above it, so no id is used twice. */
  #usedIds = 0n;

  /** The time of day as a test sees it, which goes on while `now` stands still. */
  get date(): number {
    return Date.now() + this.#advanced;
  }

  /** Creates it if there is none. */
  queue(name = ""): Queue {
    if (!this.queues.has(name)) this.queues.set(name, new Queue(name, this.now, this.#usedIds));
    return this.existing(name);
  }

  existing(name = ""): Queue {
    const queue = this.queues.get(name);
    if (!queue) throw new CallError(`no queue is named '${name}'`, "NOT_FOUND", "QUEUE_NOT_FOUND", "executed");
    return queue;
  }

  holder(lease: unknown): Stored {
    const job = this.leased.get(lease);
    if (!job) throw new CallError("the lease no longer counts", "ABORTED", "LEASE_LOST", "executed");
    return job;
  }

  add(queue: Queue, job: Stored): void {
    const { group } = job.item;
    if (group && !find(queue.jobs, (it) => it.item.group === group && !isDead(it))) queue.turns.set(group, ++this.#lastPlace);
    Object.assign(job.item, { queue: queue.name, id: ++queue.lastId });
    job.place = [job.due, ++this.#lastPlace];
    queue.jobs.add(job);
    count(job, "live", 1n);
    this.#expire(job);
  }

  state(job: Stored): api.Item["state"] {
    const isBehind = this.#awaitsHandler(job) || this.#isBehindKey(job) || this.#isBehindFlow(job);
    const isHeld = job.due > this.now || waitsForChildren(job) || waitsForSignal(job) || isBehind;
    return job.item.state === "STATE_READY" && isHeld ? "STATE_DELAYED" : job.item.state;
  }

  has(job: Stored): boolean {
    return Boolean(this.queues.get(job.item.queue)?.jobs.has(job));
  }

  #awaitsHandler({ awaited = [] }: Stored): boolean {
    return awaited.some((it) => !isDead(it) && this.has(it));
  }

  /** Whether it is a handler whose job was retried since, and no longer waits. */
  isOutdatedHandler(job: Stored): boolean {
    return Boolean(job.handles?.awaited?.includes(job) && !this.#awaitsHandler(job.handles));
  }

  /** Whether it is new, and waits for the first attempt of the handler of an earlier job with its task and key. */
  #isBehindKey({ item, parent, due }: Stored): boolean {
    if (item.lease || parent || !item.key || item.priority > 0 || due > this.now) return false;
    const isIts = ({ item: { failure } }: Stored) => failure?.queue === item.queue && failure.task === item.headers.task;
    const isFirst = (it: Stored) => this.has(it) && !isDead(it) && !it.item.lastError && !it.hasWaited && it.due <= this.now;
    return (this.#handlers.get(item.key) ?? []).some((it) => isIts(it) && isFirst(it));
  }

  /** Whether it waits for an earlier flow with its key and group. */
  #isBehindFlow({ item, parent }: Stored): boolean {
    const queue = this.queues.get(item.queue);
    if (item.lease || parent || !item.key || !item.group || queue?.policy.maxLeasedPerGroup !== 1) return false;
    if (queue.policy.keyWindow && !item.replace) return false;
    const flows = [...(this.#parents.get(item.key) ?? [])].filter((it) => queue.jobs.has(it) && it.children && !isDead(it));
    return flows.some((it) => it.item.group === item.group && sharesKey(it.item.keyScope, item.keyScope) && !waitsForSignal(it));
  }

  show(job: Stored): api.Item {
    const { item, due, parent, children } = job;
    const timeLeft = item.state === "STATE_READY" && due > this.now ? due - this.now : undefined;
    const family = { saved: item.saved && { ...item.saved, children }, parent: parent && idOf(parent) };
    return { ...item, ...family, timeLeft, state: this.state(job), task: item.headers.task ?? "" };
  }

  /** Call it also after a change of settings. */
  advance(time: number): void {
    this.now += time;
    this.#advanced += time;
    for (const queue of this.queues.values()) {
      const { maxIdle, maxAge, keepDead } = queue.policy;
      const isOver = (since: number, limit: number) => limit > 0 && since + limit <= this.now;
      const isIdle = isOver(queue.used, maxIdle) && !find(queue.jobs, ({ item }) => item.state === "STATE_LEASED");
      for (const job of queue.jobs) {
        this.#expire(job);
        const isStale = isDead(job) && isOver(Math.max(Number(job.died), queue.keepsDeadSince), keepDead);
        const isOld = job.item.state !== "STATE_LEASED" && Number(job.item.removeTime) <= this.now;
        if (isIdle || isStale || isOld || isOver(job.pushed, maxAge)) this.remove(job);
      }
      if (!isIdle) continue;
      this.queues.delete(queue.name);
      if (queue.lastId > this.#usedIds) this.#usedIds = queue.lastId;
    }
  }

  /** Leases the queue's next job, if its limits allow one. */
  deliver(queue: Queue, lease: unknown): api.Item | undefined {
    queue.used = this.now;
    const job = this.#next(queue);
    if (!job) return;
    const { item } = job;
    queue.spend(job, this.now);
    queue.turns.set(item.group, ++this.#lastPlace);
    job.hasRun = true;
    Object.assign(item, { state: "STATE_LEASED", lease: ++this.lastLease, attempts: item.attempts + 1 });
    this.leased.set(item.lease, job);
    const [maxAttempts, { leaseDuration }] = [queue.settings.attemptsOf(item), queue.settings.present];
    const shown = this.show(job);
    const saved = shown.saved && this.#byRealClock(shown.saved);
    return { ...shown, saved, maxAttempts, timeLeft: wholeSeconds(lease ?? leaseDuration) };
  }

  /** A worker judges a signal's age and a wait's deadline by the real clock. */
  #byRealClock(saved: api.Saved): api.Saved {
    const real = (time?: Date) => time && new Date(+time + Date.now() - this.now);
    const signals = saved.signals.map((signal) => ({ ...signal, sendTime: real(signal.sendTime) }));
    return { ...saved, signals, waitFor: saved.waitFor && { ...saved.waitFor, endTime: real(saved.waitFor.endTime) } };
  }

  ack(job: Stored): void {
    const queue = this.#endLease(job);
    if (queue.policy.keepKeys && !queue.policy.keyWindow) queue.keep(job.item, this.now + queue.policy.keepKeys);
    this.remove(job, "done");
    if (!job.item.keyScope) return;
    this.#supersede(job.item, queue.name, "STATE_DEAD");
    this.#supersede(job.item, queue.policy.deadQueue, "STATE_READY");
  }

  #supersede({ queue, id, key, keyScope }: api.Item, place: string, state: api.Item["state"]): void {
    const isSame = ({ item }: Stored) => item.state === state && item.key === key && sharesKey(keyScope, item.keyScope);
    const newest = [...(this.queues.get(place)?.jobs ?? [])].findLast(isSame);
    const origin = state === "STATE_DEAD" ? newest?.item : newest?.item.source;
    if (newest && newest.item.keyScope === keyScope && origin?.queue === queue && origin.id < id) newest.isSuperseded = true;
  }

  release(job: Stored, { error = "", delay, untried, dead, snooze, notBegun }: api.ReleaseRequest): void {
    const { item } = job;
    const queue = this.#endLease(job);
    const { settings, policy } = queue;
    item.lastError = cut(error, 1000) || item.lastError;
    if (untried) item.attempts--;
    if (untried && notBegun && !snooze) job.refund?.();
    else job.isWoken = false;
    const dies = dead || (!untried && item.attempts >= (settings.attemptsOf(item) || Infinity));
    const stays = (untried && !snooze) || (dies && settings.onFailure.includes(item.headers.task ?? ""));
    const isReplaced = (job.isOutdated && !job.children) || (!stays && this.isOvertaken(job));
    if (isReplaced || Number(item.removeTime) <= this.now) {
      this.remove(job, isReplaced ? "skipped" : "removed");
    } else if (dies) {
      this.kill(job, "CAUSE_FAILED");
      this.#moveDead(job, this.queues.get(policy.deadQueue));
    } else {
      // Jitter adds nothing, so that a test always goes the same way.
      const { retryDelay, maxRetryDelay } = policy;
      const usual = untried ? 0 : Math.max(Math.min(retryDelay * 2 ** (item.attempts - 1), maxRetryDelay), retryDelay);
      job.due = this.now + Number(delay ?? usual);
      job.hasNoPlace = Boolean(item.group && job.hasWaited && untried && !snooze && !notBegun && Number(delay));
      const givesWay = snooze || !untried || (notBegun && Number(delay) && queue.hasBurst(job));
      if (job.hasNoPlace || (!item.group && givesWay)) job.place = [job.due, ++this.#lastPlace];
      this.#expire(job, job.due);
    }
  }

  /** Whether a live job was pushed later that could replace it. */
  hasLaterVersion({ item }: Stored): boolean {
    const isLater = ({ id, key, keyScope, replace, topic }: api.Item) =>
      id > item.id && replace && key === item.key && sharesKey(keyScope, item.keyScope) && ["", item.topic].includes(topic);
    return item.replace && [...this.existing(item.queue).jobs].some((it) => !isDead(it) && isLater(it.item));
  }

  /** Whether it is a parent that gives way to a later version, if it fails, snoozes or rests. */
  isOvertaken(job: Stored): boolean {
    return job.children?.live === 0n && this.hasLaterVersion(job);
  }

  /** A dead job, or a parent that begins to wait, joins the end of its queue or group without attempts. */
  restart(job: Stored): void {
    this.leased.delete(job.item.lease);
    if (job.children) this.#parents.set(job.item.key, (this.#parents.get(job.item.key) ?? new Set<Stored>()).add(job));
    if (isDead(job)) {
      count(job, "dead", -1n);
      count(job, "live", 1n);
      [job.expiry, job.item.expireTime] = [Infinity, undefined];
    }
    Object.assign(job.item, { state: "STATE_READY", attempts: 0 });
    Object.assign(job, {
      died: undefined,
      cause: undefined,
      hasRun: false,
      isOutdated: false,
      isSuperseded: false,
      isWoken: false,
    });
    [job.due, job.place] = [this.now, [this.now, ++this.#lastPlace]];
  }

  kill(job: Stored, cause: api.ItemFilterInput["cause"], time = this.now, isHandled = true): void {
    this.#revoke(job, "cancelled");
    [job.item.state, job.died, job.cause, job.firstCause] = ["STATE_DEAD", time, cause, cause];
    count(job, "live", -1n);
    count(job, "dead", 1n);
    const { queue: name, body, headers } = job.item;
    const queue = this.existing(name);
    if (!isHandled || job.item.failure || !queue.settings.onFailure.includes(headers.task ?? "")) return;
    const fields = { body, headers: { ...headers, task: headers.task + ON_FAILURE }, failure: failureOf(job) };
    const item = { ...(decode("Item", {}) as api.Item), ...fields, state: "STATE_READY" as const, pushTime: new Date(this.now) };
    const handler: Stored = { item, pushed: this.now, due: this.now, expiry: Infinity, place: [0, 0], results: [], handles: job };
    this.add(queue, handler);
    job.handlers = [...(job.handlers ?? []), handler];
    if (job.item.key) this.#handlers.set(job.item.key, [...(this.#handlers.get(job.item.key) ?? []), handler]);
  }

  remove(job: Stored, how: "removed" | "skipped" | "done" = "removed"): void {
    if (!this.existing(job.item.queue).jobs.delete(job)) return;
    this.#revoke(job, "lost");
    count(job, isDead(job) ? "dead" : "live", -1n);
    count(job, how, 1n);
  }

  #endLease(job: Stored): Queue {
    this.leased.delete(job.item.lease);
    job.item.state = "STATE_READY";
    return Object.assign(this.existing(job.item.queue), { used: this.now });
  }

  #revoke({ item: { lease } }: Stored, why: "cancelled" | "lost"): void {
    if (!this.leased.delete(lease)) return;
    if (why === "cancelled") this.cancelled.add(lease);
    // A job's listeners must not run in the middle of a change.
    for (const watcher of this.watchers) queueMicrotask(() => watcher(lease, why));
  }

  #next(queue: Queue): Stored | undefined {
    const { maxLeased, maxLeasedPerGroup } = queue.policy;
    const running = [...this.leased.values()].filter(({ item }) => item.queue === queue.name);
    if (queue.settings.present.paused || running.length >= (maxLeased || Infinity)) return;
    const leases = Map.groupBy(running, ({ item }) => item.group);
    let best: { job: Stored; rank: number[] } | undefined;
    for (const [group, jobs] of Map.groupBy(queue.jobs, ({ item }) => item.group)) {
      const waiting = jobs.filter(({ item }) => item.state === "STATE_READY");
      const held = leases.get(group)?.length ?? 0;
      // In a group that runs in order, a job that waits for its retry holds up the others.
      const holdsUp = (job: Stored) => (job.hasRun && !job.hasNoPlace && job.due > this.now) || this.#isBehindKey(job);
      const isBlocked = maxLeasedPerGroup === 1 && waiting.some(holdsUp);
      if (group && (isBlocked || held >= (maxLeasedPerGroup || Infinity))) continue;
      for (const job of waiting.filter((it) => this.state(it) === "STATE_READY")) {
        if (!queue.allows(job, this.now)) continue;
        const rank = [-job.item.priority, held, Number(queue.turns.get(group)), ...job.place];
        const difference = rank.map((value, at) => value - (best?.rank[at] ?? Infinity)).find(Boolean) ?? 0;
        if (difference < 0) best = { job, rank };
      }
    }
    return best?.job;
  }

  /** A job that would expire before its `earliest` next attempt is dead at once. */
  #expire(job: Stored, earliest = this.now): void {
    const { item } = job;
    const wait = item.saved?.waitFor;
    if (wait?.state === "STATE_WAITING" && Number(wait.endTime) <= this.now) wait.state = "STATE_TIMED_OUT";
    if (item.state !== "STATE_READY" || job.expiry > earliest) return;
    item.lastError = item.lastError ? `expired; last error: ${item.lastError}` : "expired";
    this.kill(job, "CAUSE_EXPIRED", Math.max(Math.min(job.expiry, this.now), job.pushed));
  }

  #moveDead(job: Stored, target?: Queue): void {
    if (!target || job.parent || job.children || target.exceeds([job])) return;
    const { source = { ...idOf(job), attempts: 0 }, attempts } = job.item;
    const letter = { ...job, item: { ...job.item, source: { ...source, attempts: source.attempts + attempts } } };
    this.remove(job);
    this.restart(letter);
    this.add(target, Object.assign(letter, { cause: job.cause }));
  }
}

export function isDead({ item }: Stored): boolean {
  return item.state === "STATE_DEAD";
}

export function waitsForChildren({ item, children }: Stored): boolean {
  return item.state === "STATE_READY" && (children?.live ?? 0) > (item.saved?.wait ?? Infinity);
}

export function waitsForSignal({ item }: Stored): boolean {
  return item.state === "STATE_READY" && item.saved?.waitFor?.state === "STATE_WAITING";
}

/** Its own, and those of its ancestors. */
export function handlersOfFlow({ handlers = [], parent }: Stored): Stored[] {
  return [...handlers, ...(parent ? handlersOfFlow(parent) : [])];
}

export function failureOf({ item: { queue, id, headers, lastError, attempts, key }, cause }: Stored): api.Failure {
  return { queue, id, task: headers.task ?? "", cause, error: lastError, attempts, key };
}

export function count({ parent }: Stored, field: keyof api.Children, change: bigint): void {
  if (!parent) return;
  parent.children ??= { live: 0n, done: 0n, dead: 0n, removed: 0n, skipped: 0n };
  parent.children[field] += change;
}

function idOf({ item: { queue, id } }: Stored): api.JobId {
  return { queue, id };
}

function find(jobs: Iterable<Stored>, matches: (job: Stored) => boolean): Stored | undefined {
  for (const job of jobs) if (matches(job)) return job;
}
