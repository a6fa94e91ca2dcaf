// A queue's settings and annotations.

import { call } from "./api.js";
import { h } from "./dom.js";
import { bytes, count, exactSpan, seconds } from "./format.js";
import { command, facts, queueLink, section } from "./parts.js";
import { line, longName } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** The settings that hold, or those beneath the overrides. @typedef {Pick<Settings, "paused" | "leaseDuration" | "maxAttempts" | "policy">} Values */

/**
 * @typedef {object} Setting
 * @property {string} label
 * @property {(values: Values & Queues.Policy) => Content} show nothing if it is off
 * @property {string} [off] what stands for that. Without it, the list leaves the setting out while it is off
 */

/** How much of an annotation is shown, in characters. */
const ANNOTATION = 2000;

/** @param {string} name */
export async function loadSettings(name) {
  return (await call("GetQueue", { queue: name })).queue;
}

/** A response can have a rate for an hour only as `maxPerHour`. @param {Queues.Policy} policy @returns {Queues.Rate | undefined} */
export function rateOf({ rate, maxPerHour = 0 }) {
  const period = [1, 60].find((unit) => maxPerHour % (3600 / unit) === 0) ?? 3600;
  return rate ?? (maxPerHour > 0 ? { count: (maxPerHour * period) / 3600, period: `${period}s` } : undefined);
}

/** Such as "500 a day" or "1 in 10 s". @param {Queues.Rate | undefined} rate */
function rateText(rate) {
  if (!rate) return undefined;
  const period = seconds(rate.period);
  const unit = { 1: "a second", 60: "a minute", 3600: "an hour", 86400: "a day" }[period];
  return `${count(rate.count)} ${unit ?? `in ${exactSpan(period)}`}${rate.burst ? `, in bursts of up to ${count(rate.burst)}` : ""}`;
}

/** @param {number | string | undefined} amount */
const limit = (amount, format = count) => Number(amount ?? 0) > 0 && format(amount);
/** @param {string | undefined} duration */
const time = (duration) => seconds(duration) > 0 && exactSpan(seconds(duration));
const NO_LIMIT = "no limit";

/** By the names that overrides have. @type {Map<string, Setting>} */
const SETTINGS = new Map([
  ["paused", { label: "Paused", show: (it) => it.paused && "yes" }],
  ["lease_duration", { label: "Lease", show: (it) => time(it.leaseDuration) }],
  ["max_attempts", { label: "Max attempts", show: (it) => limit(it.maxAttempts), off: NO_LIMIT }],
  ["retry_delay", { label: "First retry delay", show: (it) => time(it.retryDelay) }],
  ["max_retry_delay", { label: "Max retry delay", show: (it) => time(it.maxRetryDelay) }],
  ["retry_jitter", { label: "Retry jitter", show: (it) => it.retryJitter && "on" }],
  ["max_items", { label: "Max jobs", show: (it) => limit(it.maxItems), off: NO_LIMIT }],
  ["max_bytes", { label: "Max bytes", show: (it) => limit(it.maxBytes, bytes), off: NO_LIMIT }],
  ["max_leased", { label: "Concurrency limit", show: (it) => limit(it.maxLeased), off: NO_LIMIT }],
  ["max_leased_per_group", { label: "Concurrency per group", show: (it) => limit(it.maxLeasedPerGroup), off: NO_LIMIT }],
  ["rate", { label: "Rate limit", show: (it) => rateText(rateOf(it)), off: NO_LIMIT }],
  ["rate_per_group", { label: "Rate limit per group", show: (it) => rateText(it.ratePerGroup), off: NO_LIMIT }],
  ["exempt_wakes", { label: "Wakes", show: (it) => it.exemptWakes && "exempt from the rate limit per group" }],
  ["keep_keys", { label: "Keys are kept", show: (it) => time(it.keepKeys) }],
  ["key_window", { label: "Key window", show: (it) => time(it.keyWindow) && `${time(it.keyWindow)} from the push` }],
  ["dead_queue", { label: "Dead-letter queue", show: (it) => it.deadQueue && queueLink(it.deadQueue), off: "none" }],
  ["keep_arguments", { label: "Keep arguments", show: (it) => it.keepArguments && "their first 200 bytes", off: "off" }],
  ["keep_dead", { label: "Dead jobs are kept", show: (it) => time(it.keepDead), off: "until they are removed" }],
  ["max_age", { label: "Any job is removed after", show: (it) => time(it.maxAge), off: NO_LIMIT }],
  ["max_idle", { label: "Deleted if idle for", show: (it) => time(it.maxIdle), off: NO_LIMIT }],
]);

/** @param {string} name of a setting, also of a later release */
export function labelOf(name) {
  return SETTINGS.get(name)?.label ?? name;
}

/**
 * @param {string} name of a setting
 * @param {Values} values
 * @returns {Content}
 */
export function settingText(name, values) {
  const setting = SETTINGS.get(name);
  if (!setting) return "unknown";
  return setting.show({ ...values, ...values.policy }) || h("span.soft", {}, setting.off ?? (name === "paused" ? "no" : "off"));
}

/** @param {Settings} settings */
function taskAttempts({ taskAttempts = {}, maxAttempts = 0, defaultAttempts }) {
  const cap = defaultAttempts || maxAttempts === 0 ? Number.POSITIVE_INFINITY : maxAttempts;
  const rows = Object.entries(taskAttempts)
    .toSorted(([one], [other]) => one.localeCompare(other))
    .map(([task, most]) =>
      h("div.entry", {}, longName(task), `: ${count(most)}`, most > cap && h("span.warning", {}, `, capped at ${count(cap)}`)),
    );
  return rows.length > 0 && rows;
}

/** @param {Settings} settings */
function settingList(settings) {
  const { overrides, onFailure = [] } = settings;
  /** @type {(entry: [string, Setting]) => [Content, Content][]} */
  const rows = ([name, { label, show, off }]) => {
    const isOverride = overrides?.settings?.includes(name);
    if (!isOverride && !off && !show({ ...settings, ...settings.policy })) return [];
    const tag = isOverride && [" ", h("span.tag.accent", {}, "override")];
    if (name !== "max_attempts") return [[label, [settingText(name, settings), tag]]];
    return [
      [label, [settingText(name, settings), settings.defaultAttempts && h("span.soft", {}, ", the default"), tag]],
      ["Max attempts of tasks", taskAttempts(settings)],
    ];
  };
  return facts([
    ...[...SETTINGS].flatMap(rows),
    ["Failure handlers", onFailure.length > 0 && line(onFailure.join(", "), ANNOTATION)],
  ]);
}

/** @param {Settings} settings */
function annotationList({ annotations = {} }) {
  const sorted = Object.entries(annotations).toSorted(([one], [other]) => one.localeCompare(other));
  const list = facts(sorted.map(([key, value]) => [line(key, ANNOTATION), line(value, ANNOTATION)]));
  return sorted.length > 0 && section("annotations", "Annotations", undefined, list);
}

/**
 * @param {string} queue
 * @param {import("./loaded.js").Loaded<Settings>} settings
 * @param {Content} buttons
 */
export function settingSection(queue, settings, buttons) {
  return section(
    "settings",
    "Settings",
    buttons,
    settings.show((value) => [settingList(value), annotationList(value)]),
    h("p.pages", {}, h("span", {}, command("set", queue), " changes any of them.")),
  );
}
