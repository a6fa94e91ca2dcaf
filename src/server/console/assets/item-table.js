// The items of a queue, a page at a time. The page stays as it was loaded, so rows do not run away from the pointer.

import { cancelItem, runNow } from "./actions.js";
import { call, STATES, stateOf } from "./api.js";
import { preview } from "./body.js";
import { changeButtons } from "./bulk.js";
import { h } from "./dom.js";
import { ALL_FIELDS, changed, filterForm, isFiltered, itemFilter, patternText, stateIn, taskLink } from "./filter.js";
import { count, relative, seconds, span } from "./format.js";
import { button, empty, entered, figure, itemLink, none, reload, table } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./filter.js").Filter} Filter */
/** @typedef {{ items: Item[], next: string, filter: Filter }} ItemPage */

const PAGE = 20;
/** An answer can be short or empty though more follow. After so many, a page that has any items is shown. */
const TRIES = 4;

/**
 * @param {string} queue
 * @param {Filter} filter
 * @param {string} pageToken
 * @returns {Promise<ItemPage>}
 */
export async function loadItems(queue, filter, pageToken) {
  const view = location.hash;
  /** @type {Item[]} */
  const items = [];
  let next = pageToken;
  let tries = 0;
  do {
    const page = await call("FindItems", { queue, filter: itemFilter(filter), pageSize: PAGE - items.length, pageToken: next });
    items.push(...(page.items ?? []));
    next = page.nextPageToken ?? "";
  } while (next && items.length < (++tries < TRIES ? PAGE : 1) && location.hash === view);
  return { items, next, filter };
}

/** A field that finds jobs, finished ones too. @param {string} queue */
export function itemSearch(queue) {
  /** @param {Event} event */
  function find(event) {
    event.preventDefault();
    location.hash = link("queues", queue, { find: entered(new FormData(/** @type {HTMLFormElement} */ (event.target)), "item") });
  }
  const label = "Id, key or group";
  const field = h("input", {
    type: "search",
    name: "item",
    placeholder: label,
    "aria-label": label,
    required: true,
    autocapitalize: "none",
  });
  return h("form.buttons", { role: "search", onsubmit: find }, field, h("button", {}, "Find"));
}

/**
 * @param {QueueRow} queue
 * @param {import("./route.js").Route} route
 * @param {import("./loaded.js").Loaded<ItemPage>} items
 */
export function itemSection(queue, route, items) {
  const state = stateIn(route);
  const filtered = isFiltered(route);
  const all = STATES.reduce((sum, one) => sum + queue[one], 0);
  const tabs = [undefined, ...STATES].map((one) =>
    h(
      "a",
      { href: changed(route, { state: one }), "aria-current": one === state && "true" },
      one ?? "Items",
      // These counts know nothing of a filter.
      !filtered && [" ", h("b", {}, count(one ? queue[one] : all))],
    ),
  );
  /** The states of the items that match, as far as a page tells. @type {(rows: Item[], next: string) => State[]} */
  const present = (rows, next) => {
    if (state) return [state];
    const isAll = !next && !route.query.has("page");
    return STATES.filter((one) => (isAll ? rows.some((item) => stateOf(item) === one) : queue[one] > 0));
  };
  /** @type {(page: ItemPage, time: number) => import("./dom.js").Content} */
  const draw = ({ items: rows, next: page, filter }, time) => [
    (filtered || (state && queue.may.manage && rows.length > 0)) &&
      h(
        "div.bar.matches",
        { key: "matches" },
        h(
          "span.soft",
          {},
          filtered ? `The ${state ?? ""} items that match the filter` : `All ${state} items`,
          filter.pattern && [", with the error ", patternText(filter.pattern)],
          filter.source && [", which died in ", line(filter.source)],
          filtered && [". ", h("a", { href: link("queues", queue.name, { state }) }, "Clear the filter")],
        ),
        queue.may.manage &&
          rows.length > 0 &&
          h(
            "div.buttons",
            {},
            changeButtons(
              queue.name,
              filter,
              present(rows, page),
              rows.some((item) => item.source),
            ),
          ),
      ),
    rows.length > 0 ? itemTable(queue, rows, time) : empty(`No ${state ?? ""} items${filtered ? " match" : ""}.`),
    h(
      "p.pages",
      { key: "pages" },
      route.query.has("page") && h("a", { key: "first", href: changed(route, {}) }, "First page"),
      page && h("a", { key: "next", href: changed(route, { page }) }, "Next page"),
      reload(time),
    ),
  ];

  return h(
    "section",
    { key: "items", id: "items" },
    h("div.bar", {}, h("nav.tabs", { "aria-label": "Items by state" }, tabs), itemSearch(queue.name)),
    (all > 0 || filtered) && filterForm(route, ALL_FIELDS),
    items.show(draw),
  );
}

/**
 * @param {QueueRow} queue
 * @param {Item[]} items
 * @param {number} now
 */
export function itemTable({ name: queue, may }, items, now) {
  /** @param {Item} item */
  const action = (item) =>
    stateOf(item) === "delayed"
      ? button("Run now", () => runNow(queue, item.id))
      : stateOf(item) === "leased" && button("Cancel…", () => cancelItem(queue, item));
  /** @param {Item} item */
  const state = (item) => {
    const left = stateOf(item) === "delayed" && item.timeLeft;
    return [
      h("span", { class: stateOf(item) === "dead" && "critical" }, stateOf(item)),
      left && h("span.soft", {}, ` for ${span(seconds(left))}`),
      item.waitsFor && [h("span.soft", {}, ", waits for "), itemLink(queue, item.waitsFor)],
    ];
  };
  /**
   * A column that is left out if no item has a value for it.
   * @type {(title: string, style: string, field: "key" | "group" | "worker" | "lastError") => import("./parts.js").Column<Item> | false}
   */
  const optional = (title, style, field) =>
    items.some((item) => item[field]) && {
      title,
      style,
      cell: (item) => (item[field] ? line(item[field], field === "lastError" ? 120 : 20) : none()),
    };
  return table(items, (item) => item.id, [
    { title: "id", style: "tight", cell: (item) => itemLink(queue, item.id) },
    { title: "state", style: "tight", cell: state },
    items.some((item) => item.task) && {
      title: "task",
      style: "fills tail",
      cell: (item) => taskLink(queue, item.task) || none(),
    },
    {
      title: "body",
      style: "fills",
      cell: (item) => h("span.mono", {}, item.bodyLost ? h("span.critical", {}, "lost") : preview(item.body ?? "")),
    },
    optional("key", "tight wide", "key"),
    optional("group", "tight medium", "group"),
    optional("worker", "tight wide", "worker"),
    optional("last error", "fills medium", "lastError"),
    { title: "attempts", style: "number medium", cell: (item) => figure(item.attempts ?? 0) },
    {
      title: "pushed",
      style: "number medium",
      cell: (item) => (item.pushTime ? relative(Math.min(Date.parse(item.pushTime), now), now) : none()),
    },
    may.manage &&
      items.some(action) && { title: "action", style: "number medium", cell: (item) => h("div.buttons", {}, action(item)) },
  ]);
}
