// Refuses the values that a cluster refuses, with its reason and the field's name. All requests here are decoded ones.

import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { MESSAGES } from "../generated/tables.js";
import { timetableOf } from "../tasks/cron.js";
import { DEFAULT_ATTEMPTS } from "../tasks/declared.js";
import { MAX_BYTES, MAX_JOBS } from "../tasks/items.js";
import { snakeCase } from "../tasks/settings.js";
import { DAY, HOUR, LONGEST_DELAY } from "../time.js";
import { cronMistake, isZone } from "./cron.js";

// By field, in any message. Durations are in milliseconds, which the cluster rounds up to seconds in settings. Texts are in bytes.
const RANGES: Record<string, [least: number, most: number]> = {
  body: [0, MAX_BYTES],
  text: [0, MAX_BYTES],
  headers: [0, 16],
  group: [0, 100],
  key: [0, 100],
  keyScope: [0, 100],
  priority: [-9, 9],
  delay: [0, LONGEST_DELAY],
  ttl: [1, LONGEST_DELAY],
  leaseDuration: [1, DAY / 2],
  maxAttempts: [0, 1_000_000],
  maxItems: [0, 2 ** 48 - 1],
  maxBytes: [0, 2 ** 48 - 1],
  maxLeased: [0, 2 ** 32 - 1],
  maxPerHour: [0, 2 ** 32 - 1],
  maxLeasedPerGroup: [0, 2 ** 32 - 1],
  count: [0, 2 ** 32 - 1],
  burst: [0, 2 ** 32 - 1],
  retryDelay: [1, DAY / 2],
  maxRetryDelay: [1, DAY / 2],
  keepKeys: [0, LONGEST_DELAY],
  keepDead: [0, LONGEST_DELAY],
  maxAge: [0, LONGEST_DELAY],
  maxIdle: [0, LONGEST_DELAY],
  keyWindow: [0, LONGEST_DELAY],
  deadQueue: [0, 100],
};

export function demand(holds: unknown, field: string, why: string): void {
  if (!holds) throw new CallError(`${snakeCase(field)} ${why}`, "INVALID_ARGUMENT", "FIELD_OUT_OF_RANGE");
}

export function checkName(field: string, text = ""): void {
  demand(text && Buffer.byteLength(text) <= 100, field, "must have 1 to 100 bytes");
}

export function checkRanges(message: object): void {
  for (const [field, given] of Object.entries(message)) {
    const [least, most] = RANGES[field] ?? [];
    if (least === undefined || most === undefined) continue;
    const value = measure(field, given);
    demand(Number.isInteger(value) && value >= least && value <= most, field, `is out of its range: ${least} to ${most}`);
  }
}

function measure(field: string, value: unknown): number {
  if (["body", "text", "group", "key", "keyScope", "deadQueue"].includes(field)) return Buffer.byteLength(value as string);
  return field === "headers" ? Object.keys(value as object).length : Number(value);
}

function checkItem(item: api.NewItemInput, now: number, most = MAX_BYTES + 4096): void {
  const { body = new Uint8Array(), text = "", headers = {}, dueTime } = item;
  checkRanges(item);
  const size = body.length + Buffer.byteLength(text + Object.entries(headers).flat().join(""));
  demand(size <= most, "body", `and headers have ${size} bytes, but can have up to ${most}`);
  demand(!(body.length && text), "text", "is set as well as body");
  demand(item.key || !item.replace, "replace", "is set, but key is not");
  demand(item.key || !item.keyScope, "keyScope", "is set, but key is not");
  demand(Number(item.maxAge ?? 1000) >= 1000, "maxAge", "must be 1 s to 366 days");
  demand(item.maxAge === undefined || item.ttl === undefined, "maxAge", "is set as well as ttl");
  if (!dueTime) return;
  demand(item.delay === undefined, "dueTime", "is set as well as delay");
  demand(+dueTime >= 0 && +dueTime <= now + LONGEST_DELAY, "dueTime", "is before 1970, or more than 366 days ahead");
}

export function checkBatch({ queue, topic, items = [] }: api.BatchInput, now: number): void {
  checkName(topic ? "topic" : "queue", topic || queue);
  demand(!topic?.includes("*"), "topic", "cannot have *");
  demand(items.length && items.length <= MAX_JOBS, "items", "must have 1 to 100 items");
  for (const item of items) checkItem(item, now);
}

export function checkSettings(request: api.SetQueueRequest): void {
  const { queue, policy = {}, annotations = {}, removeAnnotations = [] } = request;
  checkName("queue", queue);
  for (const message of [request, policy, policy.rate, policy.ratePerGroup]) checkRanges(message ?? {});
  for (const field of ["rate", "ratePerGroup"] as const) {
    const period = Number(policy[field]?.period);
    const isWhole = period > 0 && period <= LONGEST_DELAY && period % 1000 === 0;
    demand(isWhole || !policy[field]?.count, `policy.${field}.period`, "must be whole seconds, from 1 s to 366 days");
    demand((policy[field]?.burst ?? 0) <= (policy[field]?.count ?? 0), `policy.${field}.burst`, "can be up to the count");
  }
  const agrees = !policy.rate || policy.maxPerHour === undefined || policy.maxPerHour === perHour(policy.rate);
  demand(agrees, "policy.maxPerHour", "differs from policy.rate");
  const isNamed = Object.keys(request.onFailure ?? {}).every((task) => task && Buffer.byteLength(task) <= 89);
  demand(isNamed, "onFailure", "must have names of 1 to 89 bytes");
  const attempts = Object.entries(request.taskAttempts ?? {});
  const areValid = attempts.every(([task, most]) => task && Buffer.byteLength(task) <= 89 && most >= 0 && most <= 1_000_000);
  demand(areValid, "taskAttempts", "must have names of 1 to 89 bytes, with up to 1,000,000 attempts");
  const others = [...attempts, ...removeAnnotations, ...Object.keys({ ...annotations, ...request.onFailure })];
  demand(!request.asOverride || !others.length, "asOverride", "cannot be set with annotations, on_failure or task_attempts");
  const known = ["*", "paused", "lease_duration", "max_attempts", ...Object.keys(MESSAGES.Policy ?? {}).map(snakeCase)];
  demand(
    (request.clearOverrides ?? []).every((it) => known.includes(it)),
    "clearOverrides",
    "has an unknown name",
  );
  const isDefault = (request.maxAttempts ?? DEFAULT_ATTEMPTS) === DEFAULT_ATTEMPTS;
  demand(!request.defaultAttempts || isDefault, "defaultAttempts", "is set as well as another max_attempts");
  demand(policy.deadQueue !== queue, "policy.deadQueue", "is the queue itself");
  demand(!(request.mustExist && request.mustBeNew), "mustBeNew", "is set as well as must_exist");
  for (const [field, keys] of Object.entries({ annotations: Object.keys(annotations), removeAnnotations })) {
    const fits = keys.length <= 200 && keys.every((key) => key && Buffer.byteLength(key) <= 1000);
    demand(fits, field, "can have 200 keys of 1 to 1,000 bytes");
  }
  demand(!removeAnnotations.some((key) => Object.hasOwn(annotations, key)), "removeAnnotations", "has a key to set");
}

export function checkTracebacks({ queue, tracebacks = [] }: api.AddTracebacksRequest): void {
  checkName("queue", queue);
  const bytes = Buffer.byteLength(tracebacks.map(({ text }) => text).join(""));
  const fits = tracebacks.length <= 100 && bytes <= 64 << 10 && tracebacks.flatMap((it) => it.leases).length <= 1000;
  demand(tracebacks.length && fits, "tracebacks", "must have 1 to 100 entries, with up to 64 KiB and 1,000 leases");
  for (const { leases, text = "", digest } of tracebacks) {
    demand(leases?.length, "tracebacks.leases", "is empty");
    demand(Buffer.byteLength(text) <= 16_000, "tracebacks.text", "can have 16,000 bytes");
    demand(digest?.length === (text ? 0 : 8), "tracebacks.digest", "must have 8 bytes without text, and none with it");
  }
}

export function perHour({ count = 0, period }: api.RateInput): number {
  return count && Math.ceil((count * HOUR) / Number(period));
}

export function checkSubscription({ queue, pattern = "" }: api.SubscriptionInput): void {
  checkName("subscription.queue", queue);
  checkName("subscription.pattern", pattern);
  demand(!pattern.slice(0, -1).includes("*"), "subscription.pattern", "has * before its end");
}

export function checkSchedule({ queue, name, cron = "", timeZone = "", item = {} }: api.ScheduleInput): void {
  checkName("schedule.queue", queue);
  checkName("schedule.name", name);
  const times = timetableOf(cron);
  const [{ zone }, mistake] = [times, cronMistake(times)];
  demand(!mistake, "schedule.cron", `${mistake}`);
  const agrees = zone === undefined || (isZone(zone) && ["", zone.toLowerCase()].includes(timeZone.toLowerCase()));
  demand(agrees, "schedule.cron", "has an unknown time zone, or another than time_zone");
  demand(isZone(timeZone), "schedule.timeZone", "is not a known time zone");
  for (const field of ["delay", "dueTime"] as const) {
    demand(item[field] === undefined, `schedule.item.${field}`, "is set, but the schedule gives the time");
  }
  checkItem(item, 0, 32 << 10);
}
