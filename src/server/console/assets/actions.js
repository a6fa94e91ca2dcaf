// Actions on a queue, an item or a key. Those that destroy ask first. bulk.js has the actions on a filter, and
// flow-actions.js the retry and the cancel of a job.

import { call, STATES, stateName, stateOf } from "./api.js";
import { CHANGES } from "./bulk.js";
import { askAndChange, carryOut, dryRun, sum, UNSEEN } from "./change.js";
import { announce, ask, failure, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { entered } from "./parts.js";
import { children, childrenOf } from "./progress.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

/** @param {() => Promise<Content>} act */
export function atOnce(act) {
  void act().catch(failure).then(announce);
}

/**
 * The request for a job where its page shows it, and not for the dead letter that it can have become since.
 * @param {import("./bulk.js").Change} change
 * @param {string} queue
 * @param {string} id
 * @returns {import("./change.js").Request}
 */
export function forJob({ change }, queue, id) {
  return { queue, change, ids: [id], withoutLetters: true };
}

/**
 * @param {string} queue
 * @param {boolean} paused
 */
export function pause(queue, paused) {
  atOnce(async () => {
    const now = (await call("SetQueue", { queue, paused, overrideDeclared: true })).queue;
    // An override would hide the change.
    if (!!now.paused !== paused) await call("SetQueue", { queue, clearOverrides: ["paused"] });
    return [paused ? "Paused " : "Resumed ", line(queue), "."];
  });
}

/**
 * @param {string} queue
 * @param {Item} item
 */
export function removeItem(queue, item) {
  const { stored } = childrenOf(item);
  const content = h(
    "p",
    {},
    CHANGES.remove.effect,
    stateOf(item) === "leased" && " Its worker loses the lease.",
    stored > 0 && ` This removes its ${children(stored)} too.`,
    item.child && " Its parent gets no result from it, which can fail the flow permanently.",
  );
  const question = { title: [`Remove job ${item.id} of `, line(queue), "?"], content, verb: "Remove", destroys: true };
  return askAndChange(CHANGES.remove.done, forJob(CHANGES.remove, queue, item.id), () => question);
}

/**
 * @param {string} queue
 * @param {string} id
 */
export function runNow(queue, id) {
  atOnce(async () => {
    // Without the state, this change would also retry a job that is dead by now.
    const plan = await dryRun({ ...forJob(CHANGES.runNow, queue, id), filter: { states: [stateName("delayed")] } }, UNSEEN);
    if (!plan.dry.found) return `Job ${id} no longer waits for a time.`;
    return carryOut(CHANGES.runNow.done, [plan], UNSEEN);
  });
}

/**
 * @param {string} queue
 * @param {string} key
 */
export function freeKey(queue, key) {
  const content = h("p", {}, "The next push with this key is stored, so its job can run a second time.");
  ask({ title: ["Free the key ", line(key), "?"], content, verb: "Free", destroys: true }, async () => {
    const { freed } = await call("FreeKey", { queue, key });
    return freed ? ["Freed the key ", line(key), "."] : ["The key ", line(key), " was no longer kept."];
  });
}

/**
 * @param {QueueRow} queue
 * @param {State | undefined} shown the state that is offered first
 */
export async function purge({ name: queue }, shown) {
  const states = [undefined, ...STATES];
  /** Only a request without a filter frees the keys of a key window. @param {State | undefined} state */
  const request = (state) => ({
    queue,
    change: CHANGES.remove.change,
    filter: state && { states: [stateName(state)] },
    withoutLetters: true,
  });
  const plans = await meanwhile("Counting the jobs", async (progress) => {
    const all = [];
    for (const state of states) all.push(await dryRun(request(state), progress));
    return all;
  });
  if (!plans) return;
  const choices = states.map((state, place) =>
    h(
      "option",
      { value: state ?? "", selected: state === shown },
      `${state ?? "all"} jobs (${count(sum([plans[place]?.dry], "found"))})`,
    ),
  );
  const content = [
    h("label", {}, "Remove", h("select", { name: "state" }, choices)),
    h("p", {}, CHANGES.remove.effect, " Jobs that arrive from now on stay. So do settings, schedules and subscriptions."),
  ];
  ask({ title: ["Purge ", line(queue), "?"], content, verb: "Purge", destroys: true }, (task) => {
    const chosen = plans.filter((_, place) => (states[place] ?? "") === entered(task.form, "state"));
    return carryOut(CHANGES.remove.done, chosen, task);
  });
}
