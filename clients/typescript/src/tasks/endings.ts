// The errors by which an attempt chooses what follows.

import { is } from "../client/errors.js";
import type { SaveRequest } from "../generated/api.js";
import { type Duration, millis } from "../time.js";

export const OTHER_CODE = "waits for a worker with other code: ";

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

/** This worker's code cannot run the job, but that of another release may. The cluster chooses when to offer it again. */
export class Misfit extends Error {}

/** The same if the cluster has no room for what the job must save or send. */
export class NoRoom extends Misfit {}

/** Ends a job's function until it can go on. Without `until`, the job only leaves a worker that stops. */
export class Wait extends Error {
  constructor(readonly until?: Pick<SaveRequest, "wait" | "waitFor">) {
    super("the job runs again later");
  }
}

/** A call follows the final error of a step. The worker saves that error, and the function runs again. */
export class Recovery extends Wait {
  constructor(
    readonly step: string,
    override readonly cause: unknown,
  ) {
    super();
  }
}

/** The error, and the first few that led to it. */
export function causes(error: unknown): unknown[] {
  const found = new Set([error]);
  for (const each of found) {
    const inner = [Object(each).cause, ...(each instanceof AggregateError ? (each.errors ?? []).slice(0, 3) : [])];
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
