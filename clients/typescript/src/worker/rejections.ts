// An abort rejects all calls that have the signal, also those that the job has not awaited yet.
// Node would end the process for that, and so a time limit or a cancel of one job would cost all others an attempt.

import { causes } from "../tasks/endings.js";

const EVENT = "unhandledRejection";
const reasons = new WeakSet<object>();
let timer: NodeJS.Timeout | undefined;

function listener(error: unknown): void {
  if (causes(error).some((cause) => reasons.has(Object(cause))) || process.listenerCount(EVENT) > 1) return;
  // Node then does what it would have done without this listener.
  process.off(EVENT, listener);
  void Promise.reject(error);
}

/** For this many milliseconds, an unhandled rejection with this reason or cause does not end the process. */
export function tolerate(reason: Error, ms: number): void {
  reasons.add(reason);
  // An application that listens decides for itself.
  if (!process.listenerCount(EVENT)) process.on(EVENT, listener);
  clearTimeout(timer);
  timer = setTimeout(() => process.off(EVENT, listener), ms).unref();
}
