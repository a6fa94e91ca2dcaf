// The tab of a queue's finished jobs. They come from this replica's job history.

import { h } from "./dom.js";
import { changed, filterForm, filterOf } from "./filter.js";
import { duration } from "./format.js";
import { jobColumn, namesColumn } from "./job-columns.js";
import { reach, searchJournal } from "./journal.js";
import { command, empty, figure, itemLink, none, reload, table } from "./parts.js";
import { loadResults, resultPreview } from "./results.js";
import { link } from "./route.js";
import { editHistory } from "./setting-dialogs.js";
import { eventTime } from "./story.js";
import { line } from "./text.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {Awaited<ReturnType<typeof loadFinished>>} Finished */

const PAGE = 20;
/** The parts of a filter that the job history knows. @type {import("./filter.js").Field[]} */
const FIELDS = ["task", "group", "key", "since", "before"];

/** @param {Route} route */
export function showsFinished({ query }) {
  return query.get("state") === "done";
}

/** The tab's link. It keeps those parts of the filter that apply there. @param {Route} route */
export function finishedLink({ name, query }) {
  return link("queues", name, { state: "done", ...Object.fromEntries(FIELDS.map((field) => [field, query.get(field)])) });
}

/**
 * @param {Route} route
 * @param {number} now
 */
export async function loadFinished(route, now) {
  const { task = "", group = "", key = "", since = "", before = "" } = filterOf(route, now);
  const times = { since_time_ms: String(since), before_time_ms: String(before) };
  // The further event tells whether there is another page.
  const page = { page_size: String(PAGE + 1), page_token: route.query.get("page") ?? "" };
  const search = await searchJournal({ queue: route.name, kind: "done", task, group, key, ...times, ...page }, PAGE, () => true);
  const ids = search.events.map(({ id }) => String(id));
  return { search, results: await loadResults(route.name, ids) };
}

/**
 * @param {QueueRow} queue
 * @param {Route} route
 * @param {import("./loaded.js").Loaded<Finished>} finished
 * @param {Settings | undefined} settings
 */
export function finishedTab(queue, route, finished, settings) {
  const filtered = FIELDS.some((field) => route.query.get(field));
  const offer =
    settings &&
    !settings.policy?.keepArguments &&
    h(
      "p.pages",
      { key: "arguments", id: "arguments" },
      h(
        "span",
        {},
        "To see the start of the arguments of jobs that finish from now on: ",
        command("set", queue.name, "--keep-arguments"),
      ),
      queue.may.manage && h("button", { type: "button", onclick: () => editHistory(queue.name) }, "Turn it on…"),
    );
  return [
    filterForm(route, FIELDS),
    finished.show(({ search, results }, now) => [
      search.events.length > 0
        ? finishedTable(queue.name, search.events, results, now)
        : search.page?.enabled &&
          search.error === undefined &&
          empty(search.next ? "None on this page." : `No finished jobs${filtered ? " match" : ""}.`),
      h(
        "p.pages",
        { key: "pages" },
        route.query.has("page") && h("a", { key: "first", href: changed(route, {}) }, "Newest"),
        search.next && h("a", { key: "next", href: changed(route, { page: search.next }) }, "Older"),
        reload(now),
      ),
      results.why && h("p.reach", { key: "results" }, results.why),
      search.page?.enabled && offer,
      reach(queue.name, search),
    ]),
  ];
}

/**
 * @param {string} queue
 * @param {JobEvent[]} events
 * @param {import("./results.js").Results} results
 * @param {number} now
 */
function finishedTable(queue, events, { found }, now) {
  /** @param {number | undefined} ms */
  const took = (ms) => (ms === undefined ? none() : duration(ms));
  const jobs = events.map((event) => ({ ...event, body: event.body_start ? line(event.body_start, 200) : undefined }));
  return table(jobs, (job) => job.position, [
    { title: "id", style: "tight", cell: ({ id }) => itemLink(queue, String(id)) },
    jobColumn(jobs, "arguments", (task) => link("queues", queue, { state: "done", task })),
    found.size > 0 && { title: "result", style: "fills result medium", cell: ({ id }) => resultPreview(found.get(String(id))) },
    namesColumn(jobs),
    {
      title: "attempts",
      style: "number medium",
      cell: (job) => figure(job.attempt),
      tone: (job) => job.attempt > 1 && "warning",
    },
    { title: "waited", style: "number wide", cell: (job) => took(job.waited_ms) },
    { title: "ran", style: "number medium", cell: (job) => took(job.ran_ms) },
    { title: "finished", style: "number", cell: (job) => eventTime(job, now) },
  ]);
}
