// The queues of the overview. The replica chooses which ones; the order within them is the user's.

import { sparkline } from "./chart.js";
import { h } from "./dom.js";
import { allDead, count, counted, rate, span } from "./format.js";
import { button, empty, figure, none, note, section, table } from "./parts.js";
import { chartOf, firstOfEach, suspended } from "./queue-findings.js";
import { link } from "./route.js";
import { send } from "./send.js";
import { line, longName } from "./text.js";

/** @typedef {import("./parts.js").Column<QueueRow>} Column */

const MOST = 500;
const NAMES = new Intl.Collator("en", { numeric: true });
const SEVERITIES = ["note", "warning", "critical"];

/** The delayed jobs that wait for a time. @param {QueueRow} queue */
const timed = (queue) => queue.delayed - suspended(queue);

/** @type {Map<string, (queue: QueueRow) => number>} */
const MEASURES = new Map([
  ["ready", (queue) => queue.ready],
  ["leased", (queue) => queue.leased],
  ["delayed", timed],
  ["suspended", suspended],
  ["dead", allDead],
  ["oldest", (queue) => queue.oldest_ms ?? 0],
  ["in", (queue) => queue.in_per_second],
  ["out", (queue) => queue.out_per_second],
  ["workers", (queue) => queue.workers],
]);

/** Whether our libraries keep this queue for themselves, such as for results. @param {string} name */
export function isInternal(name) {
  return name.startsWith("ftqueue.");
}

/** An internal queue is only shown unasked if it refuses pushes. @param {QueueRow} queue */
function isFolded({ name, at_limit }) {
  return isInternal(name) && !at_limit;
}

/**
 * @param {Status} status
 * @param {import("./route.js").Route} route
 * @param {Settings[]} overridden
 */
export function queueSection(status, route, overridden) {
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
    queues.length > 0 ? queueTable({ ...status, queues }, query, overridden) : status.queues.length === 0 && empty(nothing),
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
 * @param {Settings[]} overridden
 */
function queueTable(status, query, overridden) {
  const findings = status.serving ? status.queue_findings : [];
  const [gravest, notes] = [firstOfEach(findings), firstOfEach(findings.filter(({ note }) => note))];
  /** @param {QueueRow} queue */
  const tone = (queue) => {
    const severity = notes.get(queue.name)?.severity;
    return (severity === "warning" || severity === "critical") && severity;
  };
  /** @param {QueueRow} queue */
  const piles = (queue) => {
    const finding = notes.get(queue.name);
    return !!finding && chartOf(finding) === "ready" && tone(queue);
  };

  // By default rows move only when trouble begins or ends, so that they stay under the pointer.
  /** @param {QueueRow} queue */
  const trouble = (queue) => SEVERITIES.indexOf(gravest.get(queue.name)?.severity ?? "");
  const weight = MEASURES.get(query.sort ?? "") ?? (query.sort === "name" ? () => 0 : trouble);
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
    const tag = notes.get(queue.name)?.note;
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
    column("delayed", "delayed", "number medium", (queue) => figure(timed(queue))),
    rows.some(suspended) && column("suspended", "suspended", "number medium", (queue) => figure(suspended(queue))),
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
