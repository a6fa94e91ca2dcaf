// What happened to one job: its push, each attempt, and its end.

import { h } from "./dom.js";
import { count, counted, duration, moment } from "./format.js";
import { reach, searchJournal } from "./journal.js";
import { empty, itemLink, none, note, queueLink, section, table } from "./parts.js";
import { link } from "./route.js";
import { block, line } from "./text.js";

/** @typedef {import("./journal.js").Search} Search */
/**
 * An event. For an attempt, also the event that ended it, and how often it saved before that.
 * @typedef {{ event: JobEvent, end?: JobEvent, saves?: number }} Step
 */

const MOST_EVENTS = 1000;
const TRACEBACKS = 20;
const ENDS_AN_ATTEMPT = ["done", "failed", "released", "dead", "expired", "cancelled", "removed", "saved"];

const WORDS = new Map([
  ["skipped", "a push with its key was skipped"],
  ["handed_out", "delivered"],
  ["released", "given back untried"],
  ["woken", "woken: its wait has ended"],
  ["replaced", "replaced by a later push"],
  ["dropped", "dropped: published, but the queue had no room"],
]);
const TONES = new Map([
  ["done", "ok"],
  ["failed", "warning"],
  ["dead", "critical"],
  ["expired", "critical"],
  ["cancelled", "critical"],
  ["dropped", "warning"],
]);

/**
 * @param {string} queue
 * @param {string} id
 */
export function loadStory(queue, id) {
  return searchJournal(
    { queue, id, with_tracebacks: "true" },
    MOST_EVENTS,
    () => true,
    ({ kind }) => kind === "pushed",
  );
}

/** The tracebacks of a job's failed attempts, the newest first. Equal ones are shown once. @param {JobEvent[]} events newest first */
export function tracebackSection(events) {
  /** @type {Map<string, JobEvent[]>} */
  const alike = new Map();
  for (const event of events.filter(({ traceback }) => traceback)) {
    alike.set(event.traceback, [event, ...(alike.get(event.traceback) ?? [])]);
  }
  const blocks = [...alike].slice(0, TRACEBACKS).map(([text, failures], place) => {
    const attempts = failures.map(({ attempt }) => count(attempt));
    const which = attempts.length > 5 ? `${attempts.slice(0, 2).join(", ")}, …, ${attempts.at(-1)}` : attempts.join(", ");
    const title = [`Attempt${attempts.length > 1 ? "s" : ""} ${which}: `, line(failures.at(-1)?.error ?? "", 120)];
    return h("details", { key: failures[0]?.position, open: place === 0 }, h("summary", {}, title), block(text));
  });
  const about = alike.size > TRACEBACKS && note(`the last ${TRACEBACKS} of ${count(alike.size)}`);
  return blocks.length > 0 && section("tracebacks", [blocks.length > 1 ? "Tracebacks " : "Traceback ", about], undefined, blocks);
}

/** Whether an event is about an item that was stored. @param {JobEvent} event */
export function wasStored({ kind }) {
  return kind !== "skipped" && kind !== "dropped";
}

/** Whether an event is a removal by max_age. An item whose own time to live ends stays, as dead. @param {JobEvent} event */
export function isTooOld({ kind, state }) {
  return kind === "expired" && !state;
}

/** Where an item has moved. Its story goes on there. @param {JobEvent} event */
export function whither({ to_queue, to_id }) {
  return ["moved to ", queueLink(to_queue), " as job ", itemLink(to_queue, String(to_id))];
}

/** An event's kind in words, and in its colour. @param {JobEvent} event */
export function outcome(event) {
  if (isTooOld(event)) return h("span.warning", {}, "removed because of its age");
  if (event.kind === "moved") return h("span", {}, whither(event));
  const { kind, state } = event;
  if (kind === "saved" && state !== "leased") return h("span", {}, "saved, to wait for children, a signal or a time");
  const words = kind === "pushed" && state === "delayed" ? "pushed with a delay" : (WORDS.get(kind) ?? kind);
  return h("span", { class: TONES.get(kind) }, words);
}

/**
 * A replica that catches up knows only that an event happened earlier.
 * @param {JobEvent} event
 * @param {number} now
 */
export function eventTime({ time_ms, late }, now) {
  return `${late ? "before " : ""}${moment(time_ms, now)}`;
}

/** @param {JobEvent[]} events newest first */
function stepsOf(events) {
  /** @type {Step[]} */
  const steps = [];
  /** @type {Step | undefined} */
  let running;
  for (const event of events.toReversed()) {
    if (event.kind === "saved" && event.state === "leased") {
      // An attempt can save so often that the story lacks its hand-out.
      if (running?.event.lease !== event.lease) {
        running = { event };
        steps.push(running);
      }
      running.saves = (running.saves ?? 0) + 1;
    } else if (running?.event.lease === event.lease && ENDS_AN_ATTEMPT.includes(event.kind)) {
      running.end = event;
      running = undefined;
    } else steps.push({ event });
    if (event.kind === "handed_out") running = steps.at(-1);
  }
  return steps;
}

/**
 * @param {string} queue
 * @param {Search} story
 * @param {number} now
 */
export function storySection(queue, story, now) {
  const steps = stepsOf(story.events);
  const lacksStart = steps.length > 0 && steps[0]?.event.kind !== "pushed";
  /** Other events repeat the worker of the last attempt. @param {Step} step */
  const isAttempt = ({ event }) => ["handed_out", "done", "failed", "released", "saved"].includes(event.kind);
  /** @param {Step} step */
  const worker = (step) =>
    isAttempt(step) &&
    (step.event.worker ? h("a", { href: link("workers", step.event.worker) }, line(step.event.worker, 40)) : none());
  /** @param {Step} step */
  const took = ({ event, end }) =>
    end && event.kind === "handed_out" && !event.late && !end.late ? duration(end.time_ms - event.time_ms) : none();
  /** @param {Step} step */
  const error = ({ event, end = event }) => end.error && end.error !== end.kind && h("span.mono", {}, line(end.error, 1000));
  const rows = table(steps, ({ event }) => event.position, [
    { title: "time", style: "tight", cell: ({ event }) => eventTime(event, now) },
    {
      title: "event",
      style: "tight",
      cell: (step) => [
        isAttempt(step) && `attempt ${count(step.event.attempt)}: `,
        outcome(step.end ?? step.event),
        step.event.sender && h("span.soft", {}, " (sender ", line(step.event.sender, 64), ")"),
        !!step.saves && h("span.soft", {}, ` (${counted(step.saves, step.end?.kind === "saved" ? "earlier save" : "save")})`),
      ],
    },
    { title: "worker", style: "tight", cell: worker },
    { title: "took", style: "number", cell: (step) => isAttempt(step) && took(step) },
    { title: "error", style: "wraps rest", cell: error },
  ]);
  return section(
    "story",
    [
      "Story ",
      lacksStart && note(story.next ? `its last ${count(story.events.length)} events` : "its start is not in the job history"),
    ],
    undefined,
    steps.length > 0 ? rows : story.page?.enabled && empty("The job history has nothing on this job."),
    reach(queue, story),
  );
}
