// One item, found by its id or its key.

import { removeItem, retryItem } from "./actions.js";
import { call, hasReason, stateOf } from "./api.js";
import { bodySection } from "./body.js";
import { h } from "./dom.js";
import { count, counted, moment, relative, seconds, span } from "./format.js";
import { itemSearch } from "./item-table.js";
import { Loaded } from "./loaded.js";
import { button, empty, facts, itemLink, queueLink, reload, section, verdict } from "./parts.js";
import { readQueue } from "./queue.js";
import { link } from "./route.js";
import { block, line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */

/**
 * @param {string} queue
 * @param {{ id: string } | { key: string }} by
 */
function getItem(queue, by) {
  return call("GetItem", { queue, ...by }).then(
    ({ item }) => [item],
    (error) => {
      if (hasReason(error, "ITEM_NOT_FOUND")) return [];
      throw error;
    },
  );
}

/**
 * The item with this id, and then the one with this key: a number can be either.
 * @param {string} queue
 * @param {string} text
 * @param {boolean} orKey false for a link to an item, which must never lead to another one
 */
async function find(queue, text, orKey) {
  const id = text.trim();
  const isId = /^[1-9]\d*$/.test(id) && BigInt(id) < 2n ** 64n;
  const found = await Promise.all([isId ? getItem(queue, { id }) : [], orKey ? getItem(queue, { key: text }) : []]);
  return found.flat();
}

/** The id or key in a route; empty if it has none. @param {import("./route.js").Route} route */
export function itemOf({ query }) {
  return query.get("id") || query.get("find") || "";
}

/**
 * @param {import("./route.js").Route} route
 * @param {() => void} redraw
 * @returns {import("./app.js").View}
 */
export function openItem(route, redraw) {
  const text = itemOf(route);
  /** @type {Loaded<Item[]>} */
  const found = new Loaded(redraw);
  return {
    limit: "1",
    async poll(status) {
      const known = await readQueue(route.name);
      if (typeof known === "function") return known;
      const { queue } = known;
      await found.ensure(status, () => find(queue.name, text, !route.query.get("id")));
      const missing = verdict(
        {
          level: "note",
          headline: [line(queue.name), " has no item ", line(text, 100)],
          advice: "An item is gone once it is acked or removed.",
        },
        itemSearch(queue.name),
      );
      return () => [
        h("p.crumbs", {}, h("a", { href: link("") }, "Queues"), " / ", queueLink(queue.name), " / ", line(text, 100)),
        found.show(([item, namesake], time) => (item ? itemView(queue, item, namesake, time) : missing)),
      ];
    },
  };
}

/** @param {Item} item @returns {Finding} */
function finding(item) {
  const left = span(seconds(item.timeLeft));
  const attempts = counted(item.attempts ?? 0, "attempt");
  switch (stateOf(item)) {
    case "leased":
      return {
        level: "ok",
        headline: [`Item ${item.id} is leased`, item.worker && [" to ", line(item.worker)]],
        advice: `Its lease ends in ${left}, unless the worker renews it.`,
      };
    case "delayed":
      return {
        level: item.lastError ? "warning" : "note",
        headline: `Item ${item.id} is delayed for ${left}`,
        advice: item.lastError ? `It has had ${attempts}, and waits for the next one.` : "It waits for its due time.",
      };
    case "dead":
      return {
        level: "warning",
        headline: `Item ${item.id} is dead after ${attempts}`,
        advice: "No worker gets it. Correct the cause and retry it, or remove it.",
      };
    default:
      return { level: "ok", headline: `Item ${item.id} is ready`, advice: "It waits for a worker." };
  }
}

/**
 * @param {QueueRow} queue
 * @param {Item} item
 * @param {Item | undefined} namesake the item whose key is this one's id
 * @param {number} now when it was loaded
 */
function itemView(queue, item, namesake, now) {
  /** @param {string | undefined} time */
  const when = (time) => time && [moment(Date.parse(time), now), h("span.soft", {}, `, ${relative(Date.parse(time), now)}`)];
  const headers = Object.entries(item.headers ?? {}).toSorted(([one], [other]) => one.localeCompare(other));
  const top = finding(item);
  const other = namesake &&
    namesake.id !== item.id && [" This number is also the key of item ", itemLink(queue.name, namesake.id), "."];
  return [
    verdict(
      { ...top, advice: [top.advice, other] },
      h(
        "div.buttons",
        {},
        queue.may.manage && stateOf(item) === "dead" && button("Retry", () => retryItem(queue.name, item.id)),
        queue.may.manage && button("Remove…", () => removeItem(queue.name, item)),
        reload(now),
      ),
    ),
    item.lastError && section("error", "Last error", undefined, block(item.lastError)),
    item.bodyLost
      ? section("body", "Body", undefined, empty("Body and headers are lost: they are damaged at all replicas."))
      : bodySection(item.body ?? "", `item-${item.id}.bin`),
    h(
      "div.columns",
      {},
      section(
        "details",
        "Details",
        undefined,
        facts([
          ["Attempts", count(item.attempts)],
          [
            stateOf(item) === "leased" ? "Worker" : "Last worker",
            item.worker && h("a", { href: link("workers", item.worker) }, line(item.worker)),
          ],
          ["Lease number", item.lease],
          ["Key", item.key && line(item.key)],
          ["Group", item.group && line(item.group)],
          ["Priority", item.priority ? String(item.priority) : undefined],
          ["Pushed", when(item.pushTime)],
          ["Due", when(item.dueTime)],
          ["Expires", when(item.expireTime)],
        ]),
      ),
      section(
        "headers",
        "Headers",
        undefined,
        headers.length > 0 ? facts(headers.map(([name, value]) => [line(name, 4096), line(value, 4096)])) : empty("None."),
      ),
    ),
  ];
}
