// Draws the replica's findings about queues, which src/server/monitor/diagnosis/queues computes. It adds links and figures.

import { prose } from "./cluster-findings.js";
import { h } from "./dom.js";
import { counted, rate } from "./format.js";
import { itemLink } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */

/** Such as "310 items a second". @param {number} perSecond */
export function pace(perSecond) {
  const [amount, unit] = perSecond >= 1 ? [rate(perSecond), "second"] : [rate(60 * perSecond), "minute"];
  return `${amount} job${amount === "1" ? "" : "s"} a ${unit}`;
}

/** One sentence about what comes in and goes out. @param {Counts} counts */
export function flow({ in_per_second: pushed, out_per_second: done }) {
  if (!pushed && !done) return "Nothing came in or went out in the last minute.";
  return `Lately, ${pushed ? pace(pushed) : "nothing"} came in and ${done ? pace(done) : "nothing"} went out.`;
}

/** The chart that bears a finding out. @param {QueueFinding} finding @returns {"rates" | "ready"} */
export function chartOf({ kind }) {
  return /^(failing|dead|stall_.*|schedule_.*)$/.test(kind) ? "rates" : "ready";
}

/**
 * @param {QueueRow} queue
 * @param {State} state
 */
function itemsLink(queue, state) {
  return h("a", { href: link("queues", queue.name, { state }) }, `${state} jobs`);
}

/**
 * Where the errors of a queue's failed attempts are.
 * @param {QueueRow} queue
 * @param {Settings} [settings]
 */
function errorsLink(queue, settings) {
  if (queue.dead > 0) return itemsLink(queue, "dead");
  if (queue.dead_letters > 0) {
    const place = settings?.policy?.deadQueue;
    return h("a", { href: place ? link("queues", place, { source: queue.name }) : link("queues", queue.name) }, "dead letters");
  }
  return queue.delayed > 0 ? itemsLink(queue, "delayed") : h("a", { href: link("tasks", "", { queue: queue.name }) }, "tasks");
}

/**
 * The view that shows more of a finding.
 * @param {QueueFinding} finding
 * @param {QueueRow} queue
 * @param {Settings} [settings]
 */
function evidence({ kind, item_id }, queue, settings) {
  if (item_id > 0) return ["job ", itemLink(queue.name, String(item_id))];
  if (kind === "failing" || kind === "dead") return ["the ", errorsLink(queue, settings)];
  if (kind === "groups") return ["the ", itemsLink(queue, "leased"), " and the ", itemsLink(queue, "delayed")];
  return kind === "workers_busy" && h("a", { href: link("workers", "", { queue: queue.name }) }, "what the workers hold");
}

/**
 * @param {QueueFinding} finding
 * @param {QueueRow} [queue] unless it was deleted
 * @param {Settings} [settings]
 * @returns {Finding}
 */
export function drawn(finding, queue, settings) {
  const more = queue?.may.read && evidence(finding, queue, settings);
  const detail = [prose(finding.advice), more && [" See ", more, "."]];
  const chart = chartOf(finding);
  return {
    level: /** @type {Finding["level"]} */ (finding.severity),
    headline: line(finding.headline, 1000),
    advice: [detail, queue && chart === "ready" && [" ", flow(queue)]],
    detail,
    chart,
    queue: finding.queue,
  };
}

/** The first finding of each queue, in their order. @param {QueueFinding[]} findings */
export function firstOfEach(findings) {
  /** @type {Map<string, QueueFinding>} */
  const first = new Map();
  for (const finding of findings) if (!first.has(finding.queue)) first.set(finding.queue, finding);
  return first;
}

/** The delayed jobs that wait for a signal or their children, or sleep. @param {QueueRow} queue */
export function suspended(queue) {
  return queue.waiting_parents + queue.waiting_for_signals;
}

/** What to say of a queue without findings. @param {QueueRow} queue @returns {Finding} */
export function queueIsWell(queue) {
  const busy = queue.ready + queue.leased > 0 || queue.in_per_second + queue.out_per_second > 0;
  const { waiting_parents: parents, waiting_for_signals: asleep } = queue;
  const timed = queue.delayed - suspended(queue);
  const held = [
    parents > 0 && counted(parents, "waiting flow"),
    asleep > 0 && `${counted(asleep, "job")} asleep or waiting for a signal`,
    timed > 0 && counted(timed, "delayed job"),
  ];
  const idle = queue.delayed > 0 ? ` has ${held.filter(Boolean).join(" and ")}` : " is empty";
  const workers = queue.workers > 0 && ` It has ${counted(queue.workers, "worker")}.`;
  return { level: "ok", headline: [line(queue.name), busy ? " keeps up" : idle], advice: [flow(queue), workers], chart: "rates" };
}
