/** Milliseconds, or a number with a unit, such as `"1.5s"` or `"30d"`. */
export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 86_400_000;
export const LONGEST_DELAY = 366 * DAY;
const UNITS: Record<string, number> = { ms: 1, s: 1000, m: MINUTE, h: HOUR, d: DAY };
// Node fires a longer timer at once.
const LONGEST_TIMER = 2 ** 31 - 1;

export function millis(duration: Duration, option?: string): number {
  const [, count, unit = ""] = /^([\d.]+)(ms|s|m|h|d)$/.exec(String(duration)) ?? [];
  const value = typeof duration === "number" ? duration : Number(count) * Number(UNITS[unit]);
  if (value >= 0) return value;
  const given = (option ? `${option}: ` : "") + (typeof duration === "string" ? `"${duration}"` : duration);
  throw new RangeError(`${given} is no duration: give milliseconds from 0, or a text such as "30s"`);
}

/** A wait is often the time until a deadline, which can have passed. */
export function millisLeft(duration: Duration): number {
  return millis(typeof duration === "number" ? Math.max(duration, 0) : duration);
}

export function clamp(value: number, least: number, most: number): number {
  return Math.min(Math.max(value, least), most);
}

/** Returns a function that cancels the timer. */
export function after(ms: number, action: () => void): () => void {
  const timer = setTimeout(action, clamp(ms, 0, LONGEST_TIMER));
  return () => clearTimeout(timer);
}

/** Waits for the promise, but at most that long. Throws the signal's reason. */
export async function within<T>(ms: number, promise?: Promise<T>, signal?: AbortSignal): Promise<T | undefined> {
  signal?.throwIfAborted();
  const first = Promise.withResolvers<T | undefined>();
  const cancel = after(ms, () => first.resolve(undefined));
  const forget = onAbort(signal, () => first.reject(signal?.reason));
  promise?.then(first.resolve, first.reject);
  try {
    return await first.promise;
  } finally {
    cancel();
    forget();
  }
}

export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return within<void>(ms, undefined, signal);
}

/** Also acts if the signal is aborted already. Returns a function that removes the listener. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action();
  else signal?.addEventListener("abort", action);
  return () => signal?.removeEventListener("abort", action);
}
