// Actions on all items of a filter. They collect the ids, ask with the count, and then change only those items.

import { call, pages } from "./api.js";
import { announce, ask, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { filterFacts, itemFilter } from "./filter.js";
import { count, counted } from "./format.js";
import { button, facts } from "./parts.js";
import { childrenOf, isHeld } from "./progress.js";
import { line } from "./text.js";

/** @typedef {import("./filter.js").Filter} Filter */
/** @typedef {import("./dialog.js").Progress} Progress */

/**
 * @typedef {object} Change
 * @property {string} [action] as ChangeItems names it; none for dead letters that move back
 * @property {State[]} states that it applies to; none for all
 * @property {string} label of its button
 * @property {string} verb
 * @property {string} done
 * @property {string} effect
 * @property {boolean} destroys
 */

/**
 * What the items of a filter can be.
 * @typedef {object} Matches
 * @property {State[]} states
 * @property {boolean} letters whether some are dead letters
 * @property {boolean} timed whether some wait for a time, and not for their children
 */

/** The most ids that ChangeItems takes. */
const STEP = 1000;

/** @type {Record<"retry" | "sendBack" | "runNow" | "cancel" | "remove", Change>} */
export const CHANGES = {
  retry: {
    action: "ACTION_RETRY",
    states: ["dead"],
    label: "Retry these…",
    verb: "Retry",
    done: "Retried",
    effect: "They become ready, and their attempts count from 0.",
    destroys: false,
  },
  sendBack: {
    states: ["ready"],
    label: "Retry the dead letters…",
    verb: "Retry",
    done: "Retried",
    effect: "They go back to the queues in which they died, with new ids. Their attempts count from 0.",
    destroys: false,
  },
  runNow: {
    action: "ACTION_RETRY_NOW",
    states: ["delayed"],
    label: "Run these now…",
    verb: "Run",
    done: "Ended the delay of",
    effect: "They become ready now, and keep their count of attempts.",
    destroys: false,
  },
  cancel: {
    action: "ACTION_CANCEL",
    states: ["ready", "leased", "delayed"],
    label: "Cancel these…",
    verb: "Cancel",
    done: "Cancelled",
    effect: "They become dead, and can be retried. The workers of those that run are told to stop.",
    destroys: true,
  },
  remove: {
    action: "ACTION_REMOVE",
    states: [],
    label: "Remove these…",
    verb: "Remove",
    done: "Removed",
    effect: "This cannot be undone.",
    destroys: true,
  },
};

/**
 * The ids of all items that match, and the lease below which they have not run since. Also how many have stored children,
 * and which wait for them.
 * @param {string} queue
 * @param {ReturnType<typeof itemFilter>} filter
 * @param {Progress} progress
 */
async function collect(queue, filter, progress) {
  /** @type {string[]} */
  const ids = [];
  let nextLease;
  for await (const page of pages("FindItems", { queue, filter, idsOnly: true, pageSize: STEP })) {
    ids.push(...(page.ids ?? []));
    nextLease ??= page.nextLease;
    progress.report(`Found ${counted(ids.length, "job")} so far…`);
    if (progress.stopped()) break;
  }
  /** @type {Set<string>} */
  const waiting = new Set();
  let parents = 0;
  for await (const { items = [] } of pages("FindItems", { queue, filter: { ...filter, hasChildren: true }, pageSize: STEP })) {
    for (const { id } of items.filter(isHeld)) waiting.add(id);
    parents += items.filter((item) => childrenOf(item).stored > 0).length;
    if (progress.stopped()) break;
  }
  return { ids, nextLease, waiting, parents };
}

/**
 * Changes items step by step. After a failure, a second call of the result goes on with the step that failed.
 * @param {Change} change
 * @param {{ queue: string }} request of ChangeItems, without ids
 * @param {string[]} ids
 * @returns {(progress: Progress) => Promise<string>}
 */
function steps({ action, done }, request, ids) {
  let [seen, changed] = [0, 0];
  /** @param {string[]} ids */
  const step = async (ids) =>
    action
      ? (await call("ChangeItems", { ...request, ids })).changed
      : (await call("MoveItemsById", { queue: request.queue, ids })).moved;
  return async (progress) => {
    try {
      while (seen < ids.length && !progress.stopped()) {
        progress.report([h("progress", { value: seen, max: ids.length }), `${done} ${count(changed)} of ${count(ids.length)}…`]);
        changed += (await step(ids.slice(seen, seen + STEP))) ?? 0;
        seen += STEP;
      }
    } catch (error) {
      throw changed > 0 && error instanceof Error
        ? new Error(`${done} ${counted(changed, "job")}, then: ${error.message}`)
        : error;
    }
    if (changed === ids.length) return `${done} ${counted(changed, "job")}.`;
    const also = action ? "" : ", their source is gone, or their group holds them back";
    const why = seen < ids.length ? "You stopped it." : `The others had changed since they were counted${also}.`;
    return `${done} ${count(changed)} of ${counted(ids.length, "job")}. ${why}`;
  };
}

/**
 * @param {Change} change
 * @param {string} queue
 * @param {Filter} filter
 */
export async function changeAll(change, queue, filter) {
  const source = filter.source ?? (change === CHANGES.sendBack ? "" : undefined);
  const wanted = itemFilter({ ...filter, source }, change.states);
  const found = await meanwhile("Counting the jobs", (progress) => collect(queue, wanted, progress));
  if (!found) return;
  if (change === CHANGES.runNow) found.ids = found.ids.filter((id) => !found.waiting.has(id));
  const state = filter.state ?? (change.states.length === 1 ? change.states[0] : undefined);
  const noun = source !== undefined ? "dead letter" : state ? `${state} job` : "job";
  if (found.ids.length === 0) return announce(`There are no such ${noun}s to ${change.verb.toLowerCase()}.`);

  // An item that has run since the count is not retried twice. It can also have another error now.
  const unlessRun = !change.destroys || filter.error !== undefined || filter.pattern !== undefined;
  const request = { queue, action: change.action, states: wanted.states, beforeLease: unlessRun ? found.nextLease : undefined };
  const revives = change === CHANGES.retry && !filter.failed && filter.pattern === undefined;
  const question = {
    title: [`${change.verb} ${counted(found.ids.length, noun)} of `, line(queue), change === CHANGES.runNow ? " now?" : "?"],
    content: [
      facts(filterFacts(filter)),
      h("p", {}, change.effect, revives && " That includes any that were cancelled or have expired."),
      change === CHANGES.runNow
        ? found.waiting.size > 0 && h("p", {}, `This leaves out ${counted(found.waiting.size, "waiting parent")}.`)
        : found.parents > 0 &&
          h(
            "p",
            {},
            `This includes ${counted(found.parents, "parent")}. Children change only if they are among these jobs. `,
            "A parent's page has the buttons for its whole flow.",
          ),
    ],
    destroys: change.destroys,
  };
  const words = change === CHANGES.cancel ? { verb: "Cancel them", decline: "Keep them" } : { verb: change.verb };
  ask({ ...question, ...words }, steps(change, request, found.ids));
}

/**
 * A button for each change that can apply to the items of a filter.
 * @param {string} queue
 * @param {Filter} filter
 * @param {Matches} matches
 */
export function changeButtons(queue, filter, { states: present, letters, timed }) {
  /** @param {Change} change */
  const applies = ({ states }) => states.length === 0 || states.some((state) => present.includes(state));
  return Object.values(CHANGES)
    .filter((change) => applies(change) && (letters || change !== CHANGES.sendBack) && (timed || change !== CHANGES.runNow))
    .map((change) => button(change.label, () => changeAll(change, queue, filter)));
}
