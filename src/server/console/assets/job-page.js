// The view of a link to a job, or of a search for one.

import { h } from "./dom.js";
import { isId, jobView, loadJob, noSuchJob } from "./item.js";
import { Loaded } from "./loaded.js";
import { queueLink } from "./parts.js";
import { readQueue } from "./queue.js";
import { link } from "./route.js";
import { loadSearch, searchView } from "./search.js";
import { line } from "./text.js";

/** @typedef {(queue: QueueRow, now: number) => import("./dom.js").Content} Drawing */

/** The id or the searched text in a route; empty if it has none. @param {import("./route.js").Route} route */
export function itemOf({ query }) {
  return query.get("id") || query.get("find") || "";
}

/**
 * @param {import("./route.js").Route} route
 * @param {() => void} redraw
 * @returns {import("./app.js").View}
 */
export function openJob(route, redraw) {
  const text = itemOf(route);
  /** @type {Loaded<Drawing>} */
  const found = new Loaded(redraw);

  /** @type {(queue: QueueRow, now: number) => Promise<Drawing>} */
  async function load(queue, now) {
    // A link to an item must never lead to another one.
    if (route.query.get("id")) {
      const job = queue.may.read && isId(text) ? await loadJob(queue.name, text, redraw) : undefined;
      return (queue, now) => (job ? jobView(queue, job, now) : noSuchJob(queue, text, undefined));
    }
    const results = await loadSearch(queue, route, text, now, redraw);
    return (queue, now) => searchView(queue, route, text, results, now);
  }

  return {
    limit: "1",
    async poll(status) {
      const known = await readQueue(route.name);
      if (typeof known === "function") return known;
      const { queue } = known;
      await found.ensure(status, () => load(queue, status.time_ms));
      return () => [
        h("p.crumbs", {}, h("a", { href: link("") }, "Queues"), " / ", queueLink(queue.name), " / ", line(text, 100)),
        found.show((draw, time) => draw(queue, time)),
      ];
    },
  };
}
