import type { Rate } from "../generated/api.js";

/** The deliveries that count against one rate. */
export class Pace {
  /** Without a burst: how many there have been since `#start`. */
  #count = 0;
  #start = -Infinity;
  /** With a burst: the times of those within the period, and when the whole burst is available again. */
  #recent: number[] = [];
  #fullAt = -Infinity;

  constructor(readonly rate: Rate) {}

  /** Without a burst, deliveries are spread evenly over whole seconds. */
  allows(now: number): boolean {
    const { count, period, burst } = this.rate;
    if (!burst) return now >= this.#start + 1000 * Math.floor((this.#count * period) / count / 1000);
    this.#recent = this.#recent.filter((time) => time > now - period);
    // The millisecond covers errors of rounding.
    return this.#recent.length < count && this.#fullAt - now <= ((burst - 1) * period) / count + 1;
  }

  /** Returns a function that gives the delivery back. */
  spend(now: number): () => void {
    const { count, period, burst } = this.rate;
    if (burst) {
      this.#recent.push(now);
      this.#fullAt = Math.max(this.#fullAt, now) + period / count;
    } else if (now < this.#start + wholeSeconds((this.#count * period) / count)) {
      this.#count++;
    } else {
      // Unused time is not saved up.
      [this.#start, this.#count] = [now, 1];
    }
    const start = this.#start;
    return () => {
      if (this.#start === start) this.#count--;
      if (this.#recent.pop()) this.#fullAt -= period / count;
    };
  }
}

export function wholeSeconds(duration: unknown): number {
  return Math.ceil(Number(duration) / 1000) * 1000;
}
