// Actions on all jobs of a filter.

import { askAndChange, sum } from "./change.js";
import { h } from "./dom.js";
import { filterFacts, itemFilter } from "./filter.js";
import { counted } from "./format.js";
import { facts } from "./parts.js";
import { line } from "./text.js";

/** @typedef {import("./filter.js").Filter} Filter */

/**
 * @typedef {object} Change
 * @property {string} change as ChangeJobs names it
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

/** @type {Record<"retry" | "sendBack" | "runNow" | "cancel" | "remove", Change>} */
export const CHANGES = {
  retry: {
    change: "CHANGE_RETRY",
    states: ["dead"],
    label: "Retry these…",
    verb: "Retry",
    done: "Retried",
    effect: "Each returns with its whole flow, once its failure handlers have ended. Their attempts count from 0.",
    destroys: false,
  },
  sendBack: {
    change: "CHANGE_MOVE",
    states: ["ready"],
    label: "Retry the dead letters…",
    verb: "Retry",
    done: "Retried",
    effect: "They go back to the queues in which they died, with new ids. Their attempts count from 0.",
    destroys: false,
  },
  runNow: {
    change: "CHANGE_RETRY_NOW",
    states: ["delayed"],
    label: "Run these now…",
    verb: "Run",
    done: "Ended the delay of",
    effect: "They become ready now, and keep their count of attempts.",
    destroys: false,
  },
  cancel: {
    change: "CHANGE_CANCEL",
    states: ["ready", "leased", "delayed"],
    label: "Cancel these…",
    verb: "Cancel",
    done: "Cancelled",
    effect: "They become dead, and can be retried. The workers of those that run are told to stop.",
    destroys: true,
  },
  remove: {
    change: "CHANGE_REMOVE",
    states: [],
    label: "Remove these…",
    verb: "Remove",
    done: "Removed",
    effect:
      "This cannot be undone. A job that is not dead gets no failure handler. One that others wait for stays visible until they are done.",
    destroys: true,
  },
};

/** What a question must add to the count of its jobs. @param {Queues.ChangeJobsResponse[]} dries */
export function notes(dries) {
  const [parents, sleeping] = [sum(dries, "parents"), sum(dries, "sleeping")];
  const owners = [...new Set(dries.flatMap(({ keyOwners = [] }) => keyOwners))];
  const names = owners.map((owner, place) => [place > 0 && ", ", owner ? line(owner) : "no task"]);
  return [
    parents > 0 && h("p", {}, `This includes ${counted(parents, "parent")}. Descendants follow, in all queues.`),
    sleeping > 0 && h("p.warning", {}, `This ends the sleep of ${counted(sleeping, "job")}, which cannot be undone.`),
    owners.length > 1 && h("p.warning", {}, "This key has jobs of several tasks or topics: ", names, "."),
  ];
}

/**
 * @param {Change} change but no retry: see retry.js
 * @param {string} queue
 * @param {Filter} filter
 */
export function changeAll(change, queue, filter) {
  const state = filter.state ?? (change.states.length === 1 ? change.states[0] : undefined);
  const noun = filter.source !== undefined ? "dead letter" : state ? `${state} job` : "job";
  const isNow = change === CHANGES.runNow;
  const request = { queue, change: change.change, filter: itemFilter(filter, change.states), withoutLetters: true };
  return askAndChange(change.done, request, (dry) => ({
    title: [`${change.verb} ${counted(sum([dry], "found"), noun)} of `, line(queue), isNow ? " now?" : "?"],
    // No descendant runs earlier with its parent.
    content: [facts(filterFacts(filter)), h("p", {}, change.effect), notes([isNow ? { ...dry, parents: "0" } : dry])],
    destroys: change.destroys,
    ...(change === CHANGES.cancel ? { verb: "Cancel them", decline: "Keep them" } : { verb: change.verb }),
  }));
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
