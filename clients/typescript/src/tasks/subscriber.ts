// Which scopes a call by key names for a task with topics. A call takes one scope, but each event has its topic's.
// A call without a scope would reach the jobs of all other tasks too.

import type { Caller } from "../client/client.js";
import { ignore, is } from "../client/errors.js";
import type { Item } from "../generated/api.js";
import { sharesKey } from "./items.js";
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

  /** The scopes of its jobs with this key. With `oneJob`, only that of the job that is not dead. */
  async toChange(key: string, oneJob = false): Promise<(string | undefined)[]> {
    const jobs = (await this.#all(key).catch(ignore("PERMISSION_DENIED")))?.filter((it) => this.sees(it));
    if (!jobs) return this.#withoutReading();
    const live = oneJob ? jobs.filter((it) => it.state !== "STATE_DEAD") : [];
    // The cluster then refuses the call as ambiguous.
    if (live.length > 1) return [undefined];
    return jobs.length ? [...new Set((live.length ? live : jobs).map((it) => it.keyScope || this.own))] : [this.own];
  }

  /** An idempotency key counts only within a scope. So such a signal names none, unless it could only go astray. */
  async toRepeat(key: string): Promise<(string | undefined)[]> {
    const jobs = await this.#all(key).catch(ignore("PERMISSION_DENIED"));
    const live = jobs?.filter((it) => it.state !== "STATE_DEAD") ?? [];
    return [live.length && !live.some((it) => this.sees(it)) ? this.own : undefined];
  }

  /** A change needs no permission `read`. But only the jobs can tell which topics a pattern has matched. */
  #withoutReading(): (string | undefined)[] {
    return this.patterns.some((it) => it.endsWith("*")) ? [undefined] : this.#known;
  }

  sees({ keyScope, topic }: Item): boolean {
    return sharesKey(this.own, keyScope) || Boolean(topic && this.patterns.some((it) => matches(it, topic)));
  }

  /** The newest is first. */
  async #all(key: string): Promise<Item[]> {
    const { queue } = this;
    const items: Item[] = [];
    const find = (pageToken: string) =>
      this.client.call("FindItems", { queue, filter: { key }, pageToken }, { signal: this.signal }).catch(ignore("NOT_FOUND"));
    for await (const page of pages(find)) items.push(...page.items);
    return items.reverse();
  }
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
