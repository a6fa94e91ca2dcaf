// The errors by which an attempt chooses what follows.

import { is } from "../client/errors.js";
import type { Item } from "../generated/api.js";
import { clamp, DAY, type Duration, MINUTE, millis } from "../time.js";

/** Fails the attempt. The next one begins after `delay`, up to 366 days; by default as the queue says. */
export class Retry extends Error {
  override name = "Retry";
  /** In milliseconds. */
  readonly delay?: number;

  constructor(message: string, options: { delay?: Duration; cause?: unknown } = {}) {
    super(message, options);
    if (options.delay !== undefined) this.delay = millis(options.delay);
  }
}

/** Runs the job again after `delay`, up to 366 days. That costs no attempt. */
export class Snooze extends Error {
  override name = "Snooze";
  /** In milliseconds. */
  readonly delay: number;

  constructor(delay: Duration, reason = "") {
    super(reason);
    this.delay = millis(delay);
  }
}

/** Makes the job dead at once, because another attempt would not help. */
export class Reject extends Error {
  override name = "Reject";
}

/** This worker's code cannot run the job, but that of another release may. */
export class Misfit extends Error {}

/** How soon a job that cannot run yet is tried again. After a day there is no such delay: its attempts count. */
export function nextOffer({ pushTime, dueTime }: Item): number | undefined {
  const age = Date.now() - Math.max(Number(pushTime ?? 0), Number(dueTime ?? 0));
  return age < DAY ? clamp(age / 10, 1000, MINUTE) : undefined;
}

/** Ends a parent's function until at most `live` children are left. */
export class Wait extends Error {
  override name = "Wait";

  constructor(readonly live: number) {
    super("the job waits for its children: throw this again if you catch it");
  }
}

/** Whether the error only ends a parent's function until its children are done. A `catch` must throw it again. */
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
