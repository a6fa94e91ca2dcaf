// Retries many jobs: those that have failed, wherever they lie. Cancelled and expired ones come back only if they are chosen.

import { CHANGES, collect, parentNote, steps } from "./bulk.js";
import { announce, ask, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { filterFacts, itemFilter } from "./filter.js";
import { counted } from "./format.js";
import { entered, facts } from "./parts.js";
import { line } from "./text.js";

/** @typedef {import("./filter.js").Filter} Filter */
/** Where jobs lie: dead in a queue, or with `source` as its dead letters. @typedef {{ queue: string, source?: string, denied?: boolean }} Place */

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
    // A failed child of a cancelled job returns only after that job.
    for (const cause of /** @type {const} */ ([...CHOICES, "failed"])) {
      if (progress.stopped()) break;
      const wanted = itemFilter({ ...filter, state: undefined, source: filter.source ?? source, cause }, states);
      const { ids, nextLease, parents } = await collect(queue, wanted, progress);
      // A job that has run since the count is not retried twice.
      const request = { queue, action, states: wanted.states, beforeLease: nextLease, failedOnly: cause === "failed" };
      parts.push({ request, ids, seen: 0, changed: 0, cause, parents, isLetters: source !== undefined });
    }
  }
  return parts.filter(({ ids }) => ids.length > 0);
}

/**
 * @param {string} queue whose view this is
 * @param {Place[]} places
 * @param {Filter} filter
 */
export async function retryAll(queue, places, filter) {
  const allowed = places.filter(({ denied }) => !denied);
  const parts = await meanwhile("Counting the jobs", (progress) => findParts(allowed, filter, progress));
  if (!parts) return;
  const denied = places
    .filter((place) => place.denied)
    .map((place) => ["You lack the permissions to retry the dead letters in ", line(place.queue), ". "]);
  if (parts.length === 0) return announce([denied, "There are no such jobs to retry."]);

  const sum = (/** @type {typeof parts} */ some) => some.reduce((all, { ids }) => all + ids.length, 0);
  const failed = parts.filter(({ cause }) => cause === "failed");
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
    denied.length > 0 && h("p.warning", {}, denied),
    choices,
  ];
  const title = failed.length > 0 ? `Retry ${counted(sum(failed), noun)} of ` : "None of these has failed. Revive jobs of ";
  ask({ title: [title, line(queue), "?"], content, verb: "Retry" }, async (task) => {
    const chosen = parts.filter(({ cause }) => cause === "failed" || entered(task.form, cause));
    if (chosen.length === 0) throw new Error("choose which jobs to revive");
    return steps(CHANGES.retry.done, chosen, task);
  });
}
