// What the watchdog must know of each job while the event loop is blocked. No message can tell it then, so this is shared memory.

import { promiseHooks } from "node:v8";

/** One delivery's cells. */
export type Mark = Float64Array;
/**
 * `HELD_UP` is how long other jobs seem to have blocked it, in milliseconds. `DOUBT` is how long the other blocks lasted
 * while it had neighbours. Only the watchdog writes these.
 */
export const [STATE, LIMIT, ACTIVE, HELD_UP, DOUBT] = [0, 1, 2, 3, 4];
const CLAIMED = 5;
const CELLS = 6;
/** How long a job can block the event loop beyond its time limit. */
export const PATIENCE = 10_000;

/**
 * The values of `STATE`. A job that is `ONCE` runs, and must not begin again. One that is `DONE` lacks only a plain ack.
 * One that is `HUNG` has no lease any more, but its function goes on. After that it is `GONE`.
 */
export const [WAITING, RUNNING, ONCE, DONE, HUNG, GONE] = [0, 1, 2, 3, 4, 5];

/** How both threads give back a delivery that never began. */
export const NOT_BEGUN = { untried: true, notBegun: true };

export function newMarks(count: number): Mark[] {
  if (!count) return [];
  const all = new Float64Array(new SharedArrayBuffer(count * CELLS * Float64Array.BYTES_PER_ELEMENT));
  return Array.from({ length: count }, (_, n) => all.subarray(n * CELLS, (n + 1) * CELLS));
}

/** True only once: for the main thread, which then begins the job, or for the watchdog, which gives it back. */
export function claim({ buffer, byteOffset }: Mark): boolean {
  return !Atomics.exchange(new Int32Array(buffer, byteOffset + CLAIMED * Float64Array.BYTES_PER_ELEMENT, 1), 0, 1);
}

/** Milliseconds on a clock that all threads share. `LIMIT` is such a time. */
export function now(): number {
  return performance.timeOrigin + performance.now();
}

/** When its time limit ends. The blocks of other jobs do not count against that. */
export function deadline(mark: Mark): number {
  return (mark[LIMIT] as number) + (mark[HELD_UP] as number);
}

/** When its signal aborts. A block that seems its own can be another job's, so it gets the benefit of the doubt, within a bound. */
export function abortTime(mark: Mark, timeLimit: number): number {
  return deadline(mark) + Math.min(mark[DOUBT] as number, timeLimit + PATIENCE);
}

const OWNER = Symbol("ftqueue");
type Owned = Promise<unknown> & { [OWNER]?: Mark };
let active: Mark | undefined;

function activate(mark?: Mark): void {
  if (active) active[ACTIVE] = 0;
  active = mark;
  if (active) active[ACTIVE] = 1;
}

/** Whether the caller is the function of a job that runs, as far as `runAs` can tell. */
export function isInJob(): boolean {
  return active?.[STATE] === RUNNING || active?.[STATE] === ONCE;
}

/** The jobs that have started a subprocess, as far as `runAs` can tell. Those of execSync are not known. */
export const withSubprocess = new WeakSet<Mark>();

export function noteSubprocess(): void {
  if (active) withSubprocess.add(active);
}

/** Sets `ACTIVE` while the function runs, and whenever it goes on after an `await`. */
export function runAs<T>(mark: Mark | undefined, run: () => T): T {
  const outer = active;
  activate(mark);
  try {
    return run();
  } finally {
    activate(outer);
  }
}

/** Lets `runAs` follow promises, until the returned function is called. Not callbacks: jobs can share the socket that calls them. */
export function followPromises(): () => void {
  return promiseHooks.createHook({
    init(promise: Owned) {
      if (active) promise[OWNER] = active;
    },
    before: (promise: Owned) => activate(promise[OWNER]),
    after: () => activate(),
  }) as () => void;
}
