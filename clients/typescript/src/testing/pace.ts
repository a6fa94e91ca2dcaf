import type { Rate } from "../generated/api.js";

/** A burst has as many slots, which share the rate. A short one serves one delivery more in a period than the others. */
interface Slot {
  until: number;
  isShort: boolean;
}

/** The deliveries that count against one rate. */
export class Pace {
  /** Without a burst: how many there have been since `#start`. */
  #count = 0;
  #start = -Infinity;
  /** They also stay while the rate has no burst. */
  #held: Slot[] = [];
  /** 0 if it has no effect: the share of a second can go at once anyway. */
  readonly #burst: number;

  constructor(readonly rate: Rate) {
    const { count, period, burst } = rate;
    this.#burst = burst > Math.ceil((count * 1000) / period) ? burst : 0;
  }

  get hasBurst(): boolean {
    return this.#burst > 0;
  }

  /** A spent burst outlasts a change of the rate, but no slot is held longer than a new one would be. */
  under(rate: Rate, now: number): Pace {
    const pace = new Pace(rate);
    const held = this.#heldAt(now);
    const last = new Map(held.toSorted((a, b) => a.until - b.until).map((it) => [it.isShort, it.until]));
    const carried = ({ isShort }: Slot) => ({ isShort, until: Math.min(last.get(isShort) ?? 0, now + pace.#timeOf(isShort)) });
    pace.#held = pace.#burst ? held.map(carried) : held;
    return pace;
  }

  /** Without a burst, deliveries are spread evenly over whole seconds. */
  allows(now: number): boolean {
    const { count, period } = this.rate;
    if (this.#burst) return this.#heldAt(now).length < this.#burst;
    return now >= this.#start + 1000 * Math.floor((this.#count * period) / count / 1000);
  }

  /** Returns a function that gives the delivery back. */
  spend(now: number): () => void {
    const { count, period } = this.rate;
    if (this.#burst) {
      const isShort = this.#heldAt(now).filter((it) => it.isShort).length < count % this.#burst;
      const slot = { isShort, until: now + this.#timeOf(isShort) };
      this.#held = [...this.#heldAt(now), slot];
      return () => {
        this.#held = this.#held.filter((it) => it !== slot);
      };
    }
    // Unused time is not saved up.
    if (now >= this.#start + wholeSeconds((this.#count * period) / count)) [this.#start, this.#count] = [now, 0];
    this.#count++;
    const start = this.#start;
    return () => {
      if (this.#start === start) this.#count--;
    };
  }

  #heldAt(now: number): Slot[] {
    return this.#held.filter((it) => it.until > now);
  }

  #timeOf(isShort: boolean): number {
    return Math.ceil(this.rate.period / (Math.floor(this.rate.count / this.#burst) + Number(isShort)));
  }
}

export function wholeSeconds(duration: unknown): number {
  return Math.ceil(Number(duration) / 1000) * 1000;
}
