// Actions on all items of a filter. They collect the ids, ask with the count, and then change only those items.

import { call, pages } from "./api.js";
import { announce, ask, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { filterFacts, itemFilter } from "./filter.js";
import { count, counted } from "./format.js";
import { LeftDead } from "./left-dead.js";
import { facts } from "./parts.js";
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

/**
 * Jobs that change in the same way, and how far that has come.
 * @typedef {object} Part
 * @property {{ queue: string, action?: string, mode?: string }} request of ChangeItems, without ids
 * @property {string[]} ids
 * @property {number} seen
 * @property {number} changed
 * @property {Parameters<LeftDead["add"]>[0][]} [responses]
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
    effect: "Each returns with its whole flow, once its failure handlers have ended. Their attempts count from 0.",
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
    effect:
      "This cannot be undone. A job that is not dead gets no failure handler. One that others wait for stays visible until they are done.",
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
export async function collect(queue, filter, progress) {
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
  if (ids.length === 0) return { ids, nextLease, waiting, parents };
  for await (const { items = [] } of pages("FindItems", { queue, filter: { ...filter, hasChildren: true }, pageSize: STEP })) {
    for (const { id } of items.filter(isHeld)) waiting.add(id);
    parents += items.filter((item) => childrenOf(item).stored > 0).length;
    if (progress.stopped()) break;
  }
  return { ids, nextLease, waiting, parents };
}

/**
 * Changes jobs step by step. After a failure, a second call with the same parts goes on with the step that failed.
 * @param {string} done
 * @param {Part[]} parts
 * @param {Progress} progress
 * @param {number} [wanted] how many can change, if not all
 * @returns {Promise<string>}
 */
export async function steps(done, parts, progress, wanted) {
  const sum = (/** @type {(part: Part) => number} */ of) => parts.reduce((all, part) => all + of(part), 0);
  const [all, seen, changed] = [sum(({ ids }) => ids.length), () => sum((it) => it.seen), () => sum((it) => it.changed)];
  try {
    for (const part of parts) {
      const { request } = part;
      while (part.seen < part.ids.length && !progress.stopped()) {
        progress.report([h("progress", { value: seen(), max: all }), `${done} ${count(changed())} of ${count(all)}…`]);
        const ids = part.ids.slice(part.seen, part.seen + STEP);
        /** @type {{ changed?: number, moved?: number, skipped?: number, leftDead?: Queues.LeftDead[] }} */
        const answer = request.action
          ? await call("ChangeItems", { ...request, ids })
          : await call("MoveItemsById", { queue: request.queue, ids, mode: request.mode });
        part.changed += answer.changed ?? answer.moved ?? 0;
        part.responses = [...(part.responses ?? []), answer];
        part.seen += ids.length;
      }
    }
  } catch (error) {
    throw changed() > 0 && error instanceof Error
      ? new Error(`${done} ${counted(changed(), "job")}, then: ${error.message}`)
      : error;
  }
  const expected = wanted ?? all;
  if (changed() >= expected) return `${done} ${counted(changed(), "job")}.`;
  const also = parts.every(({ request }) => request.action) ? "" : ", their source is gone, or their group holds them back";
  const why = seen() < all ? "You stopped it." : `The others had changed since they were counted${also}.`;
  const left = new LeftDead();
  for (const response of parts.flatMap(({ responses = [] }) => responses)) left.add(response);
  // The choice reaches only those that are still dead.
  if (seen() === all && parts.every(({ request }) => !request.mode)) {
    left.offerChoice((mode, task) => {
      const again = parts.map(({ request, ids }) => ({ request: { ...request, mode }, ids, seen: 0, changed: 0 }));
      return steps(done, again, task, left.count);
    });
  }
  const reasons = [left.text(), changed() + left.count < expected && why].filter(Boolean);
  return `${done} ${count(changed())} of ${counted(expected, "job")}. ${reasons.join(" ")}`;
}

/** @param {number} parents */
export function parentNote(parents) {
  return parents > 0 && h("p", {}, `This includes ${counted(parents, "parent")}. Descendants follow, in all queues.`);
}

/**
 * @param {Change} change but no retry: see retry.js
 * @param {string} queue
 * @param {Filter} filter
 */
export async function changeAll(change, queue, filter) {
  const wanted = itemFilter(filter, change.states);
  const found = await meanwhile("Counting the jobs", (progress) => collect(queue, wanted, progress));
  if (!found) return;
  if (change === CHANGES.runNow) found.ids = found.ids.filter((id) => !found.waiting.has(id));
  const state = filter.state ?? (change.states.length === 1 ? change.states[0] : undefined);
  const noun = filter.source !== undefined ? "dead letter" : state ? `${state} job` : "job";
  if (found.ids.length === 0) return announce(`There are no such ${noun}s to ${change.verb.toLowerCase()}.`);

  // An item that has run since the count is not run twice. It can also have another error now.
  const unlessRun = !change.destroys || filter.error !== undefined || filter.pattern !== undefined;
  const request = { queue, action: change.action, states: wanted.states, beforeLease: unlessRun ? found.nextLease : undefined };
  const question = {
    title: [`${change.verb} ${counted(found.ids.length, noun)} of `, line(queue), change === CHANGES.runNow ? " now?" : "?"],
    content: [
      facts(filterFacts(filter)),
      h("p", {}, change.effect),
      change === CHANGES.runNow
        ? found.waiting.size > 0 && h("p", {}, `This leaves out ${counted(found.waiting.size, "waiting parent")}.`)
        : parentNote(found.parents),
    ],
    destroys: change.destroys,
  };
  const words = change === CHANGES.cancel ? { verb: "Cancel them", decline: "Keep them" } : { verb: change.verb };
  const parts = [{ request, ids: found.ids, seen: 0, changed: 0 }];
  ask({ ...question, ...words }, (progress) => steps(change.done, parts, progress));
}

/**
 * The changes that can apply to the items of a filter.
 * @param {Matches} matches
 */
export function changesFor({ states: present, letters, timed }) {
  /** @param {Change} change */
  const applies = ({ states }) => states.length === 0 || states.some((state) => present.includes(state));
  return Object.values(CHANGES).filter(
    (change) => applies(change) && (letters || change !== CHANGES.sendBack) && (timed || change !== CHANGES.runNow),
  );
}
