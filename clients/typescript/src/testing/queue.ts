import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { MINUTE } from "../time.js";
import { demand, HOUR, perHour } from "./checks.js";

const DURATIONS = ["retryDelay", "maxRetryDelay", "keepKeys", "keepDead", "maxAge", "maxIdle", "keyWindow"] as const;

interface Rate {
  count: number;
  period: number;
}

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
  /** When it died, while it is dead. */
  died?: number;
  /** Why it died. A dead letter keeps that. */
  cause?: api.ItemFilterInput["cause"];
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
}

/** A queue's jobs and settings, and the limits that follow from those. */
export class Queue {
  readonly jobs = new Set<Stored>();
  settings = { paused: false, leaseDuration: MINUTE, maxAttempts: 20, annotations: {} as Record<string, string> };
  policy = {
    ...{ maxItems: 0n, maxBytes: 0n, maxLeased: 0, maxLeasedPerGroup: 1, maxPerHour: 0, deadQueue: "" },
    ...{ retryDelay: 1000, maxRetryDelay: 10 * MINUTE, retryJitter: false },
    ...{ keepKeys: 0, keepDead: 0, maxAge: 0, maxIdle: 0, keyWindow: 0 },
    ...({} as { rate?: Rate; ratePerGroup?: Rate; exemptWakes?: boolean; privateResults?: boolean }),
  };
  keepsDeadSince = 0;
  /** The tasks that have a failure handler. */
  onFailure: string[] = [];
  /** Until when keys stay taken. */
  readonly kept = new Map<string, number>();
  /** When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest. */
  readonly turns = new Map([["", 0]]);
  /** Whether each pattern is lossy. */
  readonly subscriptions = new Map<string, boolean>();
  readonly schedules = new Map<string, api.ScheduleInput>();
  /** How many deliveries each group has had since a time. The whole queue has no name. */
  readonly #paces = new Map<string, { start: number; count: number }>();

  constructor(
    readonly name: string,
    /** When a worker last used it. */
    public used: number,
    public lastId: bigint,
  ) {}

  /** The request is a decoded one, so it has only the settings that were given. */
  change(request: api.SetQueueRequest, now: number): void {
    const { paused = this.settings.paused, maxAttempts = this.settings.maxAttempts } = request;
    const annotations = { ...this.settings.annotations, ...request.annotations };
    for (const key of request.removeAnnotations ?? []) delete annotations[key];
    const texts = Object.entries(annotations);
    if (texts.length > 200 || Buffer.byteLength(texts.flat().join("")) > 64 << 10) {
      throw new CallError("a queue can have 200 annotations, with 64 KiB", "RESOURCE_EXHAUSTED", "ANNOTATIONS_FULL", "executed");
    }
    const handlers = new Map([
      ...this.onFailure.map((task) => [task, true] as const),
      ...Object.entries(request.onFailure ?? {}),
    ]);
    const onFailure = [...handlers.keys()].filter((task) => handlers.get(task)).sort();
    demand(onFailure.length <= 200, "onFailure", "can have 200 tasks");
    this.onFailure = onFailure;
    const leaseDuration = wholeSeconds(request.leaseDuration ?? this.settings.leaseDuration);
    this.settings = { paused, maxAttempts, leaseDuration, annotations };

    const { policy } = this;
    const before = this.#rates("group");
    this.used = now;
    if (!policy.keepDead) this.keepsDeadSince = now;
    if (request.policy?.maxPerHour !== undefined) delete policy.rate;
    Object.assign(policy, request.policy);
    for (const field of DURATIONS) policy[field] = wholeSeconds(policy[field]);
    if (policy.rate) policy.maxPerHour = perHour(policy.rate);
    if (!policy.rate?.count || policy.rate.period === HOUR) delete policy.rate;
    if (!policy.ratePerGroup?.count) delete policy.ratePerGroup;
    for (const field of ["exemptWakes", "privateResults"] as const) if (!policy[field]) delete policy[field];
    for (const name of this.#paces.keys()) {
      const [old, present] = [before, this.#rates("group")].map((rates) => rates.get(name && "group"));
      if (old?.count !== present?.count || old?.period !== present?.period) this.#paces.delete(name);
    }
  }

  /** Whether the rates allow a delivery of this job. They spread deliveries evenly over whole seconds. */
  allows(job: Stored, now: number): boolean {
    return [...this.#ratesOf(job)].every(([name, rate]) => {
      const pace = this.#paces.get(name);
      return !pace || now >= pace.start + 1000 * Math.floor((pace.count * rate.period) / rate.count / 1000);
    });
  }

  spend(job: Stored, now: number): void {
    const rates = this.#ratesOf(job);
    for (const [name, rate] of rates) {
      const pace = this.#paces.get(name);
      // Unused time is not saved up.
      if (pace && now < pace.start + wholeSeconds((pace.count * rate.period) / rate.count)) pace.count++;
      else this.#paces.set(name, { start: now, count: 1 });
    }
    const paces = Array.from(rates.keys(), (name) => this.#paces.get(name));
    job.refund = () => {
      for (const pace of paces) if (pace) pace.count--;
    };
  }

  /** Whether it would grow by these changes, and end above a limit. */
  exceeds(come: Stored[], go: Stored[] = []): boolean {
    const { maxItems, maxBytes } = this.policy;
    const more = come.length - go.length;
    if (maxItems && more > 0 && this.jobs.size + more > maxItems) return true;
    const moreBytes = maxBytes ? bytesOf(come) - bytesOf(go) : 0;
    return moreBytes > 0 && bytesOf(this.jobs) + moreBytes > maxBytes;
  }

  #ratesOf({ item, isWoken }: Stored): Map<string, Rate> {
    return this.#rates(isWoken && this.policy.exemptWakes ? "" : item.group);
  }

  #rates(group: string): Map<string, Rate> {
    const { rate, maxPerHour, ratePerGroup } = this.policy;
    const rates = new Map<string, Rate>();
    if (maxPerHour) rates.set("", rate ?? { count: maxPerHour, period: HOUR });
    if (group && ratePerGroup) rates.set(group, ratePerGroup);
    return rates;
  }
}

export function wholeSeconds(duration: unknown): number {
  return Math.ceil(Number(duration) / 1000) * 1000;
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
