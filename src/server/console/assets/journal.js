// Searches in this replica's journal, and what the page says of its reach.

import { read } from "./api.js";
import { failure } from "./dialog.js";
import { h } from "./dom.js";
import { counted, moment, relative } from "./format.js";
import { command } from "./parts.js";

/**
 * What a search found, newest first.
 * @typedef {object} Search
 * @property {JobEvent[]} events
 * @property {string} next the position at which it can go on; empty if it is complete
 * @property {JournalPage} [page] the last answer
 * @property {unknown} [error] why it ended early. The items that are still there can be shown all the same
 */

/** The most events that a search reads, whether it keeps them or not. */
const MOST_READ = 20_000;
const GAPS = 3;

/**
 * @param {Record<string, string>} query of events.json
 * @param {number} most how many events are wanted
 * @param {(event: JobEvent) => boolean} keeps
 * @param {(event: JobEvent) => boolean} isFirst whether nothing older can match
 * @returns {Promise<Search>}
 */
export async function searchJournal(query, most, keeps, isFirst = () => false) {
  const view = location.hash;
  /** @type {Search} */
  const search = { events: [], next: query.page_token ?? "" };
  try {
    let seen = 0;
    // A page can be empty though more follow.
    do {
      search.page = await read("events.json", { page_size: "1000", ...query, page_token: search.next });
      search.next = search.page.next_page_token;
      seen += search.page.events.length;
      for (const event of search.page.events.filter(keeps)) {
        if (search.events.length === most) return { ...search, next: search.events.at(-1)?.position ?? "" };
        search.events.push(event);
        if (isFirst(event)) return { ...search, next: "" };
      }
    } while (search.next && seen < MOST_READ && location.hash === view);
  } catch (error) {
    search.error = error;
  }
  return search;
}

/**
 * Says what the journal cannot know, so that nobody takes its silence for a fact.
 * @param {string} queue
 * @param {Search} search
 */
export function reach(queue, { page, error }) {
  /** @param {import("./dom.js").Content[]} content */
  const say = (...content) => h("p.reach", { key: "reach" }, content);
  if (error !== undefined || !page) return say("The job history cannot be read: ", failure(error), ".");
  if (!page.enabled) {
    return say(
      "The job history of this replica is off, so finished jobs are unknown. ",
      h("code", {}, "--journal-keep"),
      " turns it on.",
    );
  }
  const { start_time_ms: start, time_ms: now } = page;
  // The gap without a start is what lies before the journal.
  const gaps = page.gaps.filter((gap) => gap.start_time_ms > 0);
  const spans = gaps.slice(-GAPS).map((gap) => `from ${moment(gap.start_time_ms, now)} to ${moment(gap.end_time_ms, now)}`);
  if (gaps.length > GAPS) spans.push(`and in ${counted(gaps.length - GAPS, "earlier gap")}`);
  return say(
    start
      ? `The job history of this replica reaches back to ${moment(start, now)}, ${relative(start, now)}.`
      : "The job history of this replica is empty.",
    gaps.length > 0 && [
      " ",
      h("span.warning", {}, `It lacks the events ${spans.join(", ")}.`),
      " Other replicas can have them: ",
      command("events", queue),
      " asks them too.",
    ],
  );
}
