import { is, isOutage } from "../client/errors.js";
import type { Declaration } from "../tasks/declared.js";
import { oneLine } from "../tasks/items.js";
import type { Logger } from "../tasks/registry.js";
import { sleep } from "../time.js";

const LONGEST_PAUSE = 30_000;
const MOST_NAMED = 10;

/** The declarations for which the cluster has no room. A worker works without them, and tries them again. */
export class Missing {
  readonly #refused = new Map<string, Declaration & { why: string }>();
  readonly #told = new Set<string>();
  #isTrying = false;

  constructor(private readonly logger: Logger) {}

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
    for (const it of this.#refused.values()) if (it.queue === queue && it.kind !== "results") this.#drop(it.what);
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
      this.logger.warn(oneLine(`not in force: ${names.join(", ")}${more}: ${why}; the worker ${plan}, and tries again`));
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
        if (isTold) this.logger.info(oneLine(`now in force: ${declaration.what}`));
        onStored?.();
      }
    }
  }
}

function heldBy(declarations: Declaration[]): string[] {
  return declarations.flatMap(({ queue, isLimit }) => (isLimit ? queue : []));
}
