// The queues of the overview. The replica chooses which ones; the order within them is the user's.

import { sparkline } from "./chart.js";
import { h } from "./dom.js";
import { allDead, count, counted, rate, span } from "./format.js";
import { button, empty, figure, gravestFirst, none, note, section, table } from "./parts.js";
import { queueFindings } from "./queue-findings.js";
import { link } from "./route.js";
import { send } from "./send.js";
import { line, longName } from "./text.js";

/** @typedef {import("./parts.js").Column<QueueRow>} Column */
/** @typedef {State | "oldest_ms" | "in_per_second" | "out_per_second" | "workers"} Measure */

const MOST = 500;
const NAMES = new Intl.Collator("en", { numeric: true });

/** @type {Map<string, Measure>} */
const MEASURES = new Map([
  ["ready", "ready"],
  ["leased", "leased"],
  ["delayed", "delayed"],
  ["dead", "dead"],
  ["oldest", "oldest_ms"],
  ["in", "in_per_second"],
  ["out", "out_per_second"],
  ["workers", "workers"],
]);

/** Whether our libraries keep this queue for themselves, such as for results. @param {string} name */
export function isInternal(name) {
  return name.startsWith("ftqueue.");
}

/** An internal queue is only shown unasked if it refuses pushes. @param {QueueRow} queue */
export function isFolded({ name, at_limit }) {
  return isInternal(name) && !at_limit;
}

/**
 * @param {Status} status
 * @param {import("./route.js").Route} route
 * @param {import("./queue-findings.js").QueueFinding[]} losses
 * @param {Settings[]} overridden
 */
export function queueSection(status, route, losses, overridden) {
  const query = Object.fromEntries(route.query);
  const { totals } = status;
  const queues = status.queues.filter((queue) => query.prefix?.startsWith("ftqueue") || !isFolded(queue));
  /** @param {Event} event */
  const find = (event) =>
    location.replace(link("", "", { ...query, prefix: /** @type {HTMLInputElement} */ (event.target).value }));
  const label = "Name begins with";
  const controls = h(
    "form.buttons",
    { role: "search", onsubmit: (event) => event.preventDefault() },
    (totals.queues > 0 || query.prefix) &&
      h("input", {
        type: "search",
        placeholder: label,
        "aria-label": label,
        value: query.prefix,
        maxlength: 100,
        autocapitalize: "none",
        oninput: find,
      }),
    status.caller.push && button("Send a job", () => send("")),
  );
  const items = totals.ready + totals.leased + totals.delayed + totals.dead;
  const about =
    totals.queues > 0 && note(totals.partial && "at least ", `${count(totals.queues)} in all, with ${counted(items, "job")}`);
  const nothing = query.prefix
    ? ["No queue's name begins with ", line(query.prefix), "."]
    : "A queue appears here with its first job.";
  return section(
    "queues",
    ["Queues ", about],
    controls,
    queues.length > 0
      ? queueTable({ ...status, queues }, query, losses, overridden)
      : status.queues.length === 0 && empty(nothing),
    queues.length < status.queues.length &&
      h("p.pages", { key: "internal" }, h("a", { href: link("", "", { ...query, prefix: "ftqueue." }) }, "Show internal queues")),
    status.more_queues &&
      h(
        "p.pages",
        {},
        `These are the ${count(queues.length)} queues that most need a look. Find others by their name.`,
        status.queues.length < MOST && h("a", { href: link("", "", { ...query, limit: String(MOST) }) }, `Show up to ${MOST}`),
      ),
  );
}

/**
 * @param {Status} status
 * @param {Record<string, string>} query
 * @param {import("./queue-findings.js").QueueFinding[]} losses
 * @param {Settings[]} overridden
 */
function queueTable(status, query, losses, overridden) {
  /** @param {QueueRow} queue */
  const tagged = (queue) =>
    gravestFirst([...queueFindings(queue), ...losses.filter((loss) => loss.queue === queue.name)]).find(({ tag }) => tag);
  const findings = new Map(status.queues.map((queue) => [queue, status.serving ? tagged(queue) : undefined]));
  /** @param {QueueRow} queue */
  const tone = (queue) => {
    const level = findings.get(queue)?.level;
    return (level === "warning" || level === "critical") && level;
  };
  /** @param {QueueRow} queue */
  const piles = (queue) => findings.get(queue)?.chart === "ready" && tone(queue);

  // By default rows move only when trouble begins or ends, so that they stay under the pointer.
  const measure = MEASURES.get(query.sort ?? "");
  /** As the replica ranks them: trouble that goes on comes before dead items, which can be old. @param {QueueRow} queue */
  const trouble = (queue) => {
    const goesOn = (queue.hindrance && queue.ready > 0) || queue.blocked_group || queue.failed_per_second > 0;
    return [allDead(queue) > 0, goesOn, tone(queue), tone(queue) === "critical"].findLastIndex(Boolean);
  };
  /** @param {QueueRow} queue */
  const amount = (queue) => (measure === "dead" ? allDead(queue) : measure && queue[measure]) ?? 0;
  /** @param {QueueRow} queue */
  const weight = (queue) => (measure ? amount(queue) : query.sort === "name" ? 0 : trouble(queue));
  const rows = status.queues.toSorted((one, other) => weight(other) - weight(one) || NAMES.compare(one.name, other.name));

  /** @type {(sort: string, title: string, style: string, cell: Column["cell"], tone?: Column["tone"]) => Column} */
  const column = (sort, title, style, cell, tone) => ({
    title: h("a", { href: link("", "", { ...query, sort: query.sort === sort ? "" : sort }) }, title),
    sorted: query.sort === sort && (sort === "name" ? "ascending" : "descending"),
    style,
    cell,
    tone,
  });
  /** @param {QueueRow} queue */
  const name = (queue) => {
    const tag = findings.get(queue)?.tag;
    return [
      h("a.name", { href: link("queues", queue.name) }, longName(queue.name)),
      tag && [" ", h("span.tag", { class: tone(queue) || "soft" }, tag)],
      overridden.some(({ name }) => name === queue.name) && [" ", h("span.tag.accent", {}, "override")],
    ];
  };
  /** @param {number} value */
  const perSecond = (value) => h("span", { class: value === 0 && "soft" }, rate(value));
  return table(rows, (queue) => queue.name, [
    column("name", "name", "wraps", name),
    column("ready", "ready", "number", (queue) => figure(queue.ready), piles),
    column("leased", "leased", "number", (queue) => figure(queue.leased)),
    column("delayed", "delayed", "number medium", (queue) => figure(queue.delayed)),
    column(
      "dead",
      "dead",
      "number",
      (queue) => figure(allDead(queue)),
      (queue) => allDead(queue) > 0 && "critical",
    ),
    column(
      "oldest",
      "oldest",
      "number",
      (queue) => (queue.oldest_ms === undefined ? none() : span(queue.oldest_ms / 1000)),
      piles,
    ),
    column("in", "in/s", "number medium", (queue) => perSecond(queue.in_per_second)),
    column("out", "out/s", "number medium", (queue) => perSecond(queue.out_per_second)),
    column("workers", "workers", "number wide", (queue) => figure(queue.workers)),
    { title: "ready, up to 30 min", style: "number wide", cell: (queue) => sparkline(queue.trend, piles(queue) || "soft") },
  ]);
}
