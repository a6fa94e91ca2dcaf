// The values that a job can wait for.

import { checkOptions } from "../client/settings.js";
import { type Duration, millisLeft } from "../time.js";
import { Reject } from "./endings.js";
import { fitted } from "./fit.js";
import { read, write } from "./json.js";
import { type Revive, revived, wrap } from "./values.js";

export function tooLate(name: string): string {
  return `the signal '${name}' has not come in time`;
}

export interface SignalOptions<T> {
  /** Checks the value at each send, and in the job. A signal that does not fit waits up to an hour for other code. */
  parse?: (value: unknown) => T;
  /** A signal is plain JSON, so name its dates and bigints, as for a task. The value itself is named `value`. */
  revive?: Revive;
}

export interface WaitOptions {
  /** Up to 366 days, from the first run that comes to this wait. Default: no limit. */
  timeout?: Duration;
}

export function timeoutOf(options: WaitOptions): number | undefined {
  checkOptions(options, ["timeout"]);
  return options.timeout === undefined ? undefined : millisLeft(options.timeout);
}

export type ValueOf<S> = S extends Signal<infer T> ? T : unknown;

/** No signal has come in time. The function can catch this, and go on. Otherwise the job is dead, and a retry waits again. */
export class WaitTimeout extends Reject {
  override name = "WaitTimeout";
}

/** The name of a signal and the type of its value, for `job.waitFor` and `task.signal`. */
export class Signal<T = unknown> {
  /** The name has 1 to 100 bytes. */
  constructor(
    readonly name: string,
    readonly options: Readonly<SignalOptions<T>> = {},
  ) {
    checkOptions(options, ["parse", "revive"]);
    if (!name || Buffer.byteLength(name) > 100) throw new RangeError("the name of a signal has 1 to 100 bytes");
  }
}

export function asSignal<T>(signal: Signal<T> | string): Signal<T> {
  return typeof signal === "string" ? new Signal(signal) : signal;
}

/** Throws if the JSON does not fit. */
export function typedValue<T>({ options }: Signal<T>, plain: unknown): T {
  return fitted(revived(plain, options.revive, "value"), { parse: options.parse });
}

/** Throws unless the value arrives with its types. */
export function bodyOf<T>(signal: Signal<T>, value: T): Uint8Array {
  const { value: plain, typed } = wrap(value ?? null);
  const body = write(plain);
  const arriving = typedValue(signal, read(body));
  if (typed && !signal.options.parse && wrap(arriving).typed !== typed) {
    throw new TypeError(`the signal '${signal.name}' is plain JSON: name its dates and bigints in revive, and convert the rest`);
  }
  return body;
}

/** Any sender can have written it, such as a shell. */
export function plainValue(body: Uint8Array): unknown {
  try {
    return body.length ? read(body) : null;
  } catch {
    return new TextDecoder().decode(body);
  }
}
