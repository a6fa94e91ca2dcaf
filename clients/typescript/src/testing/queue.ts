import { isDeepStrictEqual } from "node:util";
import type * as api from "../generated/api.js";
import { HOUR } from "../time.js";
import { Pace } from "./pace.js";
import { Settings } from "./settings.js";

/** A job. Its item's state is ready also while it is delayed. Times are those of `Store.now`. */
export interface Stored {
  item: api.Item;
  pushed: number;
  due: number;
  expiry: number;
  /** Its position: a time, and a number that decides among equal times. */
  place: [number, number];
  /** Whether it was delivered since it joined its queue. */
  hasRun?: boolean;
  /** A job with `replace` has come while it ran, so it gets no further attempt. */
  isOutdated?: boolean;
  /** A later job with its key and scope has succeeded. */
  isSuperseded?: boolean;
  /** When it died, while it is dead. */
  died?: number;
  /** Why it died. A dead letter keeps that. */
  cause?: api.ItemFilterInput["cause"];
  /** The same before any later cancel. */
  firstCause?: Stored["cause"];
  parent?: Stored;
  children?: api.Children;
  results: (Uint8Array | undefined)[];
  allowsSiblings?: boolean;
  /** Its next delivery ends a wait. */
  isWoken?: boolean;
  /** Gives the rates back what its delivery has spent. */
  refund?: () => void;
  lastSignal?: bigint;
  /** It has waited for children, a signal or a time. */
  hasWaited?: boolean;
  /** It does not hold up its group while it is delayed. */
  hasNoPlace?: boolean;
  /** The failure handlers of its deaths, and those that must end before its retry runs. */
  handlers?: Stored[];
  awaited?: Stored[];
  /** For a handler, its job. */
  handles?: Stored;
}

/** A queue's jobs and settings, and the limits that follow from those. */
export class Queue {
  readonly jobs = new Set<Stored>();
  readonly settings = new Settings();
  keepsDeadSince = 0;
  /** The keys that stay taken, each with the jobs that took it. */
  readonly kept = new Map<string, (Pick<api.Item, "keyScope" | "replace"> & { until: number; holder: bigint })[]>();
  /** When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest. */
  readonly turns = new Map([["", 0]]);
  /** Whether each pattern is lossy. */
  readonly subscriptions = new Map<string, boolean>();
  readonly schedules = new Map<string, api.ScheduleInput>();
  /** By group. The whole queue has no name. */
  readonly #paces = new Map<string, Pace>();

  constructor(
    readonly name: string,
    /** When a worker last used it. */
    public used: number,
    public lastId: bigint,
  ) {}

  get policy(): Settings["present"]["policy"] {
    return this.settings.present.policy;
  }

  change(request: api.SetQueueRequest, now: number): void {
    if (!this.policy.keepDead) this.keepsDeadSince = now;
    this.settings.change(request);
    this.used = now;
    for (const [name, pace] of this.#paces) {
      const rate = this.#rates(name).get(name);
      if (!rate) this.#paces.delete(name);
      else if (!isDeepStrictEqual(rate, pace.rate)) this.#paces.set(name, pace.under(rate, now));
    }
  }

  /** Keeps the job's key, if it has one. */
  keep({ id, key, keyScope, replace }: api.Item, until: number): void {
    const others = (this.kept.get(key) ?? []).filter((it) => it.keyScope !== keyScope);
    if (key) this.kept.set(key, [...others, { keyScope, replace, until, holder: this.policy.keyWindow ? id : 0n }]);
  }

  /** Whether the rates allow a delivery of this job. */
  allows(job: Stored, now: number): boolean {
    return this.#pacesOf(job).every((pace) => pace.allows(now));
  }

  hasBurst(job: Stored): boolean {
    return this.#pacesOf(job).some((pace) => pace.hasBurst);
  }

  spend(job: Stored, now: number): void {
    // The failure handler of a job that was never delivered is exempt.
    const refunds = job.handles && !job.handles.hasRun ? [] : this.#pacesOf(job).map((pace) => pace.spend(now));
    job.refund = () => {
      for (const refund of refunds) refund();
    };
  }

  /** Whether it would grow by these changes, and end above a limit. */
  exceeds(come: Stored[], go: Stored[] = [], counts = (_: Stored) => true): boolean {
    const { maxItems, maxBytes } = this.policy;
    const jobs = maxItems || maxBytes ? [...this.jobs].filter(counts) : [];
    const more = come.length - go.length;
    if (maxItems && more > 0 && jobs.length + more > maxItems) return true;
    const moreBytes = maxBytes ? bytesOf(come) - bytesOf(go) : 0;
    return moreBytes > 0 && bytesOf(jobs) + moreBytes > maxBytes;
  }

  #pacesOf({ item, isWoken }: Stored): Pace[] {
    return Array.from(this.#rates(isWoken && this.policy.exemptWakes ? "" : item.group), ([name, rate]) => {
      const pace = this.#paces.get(name) ?? new Pace(rate);
      this.#paces.set(name, pace);
      return pace;
    });
  }

  #rates(group: string): Map<string, api.Rate> {
    const { rate, maxPerHour, ratePerGroup } = this.policy;
    const rates = new Map<string, api.Rate>();
    if (maxPerHour) rates.set("", rate ?? { count: maxPerHour, period: HOUR, burst: 0 });
    if (group && ratePerGroup) rates.set(group, ratePerGroup);
    return rates;
  }
}

/** As `maxBytes` counts them: each text of a header comes with its length. */
export function bytesOf(jobs: Iterable<Stored>): number {
  let sum = 0;
  for (const { item } of jobs) {
    const lengths = Object.entries(item.headers).flatMap((texts) => texts.map((text) => Buffer.byteLength(text)));
    sum += lengths.reduce((sum, it) => sum + it + (it < 1 << 7 ? 1 : it < 1 << 14 ? 2 : 3), item.body.length);
  }
  return sum;
}
