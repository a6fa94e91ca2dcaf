// The items of a queue, a page at a time. The page stays as it was loaded, so rows do not run away from the pointer.

import { runNow } from "./actions.js";
import { attemptsOf, call, STATES, stateOf } from "./api.js";
import { preview } from "./body.js";
import { CHANGES, changeAll, changesFor } from "./bulk.js";
import { letterPlaces } from "./deaths.js";
import { h } from "./dom.js";
import { ALL_FIELDS, changed, filterForm, isFiltered, itemFilter, patternText, stateIn } from "./filter.js";
import { finishedLink, showsFinished } from "./finished.js";
import { cancelJob } from "./flow-actions.js";
import { count, relative, seconds, span } from "./format.js";
import { jobColumn, namesColumn } from "./job-columns.js";
import { button, empty, entered, figure, itemLink, none, reload, table } from "./parts.js";
import { blockage, isHeld, progress, signalText, signalWait, waitsForChildren, waitText } from "./progress.js";
import { pace, suspended } from "./queue-findings.js";
import { retryAll } from "./retry.js";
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
 * The tabs of a queue's jobs, and what the chosen one has.
 * @param {QueueFacts} known
 * @param {import("./route.js").Route} route
 * @param {import("./dom.js").Content} content
 */
export function jobSection(known, route, content) {
  const { queue } = known;
  const finished = showsFinished(route);
  const tabs = [undefined, ...STATES].map((one) =>
    h(
      "a",
      { href: changed(route, { state: one }), "aria-current": !finished && one === stateIn(route) && "true" },
      one === "delayed" && suspended(queue) > 0 ? "delayed or suspended" : (one ?? "Jobs"),
      // These counts know nothing of a filter.
      !isFiltered(route) && [" ", h("b", {}, count(one ? queue[one] : stored(queue)))],
    ),
  );
  // The overview counts these as dead too, but they lie in another queue.
  const place = letterPlaces(known).find((it) => it.source_queue);
  const letters =
    place &&
    h(
      "a",
      { href: changed({ ...route, name: place.queue }, { state: undefined, source: place.source_queue }) },
      "dead letters",
      !isFiltered(route) && [" ", h("b", {}, count(queue.dead_letters))],
    );
  const last = h("a", { href: finishedLink(route), "aria-current": finished && "true" }, "finished");
  return h(
    "section",
    { key: "items", id: "items" },
    h("div.bar", {}, h("nav.tabs", { "aria-label": "Jobs by state" }, tabs, letters, last), itemSearch(queue.name)),
    content,
  );
}

/** @param {QueueRow} queue */
function stored(queue) {
  return STATES.reduce((sum, one) => sum + queue[one], 0);
}

/**
 * @param {QueueFacts} known
 * @param {Filter} filter
 * @param {import("./bulk.js").Matches} matches
 */
function changeButtons(known, filter, matches) {
  const queue = known.queue.name;
  /** @param {import("./bulk.js").Change} change */
  function act(change) {
    if (change === CHANGES.sendBack) return retryAll(queue, "letters", filter);
    if (change !== CHANGES.retry) return changeAll(change, queue, filter);
    // Jobs that have died here can lie in the dead-letter queue. But the dead letters that lie here have a button of their own.
    const isAboutOthers = filter.source !== undefined || letterPlaces(known).some((place) => place.queue === queue);
    return retryAll(queue, isAboutOthers ? "dead" : "all", filter);
  }
  return changesFor(matches).map((change) => button(change.label, () => act(change)));
}

/**
 * A queue whose workers keep up is empty most of the time, which must not look as if nothing happened.
 * @param {QueueRow} queue
 * @param {import("./route.js").Route} route
 */
function noJobs(queue, route) {
  const [state, filtered] = [stateIn(route), isFiltered(route)];
  if (filtered || state === "dead" || state === "delayed") return empty(`No ${state ?? ""} jobs${filtered ? " match" : ""}.`);
  const busy = queue.out_per_second > 0 && `Lately, ${pace(queue.out_per_second)} finished. `;
  const finished = h("a", { href: finishedLink(route) }, "See the finished jobs");
  return empty(state ? `No job is ${state} right now. ` : "No job waits or runs right now. ", busy, finished, ".");
}

/**
 * The tab of the jobs that are in the queue.
 * @param {QueueFacts} known
 * @param {import("./route.js").Route} route
 * @param {import("./loaded.js").Loaded<ItemPage>} items
 */
export function storedTab(known, route, items) {
  const { queue } = known;
  const state = stateIn(route);
  const filtered = isFiltered(route);
  /** What the items that match can be, as far as a page tells. @type {(rows: Item[], next: string) => import("./bulk.js").Matches} */
  const matches = (rows, next) => {
    const isAll = !next && !route.query.has("page");
    /** @param {State} one */
    const those = (one) => rows.filter((item) => stateOf(item) === one);
    return {
      states: state ? [state] : STATES.filter((one) => (isAll ? those(one).length : queue[one]) > 0),
      letters: rows.some((item) => item.source),
      timed: isAll ? !those("delayed").every(isHeld) : queue.delayed > queue.waiting_parents,
    };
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
          filtered ? `The ${state ?? ""} jobs that match the filter` : `All ${state} jobs`,
          filter.pattern && [", with the error ", patternText(filter.pattern)],
          filter.flows && ", which have started children",
          filter.parent && [
            ", children of job ",
            itemLink(filter.parent.queue, filter.parent.id),
            " of ",
            line(filter.parent.queue),
          ],
          filter.source && [", which died in ", line(filter.source)],
          filtered && [". ", h("a", { href: link("queues", queue.name, { state }) }, "Clear the filter")],
        ),
        queue.may.manage && rows.length > 0 && h("div.buttons", {}, changeButtons(known, filter, matches(rows, page))),
      ),
    rows.length > 0 ? itemTable(queue, rows, time) : noJobs(queue, route),
    h(
      "p.pages",
      { key: "pages" },
      route.query.has("page") && h("a", { key: "first", href: changed(route, {}) }, "First page"),
      page && h("a", { key: "next", href: changed(route, { page }) }, "Next page"),
      reload(time),
    ),
  ];

  return [(stored(queue) > 0 || filtered) && filterForm(route, ALL_FIELDS), items.show(draw)];
}

/**
 * A job's state, and what it waits for.
 * @param {string} queue
 * @param {Item} item
 */
export function stateText(queue, item) {
  if (waitsForChildren(item)) return h("span.waits", {}, waitText(item));
  const wait = signalWait(item);
  if (wait) return h("span.waits", {}, signalText(wait));
  const blocked = blockage(item);
  if (blocked && !item.waitsFor) return h("span.waits", {}, line(blocked, 60));
  const left = stateOf(item) === "delayed" && !blocked && item.timeLeft;
  return [
    h("span", { class: stateOf(item) === "dead" && "critical" }, stateOf(item)),
    left && h("span.soft", {}, ` for ${span(seconds(left))}`),
    item.waitsFor && [h("span.soft", {}, ", waits for "), itemLink(queue, item.waitsFor)],
  ];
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
      ? !isHeld(item) && button("Run now", () => runNow(queue, item.id))
      : stateOf(item) === "leased" && button("Cancel…", () => cancelJob(queue, item));
  const rows = items.map((item) => ({
    item,
    ...item,
    body: item.bodyLost ? h("span.critical", {}, "lost") : preview(item.body ?? ""),
  }));
  return table(rows, (row) => row.id, [
    { title: "id", style: "tight", cell: (item) => itemLink(queue, item.id) },
    { title: "state", style: "status", cell: ({ item }) => stateText(queue, item) },
    items.some(progress) && { title: "progress", style: "tight", cell: ({ item }) => progress(item) || none() },
    items.some((item) => item.parent) && {
      title: "parent",
      style: "tight medium",
      cell: ({ parent }) => (parent ? [line(parent.queue, 20), " ", itemLink(parent.queue, parent.id)] : none()),
    },
    jobColumn(rows, "body", (task) => link("queues", queue, { task })),
    namesColumn(rows),
    { title: "attempts", style: "number medium", cell: ({ item }) => figure(attemptsOf(item)) },
    {
      title: "pushed",
      style: "number medium",
      cell: (item) => (item.pushTime ? relative(Math.min(Date.parse(item.pushTime), now), now) : none()),
    },
    may.manage &&
      items.some(action) && { title: "action", style: "number medium", cell: ({ item }) => h("div.buttons", {}, action(item)) },
  ]);
}
