import type { Item } from "../generated/api.js";
import type { Logger } from "../tasks/sender.js";

// How many different jobs must fail in a row. One that fails again says nothing new about the worker.
const SUSPICIOUS = 3;
const REMEMBERED = 30;
const FIRST_PAUSE = 500;

/** Slows down a worker whose jobs keep failing. Failing is quicker than working, so it would take most jobs. */
export class Pace {
  readonly #failed = new Set<string>();
  #since = 0;

  constructor(
    private readonly longest: number,
    private readonly logger: Logger,
  ) {}

  get pause(): number {
    return this.#failed.size < SUSPICIOUS ? 0 : Math.min(FIRST_PAUSE * 2 ** (this.#failed.size - SUSPICIOUS), this.longest);
  }

  /** Milliseconds until the next job can start. */
  get rest(): number {
    return Math.max(this.#since + this.pause - performance.now(), 0);
  }

  started(): void {
    this.#since = performance.now();
  }

  succeeded(): void {
    this.#failed.clear();
  }

  failed({ queue, id }: Item): void {
    const before = this.pause;
    if (this.#failed.size < REMEMBERED) this.#failed.add(`${id} ${queue}`);
    this.#since = performance.now();
    if (this.pause > before)
      this.logger.warn(`jobs keep failing: pausing for ${this.pause / 1000} s before each, until one succeeds`);
  }
}
