// An abort rejects all calls that have the signal, also those that the job has not awaited yet.
// It also makes streams and child processes emit `error`, which is thrown if nobody listens.
// Node would end the process for that, and so a time limit or a cancel of one job would cost all others an attempt.
// The same holds for the errors by which a flow fails.

import { causes } from "../tasks/endings.js";

const EVENT = "unhandledRejection";
const MONITOR = "uncaughtExceptionMonitor";
const reasons = new WeakSet<object>();
let timer: NodeJS.Timeout | undefined;

const isOwn = (error: unknown) => causes(error).some((cause) => reasons.has(Object(cause)));

function listener(error: unknown): void {
  if (isOwn(error) || process.listenerCount(EVENT) > 1) return;
  // Node then does what it would have done without this listener.
  process.off(EVENT, listener);
  void Promise.reject(error);
}

/** Node calls this just before it looks for a handler. So any other exception finds none of ours, and takes its usual course. */
function monitor(error: unknown): void {
  if (process.listenerCount("uncaughtException") || process.hasUncaughtExceptionCaptureCallback()) return;
  if (isOwn(error)) process.once("uncaughtException", () => {});
}

/** For this many milliseconds, an unhandled rejection or exception with this reason or cause does not end the process. */
export function tolerate(reason: Error, ms: number): void {
  reasons.add(reason);
  // An application that listens decides for itself.
  if (!process.listenerCount(EVENT)) process.on(EVENT, listener);
  process.off(MONITOR, monitor).on(MONITOR, monitor);
  clearTimeout(timer);
  timer = setTimeout(() => process.off(EVENT, listener).off(MONITOR, monitor), ms).unref();
}
