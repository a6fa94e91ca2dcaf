// Which scopes a call by key names for a task with topics. A call takes one scope, but each event has its topic's.
// A call without a scope would reach the jobs of all other tasks too.

import type { Caller } from "../client/client.js";
import { ignore, is } from "../client/errors.js";
import type { Item } from "../generated/api.js";
import { sharesKey, shortened } from "./items.js";
import { pages } from "./pages.js";
import { findLetter, linkedId, resultsOf } from "./results.js";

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

  /** The scope of its newest job with this key, also if only a dead letter or a result is left. */
  async toRead(key: string, withResults: boolean): Promise<string> {
    const { client, queue, signal } = this;
    const job = await this.#newest(queue, key, (it) => this.sees(it));
    if (job && job.state !== "STATE_DEAD") return job.keyScope || this.own;
    const letter = await findLetter(client, { sourceQueue: queue, key }, (it) => this.sees(it), signal);
    const isOwn = (link: Item) => this.#ownsLink(link);
    const link = withResults ? await this.#newest(resultsOf(queue), shortened(`key/${key}`), isOwn) : undefined;
    const found = [
      { id: job?.id ?? 0n, item: job },
      { id: letter?.source?.id ?? 0n, item: letter },
      { id: linkedId(link), item: link },
    ];
    return found.reduce((newest, each) => (each.id > newest.id ? each : newest)).item?.keyScope || this.own;
  }

  async toRetry(key: string): Promise<(string | undefined)[]> {
    const scope = await this.toRead(key, false).catch(ignore("PERMISSION_DENIED"));
    return scope ? [scope] : this.#withoutReading();
  }

  /** The scopes of its jobs with this key. With `oneJob`, only that of the job that is not dead. */
  async toChange(key: string, oneJob = false): Promise<(string | undefined)[]> {
    const jobs = (await this.#all(this.queue, key).catch(ignore("PERMISSION_DENIED")))?.filter((it) => this.sees(it));
    if (!jobs) return this.#withoutReading();
    const live = oneJob ? jobs.filter((it) => it.state !== "STATE_DEAD") : [];
    // The cluster then refuses the call as ambiguous.
    if (live.length > 1) return [undefined];
    return jobs.length ? [...new Set((live.length ? live : jobs).map((it) => it.keyScope || this.own))] : [this.own];
  }

  /** An idempotency key counts only within a scope. So such a signal names none, unless it could only go astray. */
  async toRepeat(key: string): Promise<(string | undefined)[]> {
    const jobs = await this.#all(this.queue, key).catch(ignore("PERMISSION_DENIED"));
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

  /** A link has no topic, and another task's name can fit a pattern. The result names its task. */
  async #ownsLink(link: Item): Promise<boolean> {
    if (!link.keyScope || this.#known.includes(link.keyScope)) return true;
    return (await this.#get(link.queue, `id/${linkedId(link)}`))?.headers.task === this.task;
  }

  async #newest(queue: string, key: string, isOwn: (item: Item) => boolean | Promise<boolean>): Promise<Item | undefined> {
    // Keys have an index. So a search is needed only if another task has used the key since.
    const newest = await this.#get(queue, key);
    if (!newest || (await isOwn(newest))) return newest;
    for (const item of await this.#all(queue, key)) if (await isOwn(item)) return item;
    return undefined;
  }

  async #get(queue: string, key: string): Promise<Item | undefined> {
    return (await this.client.call("GetItem", { queue, key }, { signal: this.signal }).catch(ignore("NOT_FOUND")))?.item;
  }

  /** The newest is first. */
  async #all(queue: string, key: string): Promise<Item[]> {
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
