// The one filter on a queue's items. It lives in the page's address, so it can be shared as a link.

import { STATES, stateName } from "./api.js";
import { h } from "./dom.js";
import { moment } from "./format.js";
import { entered } from "./parts.js";
import { link } from "./route.js";
import { line, longName } from "./text.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {keyof typeof FIELDS} Field */

/**
 * What an item must match. An empty text matches all.
 * @typedef {object} Filter
 * @property {State} [state]
 * @property {string} [task]
 * @property {string} [body] a part of it
 * @property {string} [group]
 * @property {string} [key]
 * @property {string} [error] a part of the last error
 * @property {string} [pattern] of an error group. Here the empty text matches only items without an error
 * @property {string} [source] only dead letters from this queue. Here the empty text matches those from any
 * @property {"failed" | "cancelled" | "expired"} [cause] of its death
 * @property {Queues.JobId} [parent] only the children of this job
 * @property {boolean} [flows] only jobs that have started children
 * @property {[string, string]} [header]
 * @property {number} [since] ms since 1970
 * @property {number} [before] the same
 */

/** The label and the example of each field. */
const FIELDS = {
  task: ["Task", ""],
  group: ["Group", ""],
  key: ["Key", ""],
  error: ["Error contains", ""],
  body: ["Body contains", ""],
  header: ["Header", "name=value"],
  since: ["Since", "2h, or a date"],
  before: ["Before", "2027-03-01"],
};
export const ALL_FIELDS = /** @type {Field[]} */ (Object.keys(FIELDS));

/** @type {Record<string, number>} */
const UNIT_MS = { s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * @param {string} text how long ago, or a date in the browser's zone
 * @param {number} now
 */
function parseTime(text, now) {
  const [, amount, unit = ""] = /^(\d+) ?(s|m|min|h|d)(?: ago)?$/.exec(text) ?? [];
  if (amount) return Math.max(now - Number(amount) * (UNIT_MS[unit] ?? 0), 1);
  const [, day, clock = "00:00"] = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d(?::\d\d)?))?$/.exec(text) ?? [];
  const time = day ? Date.parse(`${day}T${clock}`) : Number.NaN;
  // The browser would take 30 February for a day in March.
  if (time > 0 && new Date(time).getDate() === Number(day?.slice(-2))) return time;
  throw new Error(`write a time as 90m, 2h, 1d or 2027-03-01 08:00, not as ${text}`);
}

/** @param {string} text @returns {[string, string]} */
function parseHeader(text) {
  const sign = text.indexOf("=");
  if (sign < 1) throw new Error(`write a header as name=value, not as ${text}`);
  return [text.slice(0, sign), text.slice(sign + 1)];
}

/** @param {string} text @returns {Queues.JobId} */
function parseJob(text) {
  const [, queue, id] = /^(.+)\/([1-9]\d*)$/s.exec(text) ?? [];
  if (!queue || !id) throw new Error(`write a parent as queue/id, not as ${text}`);
  return { queue, id };
}

/** @param {Route} route */
export function stateIn({ query }) {
  return STATES.find((state) => state === query.get("state"));
}

/** Whether a route has a filter on more than the state. @param {Route} route */
export function isFiltered({ query }) {
  return [...ALL_FIELDS, "pattern", "source", "parent", "flows"].some((name) => query.get(name));
}

/**
 * The filter of a route. It throws if a part cannot be read: without that part, an action would reach more items.
 * @param {Route} route
 * @param {number} now
 * @returns {Filter}
 */
export function filterOf(route, now) {
  /** @param {string} name */
  const text = (name) => route.query.get(name) || undefined;
  const [since, before] = [text("since"), text("before")].map((time) => (time ? parseTime(time.trim(), now) : undefined));
  if (since && before && since >= before) throw new Error("Since must be earlier than Before, as in since 2h and before 1h");
  const [header, parent] = [text("header"), text("parent")];
  const names = {
    task: text("task"),
    body: text("body"),
    group: text("group"),
    key: text("key"),
    error: text("error"),
    pattern: text("pattern"),
    source: text("source"),
    parent: parent ? parseJob(parent) : undefined,
    flows: text("flows") ? true : undefined,
  };
  return { state: stateIn(route), ...names, header: header ? parseHeader(header) : undefined, since, before };
}

/**
 * A filter as FindItems takes it.
 * @param {Filter} filter
 * @param {State[]} states that count if the filter names none
 */
export function itemFilter(filter, states = []) {
  const { state, task, body, group, key, error, pattern, source, cause, header, since, before } = filter;
  const [sinceTime, beforeTime] = [since, before].map((time) => time && new Date(time).toISOString());
  const headers = header && Object.fromEntries([header]);
  return {
    states: (state ? [state] : states).map(stateName),
    task,
    body,
    group,
    key,
    error,
    errorPattern: pattern,
    sourceQueue: source,
    cause: cause && `CAUSE_${cause.toUpperCase()}`,
    parent: filter.parent,
    hasChildren: filter.flows,
    headers,
    sinceTime,
    beforeTime,
  };
}

/**
 * A task's name. It leads to the task's jobs in a queue.
 * @param {string} queue
 * @param {string | undefined} task
 */
export function taskLink(queue, task) {
  return task && h("a", { href: link("queues", queue, { task }) }, longName(task));
}

/** An error group's pattern. @param {string} pattern */
export function patternText(pattern) {
  return h("span.mono", {}, pattern ? line(pattern, 300) : h("span.soft", {}, "none given"));
}

/**
 * The parts of a filter other than its state, with their names.
 * @param {Filter} filter
 * @returns {[string, import("./dom.js").Content][]}
 */
export function filterFacts({ task, body, group, key, error, pattern, source, parent, flows, header, since, before }) {
  /** @param {number | undefined} time */
  const when = (time) => time !== undefined && moment(time, Date.now());
  return [
    ["Task", task && line(task)],
    ["Group", group && line(group)],
    ["Key", key && line(key)],
    ["Error contains", error && line(error)],
    ["Body contains", body && line(body)],
    ["Error", pattern !== undefined && patternText(pattern)],
    ["Died in", source && line(source)],
    ["Parent", parent && [`job ${parent.id} of `, line(parent.queue)]],
    ["Kind", flows && "jobs that have started children"],
    ["Header", header && line(header.join("="))],
    ["Pushed since", when(since)],
    ["Pushed before", when(before)],
  ];
}

/**
 * A link to the first page of the same view, with some values changed.
 * @param {Route} route
 * @param {Record<string, string | undefined>} changes
 */
export function changed(route, changes) {
  return link("queues", route.name, { ...Object.fromEntries(route.query), page: undefined, ...changes });
}

/**
 * @param {Route} route
 * @param {Field[]} names
 */
export function filterForm(route, names) {
  /** @param {Event} event */
  function apply(event) {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    location.hash = changed(route, Object.fromEntries(names.map((name) => [name, entered(form, name)])));
  }
  const fields = names.map((name) => {
    const [label, placeholder] = FIELDS[name];
    const value = route.query.get(name) ?? "";
    return h("label", {}, label, h("input", { name, value, placeholder, autocapitalize: "none", autocomplete: "off" }));
  });
  return h("form.filter", { key: "filter", "aria-label": "Filter", onsubmit: apply }, fields, h("button", {}, "Filter"));
}
