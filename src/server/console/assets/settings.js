// A queue's settings, annotations and schedules.

import { call, hasReason } from "./api.js";
import { preview } from "./body.js";
import { h } from "./dom.js";
import { bytes, count, counted, exactSpan, moment, relative, seconds } from "./format.js";
import { command, facts, none, queueLink, section, table } from "./parts.js";
import { line } from "./text.js";

const SCHEDULES = 100;
/** How much of an annotation is shown, in characters. */
const ANNOTATION = 2000;

/** @param {string} name */
export async function loadSettings(name) {
  try {
    return (await call("GetQueue", { queue: name })).queue;
  } catch (error) {
    // No queue has annotations before all replicas know them, so the list has everything.
    if (!hasReason(error, "UPGRADE_UNDER_WAY")) throw error;
  }
  // The queue comes first among those with its name as a prefix, except that integers come last.
  const { queues } = await call("ListQueues", { prefix: name, pageSize: /^-?\d+$/.test(name) ? 1000 : 1 });
  const settings = queues?.find((queue) => queue.name === name);
  if (!settings) throw new Error("the queue is not listed");
  return settings;
}

/** @param {string} queue */
export function loadSchedules(queue) {
  return call("ListSchedules", { queue, pageSize: SCHEDULES });
}

/** Such as "10 a second". @param {number} perHour */
function rateLimit(perHour) {
  if (perHour % 3600 === 0) return `${count(perHour / 3600)} a second`;
  return perHour % 60 === 0 ? `${count(perHour / 60)} a minute` : `${count(perHour)} an hour`;
}

/** Such as "500 a day" or "1 in 10 s". @param {{ count: number, period: string }} rate */
function periodLimit(rate) {
  const period = seconds(rate.period);
  const unit = { 1: "a second", 60: "a minute", 3600: "an hour", 86400: "a day" }[period];
  return `${count(rate.count)} ${unit ?? `in ${exactSpan(period)}`}`;
}

/** @param {Settings} settings */
function settingList({ leaseDuration, maxAttempts, policy = {}, onFailure = [] }) {
  /** @type {(amount: number | string | undefined, format: (amount: number) => string, off?: string) => import("./dom.js").Content} */
  const unlessZero = (amount, format, off = "no limit") =>
    Number(amount ?? 0) > 0 ? format(Number(amount)) : h("span.soft", {}, off);
  const [first, last] = [policy.retryDelay, policy.maxRetryDelay].map((delay) => exactSpan(seconds(delay)));
  return facts([
    ["Lease", exactSpan(seconds(leaseDuration))],
    ["Attempts", unlessZero(maxAttempts, count)],
    ["Retry delay", policy.retryDelay && `${first}, doubled up to ${last}${policy.retryJitter ? ", with jitter" : ""}`],
    ["Max jobs", unlessZero(policy.maxItems, count)],
    ["Max bytes", unlessZero(policy.maxBytes, bytes)],
    ["Concurrency limit", unlessZero(policy.maxLeased, count)],
    ["Concurrency per group", unlessZero(policy.maxLeasedPerGroup, count)],
    ["Rate limit", policy.rate ? periodLimit(policy.rate) : unlessZero(policy.maxPerHour, rateLimit)],
    ["Rate limit per group", policy.ratePerGroup ? periodLimit(policy.ratePerGroup) : h("span.soft", {}, "no limit")],
    ["Wakes", policy.exemptWakes && "exempt from the rate limit per group"],
    seconds(policy.keyWindow) > 0
      ? ["Key window", `${exactSpan(seconds(policy.keyWindow))} from the push`]
      : ["Keys are kept", unlessZero(seconds(policy.keepKeys), exactSpan, "while the job waits")],
    ["Dead-letter queue", policy.deadQueue ? queueLink(policy.deadQueue) : h("span.soft", {}, "none")],
    ["Failure handlers", onFailure.length > 0 && line(onFailure.join(", "), ANNOTATION)],
    ["Results", policy.privateResults && "private"],
    ["Dead jobs are kept", unlessZero(seconds(policy.keepDead), exactSpan, "until they are removed")],
    ["Any job is removed after", unlessZero(seconds(policy.maxAge), exactSpan)],
    ["Deleted if idle for", unlessZero(seconds(policy.maxIdle), exactSpan)],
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
 */
export function settingSection(queue, settings) {
  return section(
    "settings",
    "Settings",
    undefined,
    settings.show((value) => [settingList(value), annotationList(value)]),
    h("p.pages", {}, h("span", {}, "Change them with ", command("set", queue), ".")),
  );
}

/**
 * @param {string} queue
 * @param {import("./loaded.js").Loaded<Answers["ListSchedules"]>} loaded
 */
export function scheduleSection(queue, loaded) {
  const content = loaded.show(({ schedules, nextPageToken }, now) => {
    /** @param {string | undefined} time */
    const when = (time) => (time ? h("span", { title: moment(Date.parse(time), now) }, relative(Date.parse(time), now)) : none());
    /** @param {Schedule} schedule */
    const skips = ({ name, skipped, lastSkippedTime }) =>
      lastSkippedTime &&
      h(
        "p.pages",
        { key: `skips ${name}` },
        h(
          "span",
          {},
          line(name),
          ` skipped ${counted(Number(skipped), "firing")} because its key was taken, the last one `,
          when(lastSkippedTime),
          ".",
        ),
      );
    return (
      schedules && [
        table(schedules, (schedule) => schedule.name, [
          { title: "name", style: "wraps", cell: (schedule) => line(schedule.name) },
          {
            title: "cron",
            style: "wraps",
            cell: (schedule) => [h("code", {}, line(schedule.cron)), " ", h("span.soft", {}, line(schedule.timeZone || "UTC"))],
          },
          { title: "body", style: "fills medium", cell: (schedule) => h("span.mono", {}, preview(schedule.item?.body ?? "")) },
          { title: "last", style: "number medium", cell: (schedule) => when(schedule.lastTime) },
          { title: "next", style: "number", cell: (schedule) => when(schedule.nextTime) },
        ]),
        schedules.map(skips),
        nextPageToken &&
          h("p.pages", {}, h("span", {}, "There are more. See all with ", command("schedule", "list", queue), ".")),
      ]
    );
  });
  return content && section("schedules", "Schedules", undefined, content);
}
