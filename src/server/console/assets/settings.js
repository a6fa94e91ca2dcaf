// A queue's settings and annotations.

import { call } from "./api.js";
import { h } from "./dom.js";
import { bytes, count, exactSpan, seconds } from "./format.js";
import { command, facts, queueLink, section } from "./parts.js";
import { SETTINGS } from "./setting-table.js";
import { line, longName } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** The settings that hold, or those beneath the overrides. @typedef {Pick<Settings, "paused" | "leaseDuration" | "maxAttempts" | "policy">} Values */
/** @typedef {import("./setting-table.js").Setting} Setting */

/** How much of an annotation is shown, in characters. */
const ANNOTATION = 2000;

/** @param {string} name */
export async function loadSettings(name) {
  return (await call("GetQueue", { queue: name })).queue;
}

/** A response can have a rate for an hour only as `maxPerHour`. @param {Queues.Policy} policy @returns {Queues.Rate | undefined} */
function rateOf({ rate, maxPerHour = 0 }) {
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

/**
 * A setting's value as protobuf's JSON has it. Its type follows from the setting's kind.
 * @param {Setting} setting
 * @param {Values} values
 */
export function settingValue({ name, in_policy }, values) {
  if (name === "rate") return rateOf(values.policy ?? {});
  const field = name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  return Reflect.get((in_policy ? values.policy : values) ?? {}, field);
}

/**
 * Nothing if the setting is off.
 * @param {Setting} setting
 * @param {Values} values
 * @returns {Content}
 */
function shownValue(setting, values) {
  const value = settingValue(setting, values);
  if (setting.kind === "queue") return value && queueLink(value);
  const amount = (/** @type {typeof count} */ format) => Number(value ?? 0) > 0 && format(value);
  const time = () => seconds(value) > 0 && exactSpan(seconds(value));
  const texts = {
    switch: () => value && "on",
    count: () => amount(count),
    size: () => amount(bytes),
    time,
    delay: time,
    rate: () => rateText(value),
  };
  const text = texts[setting.kind]();
  return text && setting.shown.replace("{}", text);
}

/** @param {string} name of a setting, also of a later release */
export function labelOf(name) {
  return SETTINGS.find((setting) => setting.name === name)?.label ?? name;
}

/**
 * @param {string} name of a setting
 * @param {Values} values
 * @returns {Content}
 */
export function settingText(name, values) {
  const setting = SETTINGS.find((setting) => setting.name === name);
  if (!setting) return "unknown";
  return shownValue(setting, values) || h("span.soft", {}, setting.off || (name === "paused" ? "no" : "off"));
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
  /** @type {(setting: Setting) => [Content, Content][]} */
  const rows = (setting) => {
    const { name, label, off } = setting;
    const isOverride = overrides?.settings?.includes(name);
    if (!isOverride && !off && !shownValue(setting, settings)) return [];
    const tag = isOverride && [" ", h("span.tag.accent", {}, "override")];
    if (name !== "max_attempts") return [[label, [settingText(name, settings), tag]]];
    return [
      [label, [settingText(name, settings), settings.defaultAttempts && h("span.soft", {}, ", the default"), tag]],
      ["Max attempts of tasks", taskAttempts(settings)],
    ];
  };
  return facts([...SETTINGS.flatMap(rows), ["Failure handlers", onFailure.length > 0 && line(onFailure.join(", "), ANNOTATION)]]);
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
