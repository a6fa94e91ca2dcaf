// Parts that several views use.

import { h } from "./dom.js";
import { clock, count, moment } from "./format.js";
import { link } from "./route.js";
import { line, longName, shellWord } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./dom.js").Description} Description */

/**
 * What is the matter, and what to do.
 * @typedef {object} Finding
 * @property {"critical" | "warning" | "note" | "ok"} level
 * @property {Content} headline
 * @property {Content} advice
 * @property {Content} [detail] what must not be lost if another finding has the top
 * @property {"ready" | "rates" | "latency"} [chart] the chart that bears it out
 * @property {string} [queue] the queue that it is about
 * @property {number} [harm] ranks it among those of its level. Those without it keep their order
 */

/**
 * @template {Finding} Kind
 * @param {Kind[]} findings
 */
export function gravestFirst(findings) {
  const levels = ["critical", "warning", "note", "ok"];
  const harm = (/** @type {Finding} */ finding) => finding.harm ?? Number.MAX_SAFE_INTEGER;
  return findings.toSorted((one, other) => levels.indexOf(one.level) - levels.indexOf(other.level) || harm(other) - harm(one));
}

/**
 * The top of a view.
 * @param {Finding} finding
 * @param {Content[]} more
 */
export function verdict({ level, headline, advice }, ...more) {
  // With another level, the text is replaced even if it is selected.
  const text = [h("h1", { key: level }, headline), h("p", { key: level }, advice)];
  return h("section.verdict", { key: "verdict", "data-level": level }, text, more);
}

/** Further findings, by their headlines. @param {Content[]} lines */
export function also(lines) {
  return (
    lines.length > 0 &&
    h(
      "ul.also",
      {},
      lines.map((one) => h("li", {}, "Also: ", one)),
    )
  );
}

/**
 * @param {string} id
 * @param {Content} title
 * @param {Content} controls beside the title
 * @param {Content[]} content
 */
export function section(id, title, controls, ...content) {
  return h("section", { key: id, id }, h("div.bar", {}, h("h2", {}, title), controls), content);
}

/** @param {Content[]} content */
export function note(...content) {
  return h("span.note", {}, content);
}

/** What stands in the place of an empty table. @param {Content[]} content */
export function empty(...content) {
  return h("p.empty", {}, content);
}

/**
 * @template Row
 * @typedef {object} Column
 * @property {Content} title
 * @property {(row: Row) => Content} cell
 * @property {string} [style] classes of the column. Those of `names` wrap only if they are long. Phones leave out `medium`, and tablets also `wide`
 * @property {(row: Row) => string | false} [tone] the class of one cell
 * @property {"ascending" | "descending" | false} [sorted]
 */

/**
 * @template Row
 * @param {Row[]} rows
 * @param {(row: Row) => string | number} key
 * @param {(Column<Row> | false)[]} columns
 */
export function table(rows, key, columns) {
  const shown = columns.filter((column) => column !== false);
  const titles = shown.map(({ title, style, sorted }) => h("th", { scope: "col", class: style, "aria-sort": sorted }, title));
  /** @param {Row} row */
  const cells = (row) =>
    shown.map(({ cell, style, tone }) => {
      const content = style?.includes("names") ? h("div", {}, cell(row)) : cell(row);
      return h("td", { class: [style, tone?.(row)].filter(Boolean).join(" ") }, content);
    });
  const body = rows.map((row) => h("tr", { key: key(row) }, cells(row)));
  return h("div.scrolls", {}, h("table", {}, h("thead", {}, h("tr", {}, titles)), h("tbody", {}, body)));
}

/**
 * Names and their values. A pair without a value is left out.
 * @param {[Content, Content][]} pairs
 * @param {string} style
 */
export function facts(pairs, style = "") {
  return h(
    "dl",
    { class: style },
    pairs.map(([name, value]) => value && h("div", {}, h("dt", {}, name), h("dd", {}, value))),
  );
}

/** A count, in a soft colour if it is zero. @param {number} amount */
export function figure(amount) {
  return h("span", { class: amount === 0 && "soft" }, count(amount));
}

/** What stands for a value that there is not. */
export function none() {
  return h("span.soft", {}, "–");
}

/** A command to copy. @param {string[]} words after `ftqueue` */
export function command(...words) {
  const quoted = words.map((word) => (/^--[a-z-]*$/.test(word) ? word : shellWord(word)));
  return h("code", {}, line(["ftqueue", ...quoted].join(" "), 500));
}

/** @param {string} name */
export function queueLink(name) {
  return h("a", { href: link("queues", name) }, longName(name));
}

/**
 * @param {string} queue
 * @param {string} id
 */
export function itemLink(queue, id) {
  return h("a.name", { href: link("queues", queue, { id }) }, id);
}

/**
 * @param {Content} label
 * @param {() => void} act
 */
export function button(label, act) {
  return h("button", { type: "button", key: typeof label === "string" && label, onclick: act }, label);
}

/** For what is not polled. @param {number} [time] when it was loaded */
export function reload(time) {
  return [button("Reload", () => dispatchEvent(new Event("acted"))), time !== undefined && note(`as of ${clock(time)}`)];
}

/**
 * @param {FormData} form
 * @param {string} name of a field
 */
export function entered(form, name) {
  return String(form.get(name) ?? "");
}

/**
 * What happened lately.
 * @param {Happening[]} events newest first
 * @param {number} now
 * @param {boolean} named whether to name the queue of an event
 */
export function eventList(events, now, named) {
  const rows = events.map(({ time_ms, kind, queue, text }) =>
    h(
      "li",
      { key: `${time_ms} ${queue} ${kind} ${text}` },
      h("time", {}, moment(time_ms, now)),
      h("span", {}, named && queue && [queueLink(queue), ": "], line(text, 400)),
    ),
  );
  return rows.length > 0 ? h("ol.events", {}, rows) : empty("Nothing of note since this replica started.");
}
