// Retries many jobs: those that have failed. Cancelled and expired ones come back only if they are chosen.

import { CHANGES, notes } from "./bulk.js";
import { carryOut, dryRun, sum } from "./change.js";
import { announce, ask, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { filterFacts, itemFilter } from "./filter.js";
import { counted } from "./format.js";
import { remarks } from "./left-dead.js";
import { entered, facts } from "./parts.js";
import { line } from "./text.js";

/** @typedef {import("./filter.js").Filter} Filter */
/** A queue's dead jobs, the dead letters that lie in it, or both with those that have left it. @typedef {"dead" | "letters" | "all"} Reach */

/**
 * @param {string} queue
 * @param {Reach} reach
 * @param {Filter} filter
 * @returns {import("./change.js").Request}
 */
function requestOf(queue, reach, filter) {
  const { change, states } = reach === "letters" ? CHANGES.sendBack : CHANGES.retry;
  const source = filter.source ?? (reach === "letters" ? "" : undefined);
  const failedOnly = reach !== "letters" && filter.cause === "failed";
  return {
    queue,
    change,
    filter: itemFilter({ ...filter, state: undefined, source }, states),
    failedOnly,
    withoutLetters: reach !== "all",
  };
}

/**
 * @param {string} queue
 * @param {Reach} reach
 * @param {Filter} filter
 */
export async function retryAll(queue, reach, filter) {
  const found = await meanwhile("Counting the jobs", async (progress) => {
    /** @type {(cause: Filter["cause"]) => ReturnType<typeof dryRun>} */
    const plan = (cause) => dryRun(requestOf(queue, reach, { ...filter, cause }), progress);
    const choices = { cancelled: await plan("cancelled"), expired: await plan("expired") };
    return { choices, failed: await plan("failed") };
  });
  if (!found) return;
  const { failed } = found;
  const choices = Object.entries(found.choices).filter(([, { dry }]) => dry.found);
  const [amount, said] = [sum([failed.dry], "found"), remarks([failed.dry])];
  if (amount === 0 && choices.length === 0) return announce(["There are no such jobs to retry.", said]);

  const letters = reach === "letters" ? amount : Number(failed.dry.letters ?? 0);
  const noun = letters === 0 ? "dead job" : letters === amount ? "dead letter" : "failed job";
  // The user who presses the button of the group `cancelled` has chosen these.
  const checked = amount === 0 && filter.pattern !== undefined;
  const content = [
    facts(filterFacts(filter)),
    (letters < amount || amount === 0) && h("p", {}, CHANGES.retry.effect),
    letters > 0 && h("p", {}, letters < amount && `This includes ${counted(letters, "dead letter")}. `, CHANGES.sendBack.effect),
    notes([failed.dry, ...choices.map(([, { dry }]) => dry)]),
    said.length > 0 && h("p.warning", {}, said),
    choices.map(([cause, { dry }]) => {
      const label = `${amount > 0 ? "Also revive" : "Revive"} ${counted(sum([dry], "found"), `${cause} job`)}`;
      return h("label.check", {}, h("input", { type: "checkbox", name: cause, checked }), label);
    }),
  ];
  const title = amount > 0 ? `Retry ${counted(amount, noun)} of ` : "None of these has failed. Revive jobs of ";
  ask({ title: [title, line(queue), "?"], content, verb: "Retry" }, async (task) => {
    // A failed child of a cancelled job returns only after that job.
    const plans = choices.filter(([cause]) => entered(task.form, cause)).map(([, plan]) => plan);
    if (amount > 0) plans.push(failed);
    if (plans.length === 0) throw new Error("choose which jobs to revive");
    return carryOut(CHANGES.retry.done, plans, task);
  });
}
