// One search for a key, a group or an SQS message id, in all queues.

import { read } from "./api.js";
import { failure } from "./dialog.js";
import { h } from "./dom.js";
import { counted, moment } from "./format.js";
import { entered, figure, itemLink, none, section, table, verdict } from "./parts.js";
import { link } from "./route.js";
import { line, longName } from "./text.js";

const MOST = 1000;

/**
 * @param {import("./route.js").Route} route
 * @param {() => void} redraw
 * @returns {import("./app.js").View}
 */
export function openSearch({ name: text }, redraw) {
  /** The first hit of each queue and field. @type {Map<string, Monitor.SearchHit>} */
  const hits = new Map();
  /** @type {{ page: Monitor.SearchQueuesResponse } | { error: unknown } | undefined} */
  let end;
  /** @type {Promise<void> | undefined} */
  let search;

  async function run() {
    const view = location.hash;
    for (let page_token = ""; !end && location.hash === view; ) {
      try {
        const page = await read("search.json", { text, page_token });
        for (const hit of page.hits) hits.set(keyOf(hit), hits.get(keyOf(hit)) ?? hit);
        page_token = page.next_page_token;
        if (!page_token || hits.size >= MOST) end = { page };
      } catch (error) {
        end = { error };
      }
      redraw();
    }
  }

  /** @param {number} now @returns {[import("./dom.js").Content, import("./dom.js").Content]} */
  function words(now) {
    const queues = counted(new Set([...hits.values()].map(({ queue }) => queue)).size, "queue");
    if (!text)
      return ["Search all queues", "Enter a whole deduplication key, group or SQS message id. Finished jobs are found too."];
    if (!end) return [["Searching for ", line(text)], `So far it is in ${queues}.`];
    if ("error" in end) return ["The search failed", [failure(end.error), "."]];
    if (hits.size >= MOST) return [[line(text), ` is in at least ${queues}`], "The search ends there."];
    const { history_time_ms: since, serving } = end.page;
    const advice = [
      hits.size > 0 ? "Each queue's name leads to its jobs." : "Only a whole key, group or message id matches.",
      since > 0
        ? ` This replica knows finished jobs since ${moment(since, now)}.`
        : hits.size === 0 && " This replica knows no finished jobs.",
      !serving && " This replica does not serve, so the result can be outdated.",
    ];
    return [[line(text), hits.size > 0 ? ` is in ${queues}` : " is in no queue that you can read"], advice];
  }

  return {
    limit: "1",
    async poll({ time_ms: now }) {
      if (text && !search) search = run();
      return () => {
        const [headline, advice] = words(now);
        return [
          verdict({ level: "note", headline, advice }, form(text)),
          hits.size > 0 && hitSection([...hits.values()], text, now),
        ];
      };
    },
  };
}

/** @param {Monitor.SearchHit} hit */
function keyOf({ field, queue }) {
  return `${field} ${queue}`;
}

/** @param {string} text */
function form(text) {
  /** @param {Event} event */
  function find(event) {
    event.preventDefault();
    const wanted = entered(new FormData(/** @type {HTMLFormElement} */ (event.target)), "text");
    if (wanted === text) dispatchEvent(new Event("acted"));
    else location.hash = link("search", wanted);
  }
  const label = "Key, group or message id";
  const field = { type: "search", name: "text", value: text, required: true, maxlength: 100, autocapitalize: "none" };
  return h(
    "form.buttons",
    { role: "search", onsubmit: find },
    h("input", { ...field, placeholder: label, "aria-label": label }),
    h("button", {}, "Find"),
  );
}

/**
 * @param {Monitor.SearchHit[]} hits
 * @param {string} text
 * @param {number} now
 */
function hitSection(hits, text, now) {
  /** @param {Monitor.SearchHit} hit */
  const target = ({ queue, field, id }) => link("queues", queue, field === "message_id" ? { id: String(id) } : { find: text });
  const rows = table(hits, keyOf, [
    { title: "queue", style: "wraps", cell: (hit) => h("a.name", { href: target(hit) }, longName(hit.queue)) },
    { title: "found as", cell: ({ field }) => field.replace("_", " ") },
    { title: "stored jobs", style: "number", cell: ({ stored }) => figure(stored) },
    { title: "newest", style: "number medium", cell: ({ queue, id }) => (id ? itemLink(queue, String(id)) : none()) },
    {
      title: "state",
      style: "number",
      cell: ({ state, time_ms }) => [state.replace("_", " ") || none(), time_ms > 0 && ` at ${moment(time_ms, now)}`],
    },
  ]);
  return section("hits", "Queues", undefined, rows);
}
