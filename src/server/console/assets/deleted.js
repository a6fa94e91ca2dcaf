// What is still known of a deleted queue.

import { h } from "./dom.js";
import { reach, searchJournal } from "./journal.js";
import { command, empty, none, section, table, verdict } from "./parts.js";
import { drawn } from "./queue-findings.js";
import { eventTime, outcome } from "./story.js";
import { line } from "./text.js";
import { readTimeline, timelineSection } from "./timeline.js";

const EVENTS = 50;

/**
 * Nothing if the timeline has no deletion of this queue.
 * @param {string} queue
 * @param {Status} status
 * @param {import("./loaded.js").Loaded<import("./journal.js").Search>} past
 * @returns {Promise<import("./app.js").Drawing | undefined>}
 */
export async function deletedView(queue, status, past) {
  const timeline = await readTimeline(queue);
  const [last] = timeline.actions;
  const { deletion } = timeline;
  if (!last || !deletion) return undefined;
  const queue_id = String(last.queue_id);
  await past.ensure(status, () => searchJournal({ queue, queue_id }, EVENTS, () => true), queue_id);
  const now = status.time_ms;
  return () => [
    verdict(drawn(deletion)),
    timelineSection(timeline, [], now, queue),
    section(
      "past",
      "The last events of its jobs",
      undefined,
      past.show((search) => [search.events.length > 0 ? eventTable(search.events, now) : empty("None."), reach(queue, search)]),
      h("p.reach", {}, command("events", queue, "--deleted"), " searches all of them."),
    ),
  ];
}

/**
 * @param {JobEvent[]} events
 * @param {number} now
 */
function eventTable(events, now) {
  /** @type {(field: "key" | "group" | "error") => import("./parts.js").Column<JobEvent> | false} */
  const optional = (field) =>
    events.some((event) => event[field]) && {
      title: field,
      style: "wraps",
      cell: (event) => (event[field] ? line(event[field], 100) : none()),
    };
  return table(events, (event) => event.position, [
    { title: "id", style: "tight", cell: ({ id }) => (id ? String(id) : none()) },
    { title: "event", cell: outcome },
    optional("key"),
    optional("group"),
    optional("error"),
    { title: "time", style: "number", cell: (event) => eventTime(event, now) },
  ]);
}
