// Which scopes a call by key names for a task with topics. A call takes one scope, but each event has its topic's.
// A call without a scope would reach the jobs of all other tasks too.

import type { Caller } from "../client/client.js";
import { ignore, is } from "../client/errors.js";
import type { Item, ItemFilterInput } from "../generated/api.js";
import { pages } from "./pages.js";

export function matches(pattern: string, topic: string): boolean {
  return pattern.endsWith("*") ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
}

/** It sees the jobs of its own scope, those of none, and the events that match its patterns. */
export class Subscriber {
  readonly #known: string[];

  constructor(
    private readonly client: Caller,
    private readonly queue: string,
    private readonly task: string,
    private readonly own: string,
    private readonly patterns: readonly string[],
    private readonly signal?: AbortSignal,
  ) {
    this.#known = [...new Set([...patterns.filter((it) => !it.endsWith("*")), this.own])];
  }

  /** The scope of its newest job with this key, also if only a dead letter is left. */
  async toRetry(key: string): Promise<(string | undefined)[]> {
    const job = { queue: this.queue, key, keyScope: this.own, task: this.task, topics: [...this.patterns] };
    const found = await this.client.call("GetJob", job, { signal: this.signal }).catch(ignore("PERMISSION_DENIED"));
    return found ? [found.item?.keyScope || this.own] : this.#withoutReading();
  }

  /** The scopes of its jobs with this key, in the order in which a signal prefers them. */
  async toChange(key: string): Promise<(string | undefined)[]> {
    const jobs = await this.#all(key);
    return jobs ? this.#scopesOf(jobs) : this.#withoutReading();
  }

  /** An idempotency key counts only within a scope. So such a signal names none, unless it could then go astray. */
  async toRepeat(key: string): Promise<(string | undefined)[]> {
    const jobs = (await this.#all(key)) ?? [];
    const reachable = jobs.some(isLive) ? jobs.slice(0, 1) : jobs;
    return reachable.every((it) => this.#sees(it)) ? [undefined] : this.#scopesOf(jobs);
  }

  #scopesOf(jobs: Item[]): string[] {
    return [...new Set([...jobs.flatMap((it) => (this.#sees(it) ? it.keyScope || this.own : [])), this.own])];
  }

  /** A change needs no permission `read`. But only the jobs can tell which topics a pattern has matched. */
  #withoutReading(): (string | undefined)[] {
    return this.patterns.some((it) => it.endsWith("*")) ? [undefined] : this.#known;
  }

  #sees({ keyScope, topic }: Item): boolean {
    return !keyScope || keyScope === this.own || Boolean(topic && this.patterns.some((it) => matches(it, topic)));
  }

  /** All tasks' jobs and dead letters with this key: the live ones from the oldest, then the others from the newest. None without `read`. */
  async #all(key: string): Promise<Item[] | undefined> {
    const { client, queue, signal } = this;
    const jobs = await this.#find(queue, { key });
    if (!jobs) return undefined;
    const found = await client.call("GetQueue", { queue }, { signal }).catch(ignore("NOT_FOUND", "PERMISSION_DENIED"));
    const deadQueue = found?.queue.policy?.deadQueue;
    const letters = (deadQueue && (await this.#find(deadQueue, { key, sourceQueue: queue }))) || [];
    const ended = [...letters.map((it): Item => ({ ...it, state: "STATE_DEAD" })), ...jobs.filter((it) => !isLive(it))];
    return [...jobs.filter(isLive), ...ended.reverse()];
  }

  async #find(queue: string, filter: ItemFilterInput): Promise<Item[] | undefined> {
    const items: Item[] = [];
    const find = (pageToken: string) =>
      this.client.call("FindItems", { queue, filter, pageToken }, { signal: this.signal }).catch(ignore("NOT_FOUND"));
    try {
      for await (const page of pages(find)) items.push(...page.items);
    } catch (error) {
      return ignore("PERMISSION_DENIED")(error);
    }
    return items;
  }
}

function isLive({ state }: Item): boolean {
  return state !== "STATE_DEAD";
}

/** Makes the call for each target that has a job for it, or only for the first. It throws if none has. */
export async function inScopes<T, R>(targets: T[], call: (target: T) => Promise<R>, { all = false } = {}): Promise<[R, ...R[]]> {
  const results: R[] = [];
  let refusal: unknown;
  for (const target of targets) {
    try {
      results.push(await call(target));
      if (!all) break;
    } catch (error) {
      if (!is(error, "NOT_FOUND", "JOB_DEAD")) throw error;
      if (!is(refusal, "JOB_DEAD")) refusal = error;
    }
  }
  if (!results.length) throw refusal;
  return results as [R, ...R[]];
}
