// Actions on a queue, an item or a key. Those that destroy ask first. bulk.js has the actions on a filter, and
// flow-actions.js the retry and the cancel of a job.

import { call, STATES, stateName, stateOf } from "./api.js";
import { CHANGES } from "./bulk.js";
import { announce, ask, failure } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted, seconds } from "./format.js";
import { entered } from "./parts.js";
import { children, childrenOf } from "./progress.js";
import { loadSettings } from "./settings.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./dialog.js").Task} Task */

const KEYS_AT_ONCE = 1000;

/** @param {() => Promise<Content>} act */
export function atOnce(act) {
  void act().catch(failure).then(announce);
}

/**
 * Repeats a removal until it finds nothing or has done what the user agreed to. Without that bound, a purge would follow
 * producers for ever.
 * @param {Task} task
 * @param {number} agreed how many items the question named
 * @param {() => Promise<number>} step gives how many items it handled
 */
async function repeat(task, agreed, step) {
  let done = 0;
  try {
    for (let more = true; more; ) {
      const handled = await step();
      done += handled;
      task.report(`Removed ${count(done)} of ${count(agreed)}…`);
      more = handled > 0 && done < agreed && !task.stopped();
    }
  } catch (error) {
    throw done > 0 && error instanceof Error ? new Error(`Removed ${counted(done, "job")}, then: ${error.message}`) : error;
  }
  return `Removed ${done < agreed ? `${count(done)} of ${counted(agreed, "job")}` : counted(done, "job")}.`;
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
  ask({ title: [`Remove job ${item.id} of `, line(queue), "?"], content, verb: "Remove", destroys: true }, async () => {
    const { removed } = await call("RemoveItems", { queue, ids: [item.id] });
    return removed ? `Removed job ${item.id}.` : `Job ${item.id} was removed already.`;
  });
}

/**
 * @param {string} queue
 * @param {string} id
 */
export function runNow(queue, id) {
  atOnce(async () => {
    const { changed } = await call("ChangeItems", {
      queue,
      action: "ACTION_RETRY_NOW",
      ids: [id],
      states: [stateName("delayed")],
    });
    return changed ? `Job ${id} is ready now.` : `Job ${id} is no longer delayed.`;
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
export function purge(queue, shown) {
  /** @param {State[]} states */
  const total = (states) => states.reduce((sum, state) => sum + queue[state], 0);
  const choices = [
    h("option", { value: "" }, `all jobs (${count(total(STATES))})`),
    STATES.map((state) => h("option", { value: state, selected: state === shown }, `${state} jobs (${count(queue[state])})`)),
  ];
  const content = [
    h("label", {}, "Remove", h("select", { name: "state" }, choices)),
    h(
      "p",
      {},
      CHANGES.remove.effect,
      " Jobs that arrive meanwhile can be removed, too. Settings, schedules and subscriptions stay.",
    ),
  ];
  ask({ title: ["Purge ", line(queue.name), "?"], content, verb: "Purge", destroys: true }, async (task) => {
    const states = STATES.filter((state) => [state, ""].includes(entered(task.form, "state")));
    const report = await repeat(task, total(states), async () => {
      let removed = 0;
      for (const state of states) {
        if (!task.stopped()) removed += (await call("RemoveItems", { queue: queue.name, state: stateName(state) })).removed ?? 0;
      }
      return removed;
    });
    const freed = states.length === STATES.length && !task.stopped() ? await freeWindow(queue.name) : 0;
    return freed > 0 ? `${report} Freed ${counted(freed, "key")}.` : report;
  });
}

/** Frees the keys of a key window, so that purged items can be sent again. Gives their number. @param {string} queue */
async function freeWindow(queue) {
  let freed = 0;
  for (let more = seconds((await loadSettings(queue)).policy?.keyWindow) > 0; more; ) {
    const { count: keys = 0 } = await call("FreeKey", { queue, oldest: true });
    freed += keys;
    more = keys === KEYS_AT_ONCE;
  }
  return freed;
}
