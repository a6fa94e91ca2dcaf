// What a job has saved, in words and as a bar: its progress, the counts of its children, and what it waits for.

import { stateOf } from "./api.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { line } from "./text.js";

/** The counts of a job's children. `stored` are those that a search can find. @param {Item | undefined} item */
export function childrenOf(item) {
  /** @param {keyof Queues.Children} field */
  const amount = (field) => Number(item?.saved?.children?.[field] ?? 0);
  const [live, done, dead] = [amount("live"), amount("done"), amount("dead")];
  const [removed, skipped] = [amount("removed"), amount("skipped")];
  return { live, done, dead, removed, skipped, stored: live + dead, all: live + done + dead + removed + skipped };
}

/** Whether only its children can end a job's delay. @param {Item} item */
export function waitsForChildren(item) {
  return stateOf(item) === "delayed" && childrenOf(item).live > Number(item.saved?.wait ?? Number.POSITIVE_INFINITY);
}

/** The wait for a signal, or the sleep, that a job is in. @param {Item} item */
export function signalWait(item) {
  const wait = item.saved?.waitFor;
  return stateOf(item) === "delayed" && wait?.state === "STATE_WAITING" ? wait : undefined;
}

/** What the server says of a job that waits for another one, such as "waits for job 7, which has its key". @param {Item} item */
export function blockage(item) {
  const isBlocked = stateOf(item) === "delayed" && /^waits for (job \d|its |the |a failure handler)/.test(item.lastError ?? "");
  return isBlocked ? item.lastError : undefined;
}

/** Whether a delayed job cannot be run now. One that sleeps can. @param {Item} item */
export function isHeld(item) {
  return waitsForChildren(item) || Boolean(signalWait(item)?.name ?? blockage(item));
}

/** @param {Queues.SignalWait} wait */
export function signalText({ name, otherNames = [] }) {
  const others = otherNames.map((other, place) => [place + 1 < otherNames.length ? ", " : " or ", line(other, 40)]);
  return name ? ["waits for the signal ", line(name, 40), others] : "sleeps";
}

/** Such as "1 child" or "2 dead children". @param {number} amount */
export function children(amount, kind = "") {
  return `${count(amount)} ${kind && `${kind} `}${amount === 1 ? "child" : "children"}`;
}

/** Such as "1 is" or "2 are". @param {number} amount */
export function are(amount) {
  return `${count(amount)} ${amount === 1 ? "is" : "are"}`;
}

/** Such as "waits for 3 of 5,000 children; 2 are dead". @param {Item} item */
export function waitText(item) {
  const { live, dead, all } = childrenOf(item);
  return `waits for ${count(live)} of ${children(all)}${dead > 0 ? `; ${are(dead)} dead` : ""}`;
}

/**
 * @param {number} done
 * @param {number} failed
 * @param {number} total 0 if it is unknown
 * @param {string} text
 */
function bar(done, failed, total, text) {
  // One failure among thousands must stay visible.
  const red = failed > 0 ? Math.max((100 * failed) / total, 2) : 0;
  const blue = Math.min((100 * done) / total, 100 - red);
  const lines = [h("line.accent", { x2: `${blue}%` }), h("line.critical", { x1: `${blue}%`, x2: `${blue + red}%` })];
  return h("div.progress", {}, h("span", {}, text), total > 0 && h("svg.gauge", { "aria-hidden": "true" }, lines));
}

/** The progress that a job has reported, if any. @param {Item} item */
export function reportedProgress({ saved }) {
  const [done, total] = [Number(saved?.progress?.done ?? 0), Number(saved?.progress?.total ?? 0)];
  return saved?.progress && bar(done, 0, total, total > 0 ? `${count(done)} of ${count(total)}` : `${count(done)} so far`);
}

/** One bar for a row. A waiting parent reports nothing, so its children say more than its last report. @param {Item} item */
export function progress(item) {
  const { live, done, skipped, stored, all } = childrenOf(item);
  if (stored === 0 && item.saved?.progress) return reportedProgress(item);
  // A parent that wakes before all have ended starts more. A bar of those so far would always be nearly full.
  if (all > 0 && Number(item.saved?.wait) > 0) return reportedProgress(item) ?? bar(done, 0, 0, `${count(done)} done so far`);
  return all > 0 && bar(done + skipped, all - live - done - skipped, all, `${count(done)} of ${count(all)} done`);
}
