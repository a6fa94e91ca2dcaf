// What each prefix and each caller holds of what can run short. `ftqueue usage` has the same tables.

import { read } from "./api.js";
import { notServing, shortages } from "./cluster-findings.js";
import { h } from "./dom.js";
import { bytes, count } from "./format.js";
import { also, command, gravestFirst, none, note, section, table, verdict } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {Omit<Monitor.Holding, "holder" | "hidden">} Amount */

/**
 * A holder, or a total.
 * @typedef {object} Row
 * @property {string} key
 * @property {Content} name
 * @property {Map<Resource, Amount>} amounts
 * @property {boolean} [isPlain] whether its amounts are no part of a limit
 */

const ROWS = 10;
// More than there are rows, because a row has all that its holder holds.
const HOLDERS = "100";
const NEARLY_FULL = 80;
const COLUMNS = ["memory", "disk", "jobs", "queues", "schedules", "subscriptions", "connections", "calls", "waits", "streams"];

/** @returns {import("./app.js").View} */
export function openUsage() {
  return {
    limit: "1",
    async poll(status) {
      const { replica, resources } = await read("resources.json", { limit: HOLDERS });
      const known = COLUMNS.flatMap((name) => resources.filter((resource) => resource.name === name));
      const ofPrefixes = known.filter((resource) => !resource.of_callers);
      const ofCallers = known.filter((resource) => resource.of_callers);
      const [first = allWell(), ...further] = status.serving ? gravestFirst(shortages(status)) : [notServing(status)];
      return () => [
        verdict(first, also(further.map(({ headline, advice }) => [headline, ". ", advice]))),
        section("prefixes", ["Prefixes ", note("in the whole cluster")], undefined, holderTable("prefix", ofPrefixes)),
        section("callers", ["Callers ", note(`at replica ${replica}`)], undefined, holderTable("caller", ofCallers)),
        h("p.pages", {}, h("span", {}, "See more holders, and the callers of all replicas, with ", command("usage"), ".")),
      ];
    },
  };
}

/** @returns {import("./parts.js").Finding} */
function allWell() {
  const advice = ["If something runs short, the one that holds the most is refused first. An admin can limit one with "];
  return { level: "ok", headline: "Nothing runs short", advice: [advice, command("quota"), "."] };
}

/**
 * @param {string} title of the first column
 * @param {Resource[]} resources
 */
function holderTable(title, resources) {
  /** @param {string} name @param {(resource: Resource) => number} held @returns {Row} */
  const total = (name, held) => ({
    key: name,
    name: h("span.soft", {}, name),
    amounts: new Map(resources.map((resource) => [resource, { held: held(resource), quota: 0 }])),
    isPlain: name !== "all",
  });
  const refused = resources.some((resource) => resource.refused > 0) ? [total("refused", (it) => it.refused)] : [];
  const rows = [...holders(resources), total("all", (it) => it.used), total("limit", (it) => it.limit), ...refused];
  /** @param {Resource} resource @returns {import("./parts.js").Column<Row>} */
  const column = (resource) => ({
    title: resource.name,
    style: "number",
    tone: (row) => percent(row, resource) >= NEARLY_FULL && "warning",
    cell: (row) => cell(row, resource),
  });
  return table(rows, (row) => row.key, [{ title, style: "wraps", cell: (row) => row.name }, ...resources.map(column)]);
}

/** Those with the largest part of any limit, and then the others that are near their quotas. @param {Resource[]} resources */
function holders(resources) {
  /** @type {Map<string, Row>} */
  const rows = new Map();
  for (const resource of resources) {
    for (const holding of resource.holders) {
      const key = `${holding.hidden} ${holding.holder}`;
      const row = rows.get(key) ?? { key, name: nameOf(resource, holding), amounts: new Map() };
      row.amounts.set(resource, holding);
      rows.set(key, row);
    }
  }
  const part = (/** @type {Row} */ row) => Math.max(...[...row.amounts].map(([{ limit }, { held }]) => limit && held / limit));
  const isTight = (/** @type {Row} */ row) => resources.some((resource) => percent(row, resource) >= NEARLY_FULL);
  return [...rows.values()].sort((one, other) => part(other) - part(one)).filter((row, place) => place < ROWS || isTight(row));
}

/** @param {Resource} resource @param {Monitor.Holding} holding @returns {Content} */
function nameOf(resource, { holder, hidden }) {
  if (hidden || !holder) return h("span.soft", {}, hidden ? "hidden" : "no prefix");
  return resource.of_callers ? h("b", {}, line(holder)) : h("a.name", { href: link("", "", { prefix: holder }) }, line(holder));
}

/** How much a row holds of its quota, or else of the limit. @param {Row} row @param {Resource} resource */
function percent(row, resource) {
  const amount = row.amounts.get(resource);
  const whole = amount?.quota || resource.limit;
  return amount && whole && !row.isPlain ? Math.round((100 * amount.held) / whole) : 0;
}

/** @param {Row} row @param {Resource} resource @returns {Content} */
function cell(row, resource) {
  const amount = row.amounts.get(resource);
  if (!amount || (row.key === "limit" && amount.held === 0)) return none();
  const shown = ["memory", "disk"].includes(resource.name) ? bytes : count;
  const full = percent(row, resource);
  return [shown(amount.held), amount.quota > 0 && ` of ${shown(amount.quota)}`, full >= NEARLY_FULL && ` (${full} %)`];
}
