// Retries many jobs: those that have failed, wherever they lie. Cancelled and expired ones come back only if they are chosen.

import { pages, read } from "./api.js";
import { CHANGES, collect, parentNote, steps } from "./bulk.js";
import { announce, ask, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { filterFacts, itemFilter } from "./filter.js";
import { counted } from "./format.js";
import { entered, facts } from "./parts.js";
import { line } from "./text.js";

/** @typedef {import("./filter.js").Filter} Filter */
/** Where jobs lie: dead in a queue, or with `source` as its dead letters. @typedef {{ queue: string, source?: string, denied?: boolean }} Place */

const PAGE = 1000;
const CHOICES = /** @type {const} */ (["cancelled", "expired"]);

/** The dead letters that a queue's view knows of. @param {QueueFacts} known @returns {Place[]} */
export function letterPlaces({ dead_letters = [] }) {
  return dead_letters
    .filter((place) => place.count > 0)
    .map(({ queue, source_queue, may_retry }) => ({ queue, source: source_queue, denied: !may_retry }));
}

/**
 * @param {Place[]} places
 * @param {Filter} filter
 * @param {import("./dialog.js").Progress} progress
 */
async function findParts(places, filter, progress) {
  const parts = [];
  for (const { queue, source } of places) {
    const { action, states } = source === undefined ? CHANGES.retry : CHANGES.sendBack;
    for (const cause of /** @type {const} */ (["failed", ...CHOICES])) {
      if (progress.stopped()) break;
      const wanted = itemFilter({ ...filter, state: undefined, source: filter.source ?? source, cause }, states);
      const { ids, nextLease, parents } = await collect(queue, wanted, progress);
      // A job that has run since the count is not retried twice.
      const request = { queue, action, states: wanted.states, beforeLease: nextLease };
      parts.push({ request, wanted, ids, seen: 0, changed: 0, cause, parents, isLetters: source !== undefined });
    }
  }
  return parts.filter(({ ids }) => ids.length > 0);
}

/** @typedef {Awaited<ReturnType<typeof findParts>>[number]} Part */

/**
 * @param {Part} part
 * @param {object} narrower further fields of its filter
 */
async function* itemsOf({ request, wanted }, narrower) {
  for await (const page of pages("FindItems", { queue: request.queue, filter: { ...wanted, ...narrower }, pageSize: PAGE })) {
    yield* page.items ?? [];
  }
}

/**
 * The failure handlers whose own jobs are in the parts too. One that ran beside the retry of its job would undo that job's work.
 * @param {Part[]} parts
 * @returns {Promise<{ part: Part, id: string, cause: string }[]>} with the cause of that job's death
 */
async function findClashes(parts) {
  /** @type {{ part: Part, id: string, of: Queues.Failure }[]} */
  const handlers = [];
  for (const part of parts) {
    const { tasks } = await read("tasks.json", { queue: part.request.queue });
    for (const { task } of tasks.filter(({ task }) => task.endsWith(".on_failure") && (part.wanted.task ?? task) === task)) {
      for await (const { id, failure } of itemsOf(part, { task })) if (failure) handlers.push({ part, id, of: failure });
    }
  }
  if (handlers.length === 0) return [];
  const causes = new Map(parts.flatMap(({ request, ids, cause }) => ids.map((id) => [`${id} ${request.queue}`, cause])));
  // A handler knows a dead letter by its id in its source.
  for (const part of parts.filter(({ isLetters }) => isLetters)) {
    for (let first = 0; first < handlers.length; first += PAGE) {
      const sourceIds = [...new Set(handlers.slice(first, first + PAGE).map(({ of }) => of.id))];
      for await (const { source } of itemsOf(part, { sourceIds })) causes.set(`${source?.id} ${source?.queue}`, part.cause);
    }
  }
  return handlers.flatMap(({ part, id, of }) => {
    const cause = causes.get(`${of.id} ${of.queue}`);
    return cause ? [{ part, id, cause }] : [];
  });
}

/**
 * @param {string} queue whose view this is
 * @param {Place[]} places
 * @param {Filter} filter
 */
export async function retryAll(queue, places, filter) {
  const allowed = places.filter(({ denied }) => !denied);
  const found = await meanwhile("Counting the jobs", async (progress) => {
    const parts = await findParts(allowed, filter, progress);
    return { parts, clashes: progress.stopped() ? [] : await findClashes(parts) };
  });
  if (!found) return;
  const { parts, clashes } = found;
  /** @param {(cause: string) => boolean} isRetried */
  function leaveOutHandlers(isRetried) {
    for (const part of parts) {
      const out = new Set(clashes.filter((it) => it.part === part && isRetried(it.cause)).map(({ id }) => id));
      part.ids = part.ids.filter((id, place) => place < part.seen || !out.has(id));
    }
  }
  leaveOutHandlers((cause) => cause === "failed");
  const denied = places
    .filter((place) => place.denied)
    .map((place) => ["You lack the permissions to retry the dead letters in ", line(place.queue), ". "]);
  if (parts.length === 0) return announce([denied, "There are no such jobs to retry."]);

  const sum = (/** @type {typeof parts} */ some) => some.reduce((all, { ids }) => all + ids.length, 0);
  const failed = parts.filter(({ cause }) => cause === "failed").filter(({ ids }) => ids.length > 0);
  const letters = failed.filter(({ isLetters }) => isLetters);
  const noun = letters.length === 0 ? "dead job" : letters.length === failed.length ? "dead letter" : "failed job";
  // The user who presses the button of the group `cancelled` has chosen these.
  const checked = failed.length === 0 && filter.pattern !== undefined;
  const choices = CHOICES.map((cause) => {
    const amount = sum(parts.filter((part) => part.cause === cause));
    const label = `${failed.length > 0 ? "Also revive" : "Revive"} ${counted(amount, `${cause} job`)}`;
    return amount > 0 && h("label.check", {}, h("input", { type: "checkbox", name: cause, checked }), label);
  });
  const content = [
    facts(filterFacts(filter)),
    (letters.length < failed.length || failed.length === 0) && h("p", {}, CHANGES.retry.effect),
    letters.map((part) =>
      h(
        "p",
        {},
        failed.length > 1 && [`This includes ${counted(part.ids.length, "dead letter")} in `, line(part.request.queue), ". "],
        CHANGES.sendBack.effect,
      ),
    ),
    parentNote(parts.reduce((all, { parents }) => all + parents, 0)),
    clashes.length > 0 && h("p", {}, "This leaves out each failure handler whose job is retried: it could undo that job's work."),
    denied.length > 0 && h("p.warning", {}, denied),
    choices,
  ];
  const title = failed.length > 0 ? `Retry ${counted(sum(failed), noun)} of ` : "None of these has failed. Revive jobs of ";
  ask({ title: [title, line(queue), "?"], content, verb: "Retry" }, async (task) => {
    const chosen = parts.filter(({ cause }) => cause === "failed" || entered(task.form, cause));
    if (chosen.length === 0) throw new Error("choose which jobs to revive");
    leaveOutHandlers((cause) => chosen.some((part) => part.cause === cause));
    return steps(CHANGES.retry.done, chosen, task);
  });
}
