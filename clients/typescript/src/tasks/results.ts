// Kept results, by the convention in docs/reference/results.md.

import type { Caller } from "../client/client.js";
import { ignore, is, isOutage } from "../client/errors.js";
import type { Children, Item, ItemFilterInput } from "../generated/api.js";
import { clamp, type Duration, LONGEST_DELAY, sleep } from "../time.js";
import { readCheckpoint, skippedAt } from "./checkpoint.js";
import { type Outgoing, sharesKey, shortened, TYPED } from "./items.js";
import { bytes, readObject, write } from "./json.js";
import { unwrap, wrap } from "./values.js";

const NEW_ID = "A retried dead letter has a new id: ask by key, or follow it with `ftqueue events QUEUE --id ID`";
// How many dead-letter queues in a row are followed.
const DEPTH = 4;
const STATES = { STATE_READY: "ready", STATE_LEASED: "running", STATE_DELAYED: "delayed", STATE_DEAD: "dead" } as const;

/** What `send` has returned, also as a string; or the newest job with a key. */
export type JobRef = bigint | string | null | { key: string };

/** A job in a request. */
export interface Target {
  queue: string;
  id?: bigint;
  key?: string;
  keyScope?: string;
}

export function targetOf(queue: string, job: JobRef, keyScope?: string): Target {
  if (job === null) throw new TypeError("the send was skipped because of its key, so name the job by { key }");
  if (typeof job !== "object") return { queue, id: BigInt(job) };
  // An empty key would be no filter.
  if (!job.key) throw new TypeError("the key cannot be empty");
  return { queue, key: shortened(job.key), keyScope };
}

export interface ResultOptions {
  /** If the job was sent to another queue than the task's. */
  queue?: string;
  /** Default: 60 s. 0 looks once. In an outage it can overrun by the client's timeout. */
  timeout?: Duration;
  signal?: AbortSignal;
}

/** It has no `bigint`, so it can go into a JSON response. */
export interface Status {
  /** `waiting` is for children or a signal. A job that sleeps is `delayed`. `done` needs a kept result. A job that is `gone` has succeeded or was removed. */
  state: "ready" | "running" | "delayed" | "waiting" | "dead" | "done" | "gone";
  /** The job's own progress, or that of its children while it waits. Both are 0 once it is done. */
  done: number;
  total: number;
  /** 0 to 1. */
  fraction: number;
  children: Record<keyof Children, number>;
  /** Of the last attempt; empty if there is none. */
  error: string;
  /** The name of the signal that it waits for. */
  signal?: string;
  /** When that wait or its sleep ends, in RFC 3339. */
  until?: string;
}

/** The job is dead. */
export class JobFailed extends Error {
  override name = "JobFailed";

  constructor(readonly item: Item) {
    super(`job ${item.id} of ${item.queue} is dead: ${item.lastError}`);
  }
}

/** There is neither the job nor its result. */
export class NoResult extends Error {
  override name = "NoResult";
}

export function counts(children?: Children): Status["children"] {
  const count = (name: keyof Children) => Number(children?.[name] ?? 0);
  return { live: count("live"), done: count("done"), dead: count("dead"), removed: count("removed"), skipped: count("skipped") };
}

/** How many children count as progress. A failed one does only once a join has allowed it. */
function passed({ done, skipped, dead, removed }: Status["children"], checkpoint?: Uint8Array): number {
  let allowed = 0;
  try {
    const join = dead + removed ? readCheckpoint(checkpoint).log.findLast(({ bad }) => typeof bad === "number") : undefined;
    if (join?.bad) allowed = clamp(join.bad - skippedAt(join, skipped), 0, dead + removed);
  } catch {
    // A worker without a library can save anything.
  }
  return done + skipped + allowed;
}

export function resultsOf(queue: string): string {
  return shortened(`ftqueue.results.${queue}`);
}

export function resultItems(job: Item, task: string, result: unknown, keptFor: number): Outgoing[] {
  const { value, typed } = wrap(result);
  const items: Outgoing["item"][] = [
    { body: write({ value }), headers: { task, ...(typed && { [TYPED]: typed }) }, key: `id/${job.id}` },
  ];
  const link = { key: shortened(`key/${job.key}`), keyScope: job.keyScope || undefined, replace: true };
  if (job.key) items.push({ body: bytes(`${job.id}`), headers: {}, ...link });
  const maxAge = clamp(keptFor, 1000, LONGEST_DELAY);
  // Ready items would look like a backlog.
  return items.map((item) => ({ queue: resultsOf(job.queue), item: { ...item, delay: LONGEST_DELAY, maxAge } }));
}

/** Makes sure that the results of a queue expire, but no sooner than this. */
export async function keepResults(client: Caller, source: string, maxAge: number): Promise<void> {
  const queue = resultsOf(source);
  const present = (await client.call("GetQueue", { queue }).catch(ignore("NOT_FOUND")))?.queue.policy?.maxAge ?? 0;
  try {
    if (present < maxAge) await client.call("SetQueue", { queue, policy: { maxAge } });
  } catch (error) {
    if (!present || !is(error, "PERMISSION_DENIED")) throw error;
  }
}

interface Lookup {
  signal?: AbortSignal;
  areKept: boolean;
  /** The task's `keepResult` in milliseconds; 0 if this process does not know it. */
  keptFor: number;
  task: string;
  scopeFor(key: string): string | Promise<string>;
}

export function linkedId(link?: Item): bigint {
  const text = new TextDecoder().decode(link?.body);
  return /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
}

/** Finds out what became of the jobs of one queue. */
export class Results {
  constructor(
    private readonly client: Caller,
    private readonly queue: string,
    private readonly lookup: Lookup,
  ) {}

  async wait(job: JobRef, timeout: number): Promise<unknown> {
    const began = performance.now();
    const waited = () => performance.now() - began;
    for (let seen: bigint | undefined; ; ) {
      try {
        // It stays with the job that it has seen, or it would never end for a key that is sent again and again.
        const found = (seen && (await this.#find(seen))) || (await this.#find(job, seen));
        if (!found)
          throw new NoResult(`${this.queue} has neither this job nor its result: does the task have keepResult? ${NEW_ID}`);
        if (found.queue !== this.queue) return unwrap({ value: readObject(found.body)?.value, typed: found.headers[TYPED] });
        if (found.state === "STATE_DEAD") throw new JobFailed(found);
        const message = `job ${found.id} of ${this.queue} is still ${STATES[found.state]} after ${timeout} ms`;
        if (waited() >= timeout) throw Object.assign(new Error(message), { name: "TimeoutError" });
        seen = found.id;
      } catch (error) {
        if (!isOutage(error) || waited() >= timeout) throw error;
      }
      await sleep(Math.min(clamp(waited() / 5, 10, 1000), timeout - waited()), this.lookup.signal);
    }
  }

  async status(job: JobRef): Promise<Status> {
    const found = await this.#find(job);
    const { wait, waitFor, progress, checkpoint } = found?.saved ?? {};
    const children = counts(found?.saved?.children);
    let state: Status["state"] = found?.queue === this.queue ? STATES[found.state] : found ? "done" : "gone";
    if (state === "delayed" && wait !== undefined && children.live > wait) state = "waiting";
    const all = Object.values(children).reduce((sum, count) => sum + count);
    const [done, total] =
      progress && state !== "waiting" ? [Number(progress.done), Number(progress.total)] : [passed(children, checkpoint), all];
    const fraction = state === "done" ? 1 : total && Math.min(done / total, 1);
    const status = { state, done, total, fraction, children, error: found?.lastError ?? "" };
    if (state !== "delayed" || waitFor?.state !== "STATE_WAITING") return status;
    const until = waitFor.endTime && { until: waitFor.endTime.toISOString() };
    return { ...status, ...(waitFor.name && { state: "waiting", signal: waitFor.name }), ...until };
  }

  /** The job or its result. The job comes first: in another order, its ack could fall between two calls. */
  async #find(job: JobRef, least = 1n): Promise<Item | undefined> {
    if (job === null) throw new TypeError("the send was skipped because of its key, so ask by { key }");
    if (typeof job !== "object") {
      const id = BigInt(job);
      return (await this.#get(this.queue, { id })) ?? (await this.#kept(`id/${id}`)) ?? this.#deadLetter({ sourceIds: [id] });
    }
    const key = shortened(job.key);
    const keyScope = await this.lookup.scopeFor(key);
    const stored = await this.#get(this.queue, { key, keyScope });
    if (stored && stored.id >= least && stored.state !== "STATE_DEAD") return stored;
    const letter = await this.#deadLetter({ key }, keyScope);
    const dead = letter && letter.id > (stored?.id ?? 0) ? letter : stored;
    const done = linkedId(await this.#kept(`key/${key}`, keyScope));
    if (dead && dead.id >= least && dead.id >= done) return (await this.#isOutdated(dead, keyScope)) ? undefined : dead;
    const result = done >= least ? await this.#kept(`id/${done}`) : undefined;
    // A stored link without a scope can be another task's. Only a topic's scope or a shared one admits that.
    const { task } = this.lookup;
    return keyScope !== shortened(task) || result?.headers.task === task || !result?.headers.task ? result : undefined;
  }

  /** Whether a dead job's kept key shows that another job has come after it, and is gone. */
  async #isOutdated({ id, key, replace }: Item, keyScope?: string): Promise<boolean> {
    // A key that was kept before a job with `replace` does not skip that job.
    if (replace) return false;
    const asked = this.client.call("GetKey", { queue: this.queue, key, keyScope }, { signal: this.lookup.signal });
    const kept = await asked.catch(ignore("NOT_FOUND"));
    return kept?.keptFor !== undefined && (!kept.holder || kept.holder > id);
  }

  async #kept(key: string, keyScope?: string): Promise<Item | undefined> {
    const { areKept, keptFor } = this.lookup;
    const entry = areKept ? await this.#get(resultsOf(this.queue), { key: shortened(key), keyScope }) : undefined;
    // A stored result without a time of its own stays for the longest time of its queue.
    const isOver = keptFor && !entry?.removeTime && Date.now() > Number(entry?.pushTime) + Math.max(keptFor, 1000);
    return isOver ? undefined : entry;
  }

  async #get(queue: string, by: Omit<Target, "queue">): Promise<Item | undefined> {
    return (await this.client.call("GetItem", { queue, ...by }, { signal: this.lookup.signal }).catch(ignore("NOT_FOUND")))?.item;
  }

  async #deadLetter(wanted: ItemFilterInput, keyScope?: string): Promise<Item | undefined> {
    const letter = await currentLetter(this.client, { ...wanted, sourceQueue: this.queue }, keyScope, this.lookup.signal);
    return letter && { ...letter, ...letter.source, state: "STATE_DEAD" };
  }
}

/** Leaves out a letter that a later job has superseded. Filters still find that, but its key and scope do not. */
export async function currentLetter(
  client: Caller,
  filter: ItemFilterInput & { sourceQueue: string },
  keyScope?: string,
  signal?: AbortSignal,
): Promise<Item | undefined> {
  const letter = await findLetter(client, filter, (item) => sharesKey(keyScope, item.keyScope), signal);
  if (!letter || !filter.key || !keyScope) return letter;
  const asked = client.call("GetItem", { queue: letter.queue, key: letter.key, keyScope }, { signal });
  return (await asked.catch(ignore("NOT_FOUND"))) && letter;
}

/** The newest dead letter that matches, if the caller may read its queue. */
export async function findLetter(
  client: Caller,
  filter: ItemFilterInput & { sourceQueue: string },
  isWanted: (item: Item) => boolean,
  signal?: AbortSignal,
): Promise<Item | undefined> {
  for await (const letters of lettersByQueue(client, filter, signal)) {
    const last = letters.findLast(isWanted);
    if (last) return last;
  }
  return undefined;
}

/** The dead letters that match, for each dead-letter queue in a row that the caller may read. */
export async function* lettersByQueue(
  client: Caller,
  filter: ItemFilterInput & { sourceQueue: string },
  signal?: AbortSignal,
): AsyncGenerator<Item[]> {
  const unreadable = ignore("NOT_FOUND", "PERMISSION_DENIED");
  for (let queue = filter.sourceQueue, depth = 0; depth < DEPTH; depth++) {
    queue = (await client.call("GetQueue", { queue }, { signal }).catch(unreadable))?.queue.policy?.deadQueue ?? "";
    if (!queue || queue === filter.sourceQueue) break;
    const letters: Item[] = [];
    let pageToken = "";
    do {
      const page = await client.call("FindItems", { queue, filter, pageToken }, { signal }).catch(unreadable);
      letters.push(...(page?.items ?? []));
      pageToken = page?.nextPageToken ?? "";
    } while (pageToken);
    yield letters;
  }
}
