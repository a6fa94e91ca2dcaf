import { randomInt } from "node:crypto";
import { ignore, is, isOutage } from "../client/errors.js";
import type { Declaration } from "../tasks/declared.js";
import { oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { sleep } from "../time.js";

const LONGEST_PAUSE = 30_000;
const MOST_NAMED = 10;
// How many queues one round looks at. An app can declare thousands.
const MOST_LOOKS = 10;

/** The declarations for which the cluster has no room, or whose queue was deleted. A worker stores them again. */
export class Missing {
  readonly #refused = new Map<string, Declaration & { why: string }>();
  readonly #told = new Set<string>();
  /** By queue. `id` is from when they were stored, or 0 if that is not known. */
  readonly #declared = new Map<string, { id: bigint; all: Declaration[] }>();
  #isTrying = false;

  constructor(private readonly app: Registry) {}

  /** As `store`, for all declarations of their queues. `renew` stores them again if their queue is deleted. */
  async declare(declarations: Declaration[]): Promise<void> {
    for (const declaration of declarations) await this.store(declaration);
    for (const [queue, all] of Map.groupBy(declarations, ({ queue }) => queue))
      this.#declared.set(queue, { id: await this.#idOf(queue).catch(() => 0n), all });
  }

  /** The next send or receive creates a deleted queue again, but without its limits and schedules. */
  async renew(signal: AbortSignal): Promise<void> {
    const left = [...this.#declared];
    const sample = Array.from({ length: Math.min(left.length, MOST_LOOKS) }, () => left.splice(randomInt(left.length), 1));
    for (const [queue, known] of sample.flat()) {
      if (signal.aborted) return;
      try {
        const present = await this.#idOf(queue);
        known.id ||= present;
        if (known.id === present) continue;
        await this.declare(known.all);
        this.app.logger.warn(oneLine(`the queue ${queue} was deleted: the worker has declared it again`));
      } catch {
        // A later round looks again.
      }
    }
  }

  async #idOf(queue: string): Promise<bigint> {
    return (await this.app.client.call("GetQueue", { queue }).catch(ignore("NOT_FOUND")))?.queue.queueId ?? 0n;
  }

  /** Throws any other refusal. */
  async store(declaration: Declaration): Promise<void> {
    try {
      await declaration.store();
      this.#drop(declaration.what);
    } catch (error) {
      if (!is(error, "RESOURCE_EXHAUSTED") || isOutage(error)) throw error;
      this.#refused.set(declaration.what, { ...declaration, why: `${error}` });
    }
  }

  /** Another release has taken the queue over. */
  forget(queue: string): void {
    this.#declared.delete(queue);
    for (const it of this.#refused.values()) if (it.queue === queue) this.#drop(it.what);
  }

  #drop(what: string): void {
    this.#refused.delete(what);
    this.#told.delete(what);
  }

  /** The queues whose jobs must wait. */
  get held(): string[] {
    return heldBy([...this.#refused.values()]);
  }

  /** Those of the refused subscriptions. */
  get patterns(): string[] {
    return [...this.#refused.values()].flatMap(({ kind, name }) => (kind === "subscription" ? `${name}` : []));
  }

  /** Warns once for each reason, and tries until all are stored. Call it again after `store`. Throws the signal's reason. */
  async keep(signal: AbortSignal, onStored: () => void): Promise<void> {
    const news = [...this.#refused.values()].filter(({ what }) => !this.#told.has(what));
    for (const { what } of news) this.#told.add(what);
    for (const [why, all] of Map.groupBy(news, ({ why }) => why)) {
      const names = all.slice(0, MOST_NAMED).map(({ what }) => what);
      const more = all.length > MOST_NAMED ? ` and ${all.length - MOST_NAMED} more` : "";
      const held = heldBy(all).join(", ");
      const plan = held ? `takes no jobs of ${held} without their limits` : "works";
      this.app.logger.warn(oneLine(`not in force: ${names.join(", ")}${more}: ${why}; the worker ${plan}, and tries again`));
    }
    if (this.#isTrying) return;
    this.#isTrying = true;
    for (let pause = 1000; this.#refused.size; pause = Math.min(2 * pause, LONGEST_PAUSE)) {
      await sleep(pause, signal);
      await this.retry(signal, onStored);
    }
    this.#isTrying = false;
  }

  async retry(signal?: AbortSignal, onStored?: () => void): Promise<void> {
    for (const all of Map.groupBy(this.#refused.values(), ({ queue, why }) => `${queue} ${why}`).values()) {
      for (const declaration of all) {
        signal?.throwIfAborted();
        if (!this.#refused.has(declaration.what)) continue;
        const isTold = this.#told.has(declaration.what);
        await this.store(declaration).catch(() => {});
        // One refusal stands for the rest of its kind, so that a thousand schedules do not cost a thousand calls.
        if (this.#refused.has(declaration.what)) break;
        if (isTold) this.app.logger.info(oneLine(`now in force: ${declaration.what}`));
        onStored?.();
      }
    }
  }
}

function heldBy(declarations: Declaration[]): string[] {
  return declarations.flatMap(({ queue, isLimit }) => (isLimit ? queue : []));
}
