// What a job's page says of its flow: what the job waits for, its children, and its parent.

import { stateOf } from "./api.js";
import { h } from "./dom.js";
import { loadAncestors } from "./flow-search.js";
import { FlowTree } from "./flow-tree.js";
import { count } from "./format.js";
import { facts, figure, itemLink, note, queueLink, section } from "./parts.js";
import { are, children, childrenOf, waitsForChildren, waitText } from "./progress.js";
import { line } from "./text.js";

/** @typedef {Awaited<ReturnType<typeof loadFlow>>} Flow */

/** Why the ready jobs of a queue wait, by its hindrance. */
const HINDRANCES = new Map([
  ["paused", "is paused"],
  ["no_worker", "has no worker"],
  ["dead_letters", "has no worker"],
  ["workers_busy", "has no free worker"],
  ["next_queue_full", "waits for space in the next queue"],
  ["max_leased", "is at its limit of leases"],
  ["rate", "is at its rate limit"],
  ["rate_per_group", "has groups at their rate limit"],
  ["groups", "has only blocked groups"],
]);
/** These do not end by themselves. */
const STALLS = ["paused", "no_worker", "dead_letters"];

/**
 * The tree goes on loading afterwards, so that a long search does not hold up the job's page.
 * @param {string} queue
 * @param {Item | undefined} item
 * @param {() => void} redraw
 */
export async function loadFlow(queue, item, redraw) {
  const tree = new FlowTree(redraw);
  if (item) void tree.load(queue, item);
  return { tree, ancestors: await loadAncestors(item) };
}

/**
 * The top of a parent's page, if its children are what matters.
 * @param {Item} item
 * @param {Flow} flow
 * @returns {import("./parts.js").Finding | undefined}
 */
export function flowFinding(item, { tree }) {
  const { live, dead, removed, all } = childrenOf(item);
  if (waitsForChildren(item)) {
    const hindered = tree.readyIn().filter(({ hindrance }) => HINDRANCES.has(hindrance));
    const wait = Number(item.saved?.wait);
    return {
      level: dead + removed > 0 || hindered.some(({ hindrance }) => STALLS.includes(hindrance)) ? "warning" : "note",
      headline: `Job ${item.id} ${waitText(item)}`,
      advice: [
        hindered.map(({ name, hindrance }) => ["Its flow waits in ", queueLink(name), `, which ${HINDRANCES.get(hindrance)}. `]),
        wait > 0 ? `The job runs again when at most ${are(wait)} left.` : "The job runs again when all its children have ended.",
        dead > 0 && " It does not wait for dead ones, unless you retry them.",
        lostText(item),
      ],
    };
  }
  if (stateOf(item) !== "dead" || item.outdated || live + dead + removed === 0) return undefined;
  const cancelled = item.lastError?.split("; last error: ")[0] === "cancelled";
  const also = dead > 0 && `; ${count(dead)} of ${children(all)} ${dead === 1 ? "is" : "are"} dead`;
  return {
    level: cancelled ? "note" : "warning",
    headline: [`Job ${item.id} ${cancelled ? "was cancelled" : "is dead"}`, also],
    advice: [
      live > 0 && `It still has ${children(live, "live")}. `,
      lostText(item) || [cancelled ? "You can" : "Correct the cause and", " retry the flow."],
    ],
  };
}

/** What no retry brings back. @param {Item} item */
export function lostText(item) {
  const { removed } = childrenOf(item);
  return removed > 0 && ` ${children(removed, "removed")} cannot be retried. If the job needs all its children, send it again.`;
}

/**
 * The way up from a child.
 * @param {Item} item
 * @param {Flow} flow
 */
export function ancestry(item, { ancestors }) {
  if (!item.child) return undefined;
  const steps = ancestors.map(({ queue, id, item: job }) => [
    ["job ", itemLink(queue, id), " of ", queueLink(queue)],
    job?.task && [" (", line(job.task, 100), ")"],
    job ? job.child && ", a child of " : ", which is gone",
  ]);
  const top = ancestors.length > 0 ? ancestors.at(-1)?.item : item;
  const dead = ancestors.findLast(({ item: job }) => job && stateOf(job) === "dead");
  return h(
    "p",
    { key: "parent", id: "parent" },
    "It is a child of ",
    steps,
    top?.child && (top.parent ? "another job" : "a job in a queue that is deleted, or that you cannot read"),
    ".",
    dead && [" Job ", itemLink(dead.queue, dead.id), " of ", line(dead.queue), " is dead: a retry begins there."],
  );
}

/**
 * @param {string} queue
 * @param {Item} item
 * @param {Flow} flow
 */
export function flowSection(queue, item, { tree }) {
  const { live, done, dead, removed, skipped, all } = childrenOf(item);
  const counts = Object.entries({ children: all, done, live, dead, removed, skipped });
  return (
    all > 0 &&
    section(
      "flow",
      ["Flow ", note("finished jobs are only counted")],
      undefined,
      facts(
        counts.map(([name, amount]) => [name, figure(amount)]),
        "figures",
      ),
      live + dead > 0 && h("ul.tree", {}, tree.draw(queue, item)),
    )
  );
}
