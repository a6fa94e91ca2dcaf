// The search for a job, live or finished. A text can be an id, a key and a group at once.

import { freeKey } from "./actions.js";
import { call, getItem } from "./api.js";
import { h } from "./dom.js";
import { changed, filterForm, filterOf } from "./filter.js";
import { counted, seconds, span } from "./format.js";
import { isId, jobView, loadJob, noSuchJob } from "./item.js";
import { itemSearch, itemTable, loadItems } from "./item-table.js";
import { reach, searchJournal } from "./journal.js";
import { button, empty, figure, itemLink, none, note, reload, section, table, verdict } from "./parts.js";
import { link } from "./route.js";
import { eventTime, outcome, wasStored } from "./story.js";
import { line, longName } from "./text.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {import("./journal.js").Search} Search */
/** @typedef {Awaited<ReturnType<typeof loadSearch>>} Found */

const PAGE = 50;
const LONGEST_NAME = 100;

/** Whether the user has moved within the list of finished jobs. @param {Route} route */
function browses({ query }) {
  return ["page", "since", "before"].some((name) => query.get(name));
}

/**
 * The last event of each finished job with this key or group, and the items that were skipped or dropped.
 * @param {Route} route
 * @param {string} text
 * @param {number} now
 * @returns {Promise<Search>}
 */
async function loadFinished(route, text, now) {
  /** @param {"key" | "group"} field */
  const search = (field) => {
    const { since = "", before = "" } = filterOf(route, now);
    const times = { since_time_ms: String(since), before_time_ms: String(before) };
    const query = { queue: route.name, [field]: text, ...times, page_token: route.query.get("page") ?? "" };
    return searchJournal(query, PAGE, ({ state }) => !state);
  };
  try {
    const [byKey, byGroup] = await Promise.all([search("key"), search("group")]);
    // The page ends where the shorter search has ended, so that the next page misses nothing of either.
    const next = byKey.next > byGroup.next ? byKey.next : byGroup.next;
    const once = new Map([...byKey.events, ...byGroup.events].map((event) => [event.position, event]));
    const events = [...once.values()].filter(({ position }) => position >= next);
    events.sort((one, other) => (one.position < other.position ? 1 : -1));
    return { events, next, page: byGroup.page, error: byKey.error ?? byGroup.error };
  } catch (error) {
    return { events: [], next: "", error };
  }
}

/**
 * @param {QueueRow} queue
 * @param {Route} route
 * @param {string} text
 * @param {number} now
 * @param {() => void} redraw
 */
export async function loadSearch({ name, may }, route, text, now, redraw) {
  const isName = new TextEncoder().encode(text).length <= LONGEST_NAME;
  const lists = isName && may.read;
  const [key, byId, byKey, group, finished] = await Promise.all([
    isName ? call("GetKey", { queue: name, key: text }) : undefined,
    may.read && isId(text.trim()) ? loadJob(name, text.trim(), redraw) : undefined,
    lists ? getItem(name, { key: text }) : undefined,
    lists ? loadItems(name, { group: text }, "") : undefined,
    lists ? loadFinished(route, text, now) : undefined,
  ]);
  const numbered = byId?.item || byId?.story.events.length ? byId : undefined;
  const live = [...new Map([byKey ?? [], group?.items ?? []].flat().map((item) => [item.id, item])).values()];
  const ended = finished?.events ?? [];
  const isGroup = !!group?.items.length || ended.some((event) => event.group === text && event.key !== text);
  const keyed = byKey?.id ?? ended.find(wasStored)?.id.toString();
  // An id or a key leads straight to its job. A group leads to lists.
  const job = isGroup || browses(route) ? undefined : (numbered ?? (keyed ? await loadJob(name, keyed, redraw) : undefined));
  return { job, numbered, key, live, moreLive: !!group?.next, finished, isGroup };
}

/**
 * @param {QueueRow} queue
 * @param {Route} route
 * @param {string} text
 * @param {Found} found
 * @param {number} now
 */
export function searchView(queue, route, text, found, now) {
  const { job, numbered, finished } = found;
  const kept = found.key?.keptFor && keySection(queue, text, found.key);
  const live = found.live.filter(({ id }) => id !== job?.id);
  const all =
    found.isGroup && h("a", { href: link("queues", queue.name, { group: text }) }, "Filter or change the jobs of this group");
  const liveSection =
    live.length > 0 &&
    section("live", ["In the queue ", found.moreLive && note(`the first ${live.length}`)], all, itemTable(queue, live, now));
  const hasFinished =
    browses(route) || finished?.next || finished?.events.some((event) => !wasStored(event) || String(event.id) !== job?.id);
  if (job) return [jobView(queue, job, now, kept), liveSection, finished && hasFinished && finishedSection(route, finished, now)];
  if (!finished || !(hasFinished || liveSection)) return [noSuchJob(queue, text, finished), kept];

  const amount = (/** @type {number} */ shown, /** @type {unknown} */ more) =>
    `${more ? "at least " : ""}${counted(shown, "job")}`;
  const ended = finished.events.filter(wasStored).length;
  const advice = [
    `In the queue: ${amount(live.length, found.moreLive)}. `,
    finished.page?.enabled && !browses(route) && `Finished: ${amount(ended, finished.next)}. `,
    "Each id leads to the job's story.",
    numbered && [" This number is also the id of job ", itemLink(queue.name, numbered.id), "."],
  ];
  const headline = [found.isGroup ? "Jobs of the group " : "Jobs for ", line(text, 100)];
  return [
    verdict({ level: "note", headline, advice }, h("div.buttons", {}, itemSearch(queue.name), reload(now))),
    kept,
    liveSection,
    finishedSection(route, finished, now),
  ];
}

/**
 * @param {QueueRow} queue
 * @param {string} key
 * @param {Answers["GetKey"]} kept
 */
function keySection(queue, key, { keptFor, holder }) {
  // In a key window, the job can be in any state.
  const why = holder ? `job ${holder} was pushed with it` : "a job with it is done";
  const until = ` is kept for another ${span(seconds(keptFor))}, because ${why}. Until then, a push with it is skipped.`;
  const free = queue.may.manage && button("Free the key…", () => freeKey(queue.name, key));
  return section("key", "Kept deduplication key", free, empty("The key ", line(key), until));
}

/**
 * @param {Route} route
 * @param {Search} finished
 * @param {number} now
 */
function finishedSection(route, finished, now) {
  const { events, next } = finished;
  /** @type {(field: "task" | "key" | "group" | "worker", style: string) => import("./parts.js").Column<JobEvent> | false} */
  const optional = (field, style) =>
    events.some((event) => event[field]) && {
      title: field,
      style,
      cell: (event) => (event[field] ? longName(event[field]) : none()),
    };
  /** A skipped push has no id of its own. @param {JobEvent} event */
  const skipped = ({ id }) => [
    h("span.warning", {}, "skipped"),
    id ? [": job ", itemLink(route.name, String(id)), " held its key"] : ": its key was kept",
  ];
  const rows = table(events, (event) => event.position, [
    { title: "id", style: "tight", cell: (event) => (wasStored(event) ? itemLink(route.name, String(event.id)) : none()) },
    { title: "end", cell: (event) => (event.kind === "skipped" ? skipped(event) : outcome(event)) },
    optional("task", "wraps medium"),
    optional("key", "names"),
    optional("group", "names short wide"),
    optional("worker", "names short medium"),
    { title: "attempts", style: "number medium", cell: (event) => figure(event.attempt) },
    { title: "time", style: "number", cell: (event) => eventTime(event, now) },
  ]);
  const isOff = finished.page?.enabled === false;
  return section(
    "finished",
    ["Finished ", !isOff && note("the newest first")],
    undefined,
    !isOff && filterForm(route, ["since", "before"]),
    events.length > 0 ? rows : !isOff && finished.error === undefined && empty(next ? "None on this page." : "None."),
    (next || route.query.has("page")) &&
      h(
        "p.pages",
        { key: "pages" },
        route.query.has("page") && h("a", { key: "first", href: changed(route, {}) }, "Newest"),
        next && h("a", { key: "next", href: changed(route, { page: next }) }, "Older"),
      ),
    reach(route.name, finished),
  );
}
