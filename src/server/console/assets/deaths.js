// A queue's dead jobs by error, wherever they lie.

import { CHANGES, changeAll } from "./bulk.js";
import { h } from "./dom.js";
import { patternText } from "./filter.js";
import { count } from "./format.js";
import { button, itemLink, note, queueLink, section, table } from "./parts.js";
import { retryAll } from "./retry.js";
import { link } from "./route.js";

/** The places that have dead letters of a queue, or in it. @param {QueueFacts} known */
export function letterPlaces({ dead_letters = [] }) {
  return dead_letters.filter((place) => place.count > 0);
}

/** @param {QueueFacts} known */
export function deathSections(known) {
  const { name, may } = known.queue;
  const retry = button("Retry failed…", () => retryAll(name, "all", {}));
  /** A caller who cannot manage this queue can still send back its dead letters. @param {Monitor.DeadLetters} place */
  const sendBack = ({ queue, source_queue: source }) => button("Retry failed…", () => retryAll(queue, "letters", { source }));
  const letters = letterPlaces(known).map((place, index) => deadLetters(place, index, may.manage ? retry : sendBack(place)));
  return [known.errors.length > 0 && deadItems(known, retry), letters];
}

/**
 * @param {QueueFacts} known
 * @param {import("./dom.js").Content} retry
 */
function deadItems({ queue, errors, dead_examined: examined }, retry) {
  const grouped = errors.reduce((sum, group) => sum + group.count, 0);
  const about = grouped < queue.dead && note(`the most common errors of the first ${count(examined)}`);
  return section(
    "errors",
    ["Dead jobs by error ", about],
    queue.may.manage && retry,
    errorTable(queue.name, errors, { state: "dead" }, queue.may.manage),
  );
}

/**
 * @param {Monitor.DeadLetters} place
 * @param {number} index
 * @param {import("./dom.js").Content} retry
 */
function deadLetters({ queue, source_queue: source, errors, may_retry: mayRetry }, index, retry) {
  return section(
    `letters-${index}`,
    ["Dead letters", source && [" in ", queueLink(queue)], " by error"],
    mayRetry && retry,
    errorTable(queue, errors, { state: "ready", source }, mayRetry),
  );
}

/**
 * @param {string} queue that has the items
 * @param {ErrorGroup[]} errors
 * @param {{ state: State, source?: string }} filter that finds them there
 * @param {boolean} retry whether the caller has the permissions
 */
function errorTable(queue, errors, filter, retry) {
  /** @param {ErrorGroup} group */
  const buttons = ({ pattern }) =>
    retry &&
    h(
      "div.buttons",
      {},
      button("Retry…", () => retryAll(queue, filter.state === "dead" ? "dead" : "letters", { ...filter, pattern })),
      button("Remove…", () => changeAll(CHANGES.remove, queue, { ...filter, pattern })),
    );
  return table(errors, (group) => group.pattern, [
    {
      title: errors.some(({ error, pattern }) => error !== pattern) ? "last error, with # for numbers and ids" : "last error",
      style: "wraps",
      cell: (group) => patternText(group.pattern),
    },
    {
      title: "jobs",
      style: "number",
      cell: ({ pattern, count: items }) =>
        pattern ? h("a.name", { href: link("queues", queue, { ...filter, pattern }) }, count(items)) : count(items),
    },
    {
      title: "first id",
      style: "number medium",
      cell: (group) => group.ids.slice(0, 1).map((id) => itemLink(queue, String(id))),
    },
    retry && { title: "actions", style: "number", cell: buttons },
  ]);
}
