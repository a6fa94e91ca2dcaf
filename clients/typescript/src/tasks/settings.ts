// A queue's settings one by one, under the names of the cluster's overrides.

import { decode, encode } from "../client/codec.js";
import type { Policy, PolicyInput, Queue, Rate, SetQueueRequest } from "../generated/api.js";
import { MESSAGES } from "../generated/tables.js";
import { type Duration, HOUR } from "../time.js";

/** A setting that is left out stays as it is. `Policy` in queues.proto explains the inherited ones. */
export interface QueueSettings extends PolicyInput {
  /** How soon another worker takes over from a dead one: 1 s to 12 h; 60 s in a new queue. */
  lease?: Duration;
  /** After how many failed attempts a job is dead; 0 for never; 20 in a new queue. */
  maxAttempts?: number;
  paused?: boolean;
}

export const SETTINGS = ["lease", "maxAttempts", "paused", ...Object.keys(MESSAGES.Policy ?? {})];

/** Durations are in milliseconds. */
export type Value = number | boolean | string | Rate;
export type Values = Record<string, Value>;
type Shown = Partial<Pick<Queue, "paused" | "leaseDuration" | "maxAttempts" | "policy">>;

const NO_RATE = { count: 0, period: HOUR, burst: 0 };
/** What a response means if it leaves these out. */
const UNSET: Values = { rate: NO_RATE, ratePerGroup: NO_RATE, exemptWakes: false, keepArguments: false };

export function requestOf(queue: string, { lease, maxAttempts, paused, ...policy }: QueueSettings): SetQueueRequest {
  return { queue, leaseDuration: lease, maxAttempts, paused, policy };
}

/** As a queue would show them. */
export function declaredValues(settings: QueueSettings): Values {
  const values = valuesOf(decode("SetQueueRequest", encode("SetQueueRequest", requestOf("", settings))) as Shown);
  for (const [name, value] of Object.entries(values)) if (isDuration(name)) values[name] = Math.ceil(Number(value) / 1000) * 1000;
  return values;
}

export function storedValues(queue: Shown): Values {
  return { ...UNSET, ...valuesOf(queue) };
}

/** `maxPerHour` and `rate` are one setting. */
function valuesOf({ paused, leaseDuration: lease, maxAttempts, policy }: Shown): Values {
  const { maxPerHour, ...rest }: Policy = policy ?? {};
  const rate = rest.rate ?? (maxPerHour === undefined ? undefined : { ...NO_RATE, count: maxPerHour });
  const given = Object.entries({ paused, lease, maxAttempts, ...rest, rate }).filter(([, value]) => value !== undefined);
  const plain = (value: unknown) => (typeof value === "object" && !(value as Rate).count ? NO_RATE : value);
  return Object.fromEntries(given.map(([name, it]) => [name, typeof it === "bigint" ? Number(it) : (plain(it) as Value)]));
}

export function isDuration(name: string): boolean {
  return ["lease", "retryDelay", "maxRetryDelay", "keepKeys", "keepDead", "maxAge", "maxIdle", "keyWindow"].includes(name);
}

export function isOverridden({ overrides }: Queue, name: string): boolean {
  return Boolean(overrides?.settings.includes(name === "lease" ? "lease_duration" : snakeCase(name)));
}

export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

export function camelCase(name: string): string {
  return name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase());
}

export function shown(name: string, value?: Value): string {
  if (typeof value !== "object") return isDuration(name) ? `${Number(value) / 1000}s` : JSON.stringify(value);
  return value.count
    ? `${value.count}/${value.period / 1000}s${value.burst ? ` with a burst of ${value.burst}` : ""}`
    : "unlimited";
}
