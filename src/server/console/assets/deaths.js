// A queue's dead jobs by error, wherever they lie.

import { CHANGES, changeAll } from "./bulk.js";
import { h } from "./dom.js";
import { patternText } from "./filter.js";
import { count } from "./format.js";
import { button, itemLink, note, queueLink, section, table } from "./parts.js";
import { link } from "./route.js";

/** @param {QueueFacts} known */
export function deathSections(known) {
  return [known.errors.length > 0 && deadItems(known), known.dead_letters?.filter((place) => place.count > 0).map(deadLetters)];
}

/** @param {QueueFacts} known */
function deadItems({ queue, errors, dead_examined: examined }) {
  const grouped = errors.reduce((sum, group) => sum + group.count, 0);
  const about = grouped < queue.dead && note(`the most common errors of the first ${count(examined)}`);
  const buttons = [
    button("Retry failed…", () => changeAll(CHANGES.retry, queue.name, { failed: true })),
    button("Retry all…", () => changeAll(CHANGES.retry, queue.name, {})),
  ];
  return section(
    "errors",
    ["Dead jobs by error ", about],
    queue.may.manage && h("div.buttons", {}, buttons),
    errorTable(queue.name, errors, { state: "dead" }, queue.may.manage && CHANGES.retry),
  );
}

/**
 * @param {Monitor.DeadLetters} place
 * @param {number} index
 */
function deadLetters({ queue, source_queue: source, errors, may_retry: mayRetry }, index) {
  return section(
    `letters-${index}`,
    ["Dead letters", source && [" in ", queueLink(queue)], " by error"],
    mayRetry && button("Retry all…", () => changeAll(CHANGES.sendBack, queue, { source })),
    errorTable(queue, errors, { state: "ready", source }, mayRetry && CHANGES.sendBack),
  );
}

/**
 * @param {string} queue that has the items
 * @param {ErrorGroup[]} errors
 * @param {{ state: State, source?: string }} filter that finds them there
 * @param {import("./bulk.js").Change | false} retry false without the rights
 */
function errorTable(queue, errors, filter, retry) {
  /** @param {ErrorGroup} group */
  const buttons = ({ pattern }) =>
    retry &&
    h(
      "div.buttons",
      {},
      button("Retry…", () => changeAll(retry, queue, { ...filter, pattern })),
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
    { title: "first", style: "number medium", cell: (group) => group.ids.slice(0, 1).map((id) => itemLink(queue, String(id))) },
    retry && { title: "actions", style: "number", cell: buttons },
  ]);
}
