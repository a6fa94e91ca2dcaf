// The items of a queue, a page at a time. The page stays as it was loaded, so rows do not run away from the pointer.

import { call, STATES, stateName, stateOf } from "./api.js";
import { preview } from "./body.js";
import { h } from "./dom.js";
import { count, relative, seconds, span } from "./format.js";
import { empty, entered, figure, itemLink, none, reload, table } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

const PAGE = 20;
/** A page can be empty though more follow. So many are tried. */
const TRIES = 20;

/**
 * @param {string} queue
 * @param {State | undefined} state
 * @param {string} pageToken
 */
export async function loadItems(queue, state, pageToken) {
  const request = { queue, state: state && stateName(state), pageSize: PAGE };
  let page = await call("ListItems", { ...request, pageToken });
  for (let tries = 1; !page.items && page.nextPageToken && tries < TRIES; tries++) {
    page = await call("ListItems", { ...request, pageToken: page.nextPageToken });
  }
  return page;
}

/** A field that finds an item by its id or its key. @param {string} queue */
export function itemSearch(queue) {
  /** @param {Event} event */
  function find(event) {
    event.preventDefault();
    location.hash = link("queues", queue, { find: entered(new FormData(/** @type {HTMLFormElement} */ (event.target)), "item") });
  }
  const label = "Id or key";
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
 * @param {State | undefined} state
 * @param {import("./route.js").Route} route
 * @param {import("./loaded.js").Loaded<Answers["ListItems"]>} items
 */
export function itemSection(queue, state, route, items) {
  const all = STATES.reduce((sum, one) => sum + queue[one], 0);
  const tabs = [undefined, ...STATES].map((one) =>
    h(
      "a",
      { href: link("queues", queue.name, { state: one }), "aria-current": one === state && "true" },
      one ?? "Items",
      " ",
      h("b", {}, count(one ? queue[one] : all)),
    ),
  );
  /** @type {(page: Answers["ListItems"], time: number) => import("./dom.js").Content} */
  const draw = ({ items: rows, nextPageToken: page }, time) => [
    rows ? itemTable(queue.name, rows, time) : empty(`No ${state ?? ""} items${page ? " on this page" : ""}.`),
    h(
      "p.pages",
      { key: "pages" },
      route.query.has("page") && h("a", { key: "first", href: link("queues", queue.name, { state }) }, "First page"),
      page && h("a", { key: "next", href: link("queues", queue.name, { state, page }) }, "Next page"),
      reload(time),
    ),
  ];

  return h(
    "section",
    { key: "items", id: "items" },
    h("div.bar", {}, h("nav.tabs", { "aria-label": "Items by state" }, tabs), itemSearch(queue.name)),
    items.show(draw),
  );
}

/**
 * @param {string} queue
 * @param {Item[]} items
 * @param {number} now
 */
function itemTable(queue, items, now) {
  /** @param {Item} item */
  const state = (item) => {
    const left = stateOf(item) === "delayed" && item.timeLeft;
    return [
      h("span", { class: stateOf(item) === "dead" && "critical" }, stateOf(item)),
      left && h("span.soft", {}, ` for ${span(seconds(left))}`),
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
  ]);
}
