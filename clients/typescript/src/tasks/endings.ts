// The errors by which an attempt chooses what follows.

import { is } from "../client/errors.js";
import type { Item, SaveRequest } from "../generated/api.js";
import { clamp, DAY, type Duration, MINUTE, millis } from "../time.js";

/** A `Retry-After` date in the past gives a negative delay. Without a pause, the job would call its provider in a loop. */
function delayOf(delay: Duration): number {
  return typeof delay === "number" && delay < 0 ? 1000 : millis(delay);
}

/** Fails the attempt. The next one begins after `delay`, up to 366 days; by default as the queue says. */
export class Retry extends Error {
  override name = "Retry";
  /** In milliseconds. */
  readonly delay?: number;

  constructor(message: string, options: { delay?: Duration; cause?: unknown } = {}) {
    super(message, options);
    if (options.delay !== undefined) this.delay = delayOf(options.delay);
  }
}

/** Runs the job again after `delay`, up to 366 days. That costs no attempt. A negative delay waits 1 s. */
export class Snooze extends Error {
  override name = "Snooze";
  /** In milliseconds. */
  readonly delay: number;

  constructor(delay: Duration, reason = "") {
    super(reason);
    this.delay = delayOf(delay);
  }
}

/** Makes the job dead at once, because another attempt would not help. */
export class Reject extends Error {
  override name = "Reject";
}

/** A send whose job would be lost. Inside a job it makes that wait for other code, because a deploy can bring the cure. */
export class Mistake extends TypeError {}

/** This worker's code cannot run the job, but that of another release may. */
export class Misfit extends Error {
  /** In milliseconds. By default it follows from the job's age. With 0, the attempt counts. */
  readonly delay?: number;
  /** Begins the job's last error for as long as it costs no attempt. */
  readonly lead: string;

  constructor(message: string, options: { delay?: number; lead?: string; cause?: unknown } = {}) {
    super(message, options);
    this.delay = options.delay;
    this.lead = options.lead ?? "";
  }
}

/** How soon a job that cannot run yet is tried again. There is no such delay if its attempts must count by now. */
export function nextOffer(item: Item): number | undefined {
  // A flow can wake at any age, and nothing tells when it did.
  return offerAfter(firstDue(item)) ?? (item.saved?.checkpoint?.length ? MINUTE : undefined);
}

export function firstDue({ pushTime, dueTime }: Item): number {
  return Math.max(Number(pushTime ?? 0), Number(dueTime ?? 0));
}

export function offerAfter(since: number): number | undefined {
  const age = Date.now() - since;
  return age < DAY ? clamp(age / 10, 1000, MINUTE) : undefined;
}

/** The same for a job whose signal does not fit. There is none if the signal must be dropped by now. */
export function nextOfferOfSignal(sent?: Date, deadline?: Date): number | undefined {
  const [since, left] = [Number(sent ?? 0), Number(deadline ?? Infinity) - Date.now()];
  return Date.now() - since < 60 * MINUTE && left > 0 ? Math.min(offerAfter(since) ?? MINUTE, left) : undefined;
}

/** When the latest refused parent of this process left, and when it returns. */
let latest = { left: -Infinity, returns: -Infinity };

/**
 * The least delay of a parent that has achieved nothing `since` then, by `performance.now`. Each run builds its children again,
 * so a backlog of parents could keep all children from running. They get a fifth of the time, and runs that overlap count once.
 */
export function nextTurn(since: number): number {
  const now = performance.now();
  const delay = Math.min(Math.max(latest.returns - now, 0) + 5 * (now - Math.max(since, latest.left)), 5 * MINUTE);
  latest = { left: now, returns: now + delay };
  return Math.ceil(delay);
}

/** Ends a job's function until it can go on. Without `until`, the job only leaves a worker that stops. */
export class Wait extends Error {
  override name = "Wait";

  constructor(readonly until?: Pick<SaveRequest, "wait" | "waitFor">) {
    super("the job waits, and runs again later: throw this again if you catch it");
  }
}

/** Whether the error only ends a job's function for now: for children, a signal or a sleep. A `catch` must throw it again. */
export function isWait(error: unknown): boolean {
  return causes(error).some((each) => each instanceof Wait);
}

/** The error, and the first few that led to it. */
export function causes(error: unknown): unknown[] {
  const found = new Set([error]);
  for (const each of found) {
    const inner = [Object(each).cause, ...(each instanceof AggregateError ? each.errors.slice(0, 3) : [])];
    for (const cause of inner) if (cause !== undefined && found.size < 8) found.add(cause);
  }
  return [...found];
}

/** The cluster has refused what a job wants to store. That is final if another attempt would be refused too. */
export function refused(what: string, cause: unknown): Error {
  const isFinal = is(cause, "INVALID_ARGUMENT", "PERMISSION_DENIED", "TOO_MANY_COPIES", "SIBLINGS_NOT_ALLOWED");
  return new (isFinal ? Reject : Error)(`cannot store ${what}`, { cause });
}

/** Any error of `encode` is final, because another attempt would only repeat the job's work. */
export function storable<T>(what: string, encode: () => T): T {
  try {
    return encode();
  } catch (cause) {
    throw new Reject(`cannot store ${what}`, { cause });
  }
}
