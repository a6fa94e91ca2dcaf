// Actions on queues and items. Those that destroy, or that touch many items, ask first.

import { call, read, STATES, stateName, stateOf } from "./api.js";
import { announce, ask, failure } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted } from "./format.js";
import { entered } from "./parts.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./dialog.js").Task} Task */

const FOR_GOOD = "This cannot be undone.";
const AGAIN = "They become ready, and their attempts count from 0.";
// The most items that a call lists or retries, and the most ids that it takes.
const PAGE = 1000;
const MOST_IDS = 100;

/** @param {() => Promise<Content>} act */
function atOnce(act) {
  void act().catch(failure).then(announce);
}

/**
 * Repeats a step until it finds nothing or has done what the user agreed to. Without that bound, a purge would follow
 * producers for ever.
 * @param {Task} task
 * @param {"Retried" | "Removed"} verb
 * @param {number} agreed how many items the question named
 * @param {() => Promise<number>} step gives how many items it handled
 */
async function repeat(task, verb, agreed, step) {
  let done = 0;
  try {
    for (let more = true; more; ) {
      const handled = await step();
      done += handled;
      task.report(`${verb} ${count(done)} of ${count(agreed)}…`);
      more = handled > 0 && done < agreed && !task.stopped();
    }
  } catch (error) {
    throw done > 0 && error instanceof Error ? new Error(`${verb} ${counted(done, "item")}, then: ${error.message}`) : error;
  }
  return `${verb} ${done < agreed ? `${count(done)} of ${counted(agreed, "item")}` : counted(done, "item")}.`;
}

/**
 * @param {string} queue
 * @param {boolean} paused
 */
export function pause(queue, paused) {
  atOnce(async () => {
    await call("SetQueue", { queue, paused });
    return [paused ? "Paused " : "Resumed ", line(queue), "."];
  });
}

/**
 * @param {string} queue
 * @param {string} id
 */
export function retryItem(queue, id) {
  atOnce(async () => {
    const { retried } = await call("RetryItems", { queue, ids: [id] });
    return retried ? `Retried item ${id}.` : `Item ${id} is no longer dead.`;
  });
}

/**
 * @param {string} queue
 * @param {Item} item
 */
export function removeItem(queue, item) {
  const content = h("p", {}, FOR_GOOD, stateOf(item) === "leased" && " Its worker loses the lease.");
  ask({ title: [`Remove item ${item.id} of `, line(queue), "?"], content, verb: "Remove", destroys: true }, async () => {
    const { removed } = await call("RemoveItems", { queue, ids: [item.id] });
    return removed ? `Removed item ${item.id}.` : `Item ${item.id} was gone already.`;
  });
}

/**
 * Retries the dead items, each once, and yields how many each call took. A call without ids takes the lowest ones, so a
 * second such call would take those of the first that have died again.
 * @param {QueueRow} queue
 */
async function* retrySteps({ name: queue, dead, may }) {
  if (dead <= PAGE || !may.read) {
    for (let left = dead; left > 0; left -= PAGE) yield (await call("RetryItems", { queue })).retried ?? 0;
    return;
  }
  let pageToken = "";
  do {
    const page = await call("ListItems", { queue, state: stateName("dead"), pageSize: PAGE, pageToken });
    const ids = (page.items ?? []).map(({ id }) => id);
    while (ids.length > 0) {
      const { retried } = await call("RetryItems", { queue, ids: ids.splice(0, MOST_IDS) });
      // Somebody else can have been faster with these. More can follow.
      if (retried) yield retried;
    }
    pageToken = page.nextPageToken ?? "";
  } while (pageToken);
}

/** @param {QueueRow} queue */
export function retryAll(queue) {
  const title = [`Retry ${counted(queue.dead, "dead item")} of `, line(queue.name), "?"];
  ask({ title, content: h("p", {}, AGAIN), verb: "Retry" }, (task) => {
    const steps = retrySteps(queue);
    return repeat(task, "Retried", queue.dead, async () => (await steps.next()).value ?? 0);
  });
}

/**
 * Retries or removes the dead items that have one error.
 * @param {"retry" | "remove"} action
 * @param {string} queue
 * @param {ErrorGroup} group
 */
export function actOnGroup(action, queue, group) {
  const destroys = action === "remove";
  const verb = destroys ? "Remove" : "Retry";
  const content = [h("p.mono", {}, line(group.error, 300)), h("p", {}, destroys ? FOR_GOOD : AGAIN)];
  ask(
    { title: [`${verb} ${counted(group.count, "dead item")} of `, line(queue), " with this error?"], content, verb, destroys },
    (task) => {
      /** @type {Set<number>} */
      const handled = new Set();
      return repeat(task, destroys ? "Removed" : "Retried", group.count, async () => {
        // The replica names 100 ids at a time. They are read now, because an item may have been retried since the question.
        const { errors } = await read("queue.json", { name: queue });
        const named = errors.find(({ error }) => error === group.error)?.ids ?? [];
        const ids = named.filter((id) => !handled.has(id)).slice(0, group.count - handled.size);
        // RetryItems without ids would retry all.
        if (ids.length === 0) return 0;
        for (const id of ids) handled.add(id);
        if (destroys) return (await call("RemoveItems", { queue, ids })).removed ?? 0;
        return (await call("RetryItems", { queue, ids })).retried ?? 0;
      });
    },
  );
}

/**
 * @param {QueueRow} queue
 * @param {State | undefined} shown the state that is offered first
 */
export function purge(queue, shown) {
  /** @param {State[]} states */
  const total = (states) => states.reduce((sum, state) => sum + queue[state], 0);
  const choices = [
    h("option", { value: "" }, `all items (${count(total(STATES))})`),
    STATES.map((state) => h("option", { value: state, selected: state === shown }, `${state} items (${count(queue[state])})`)),
  ];
  const content = [
    h("label", {}, "Remove", h("select", { name: "state" }, choices)),
    h("p", {}, FOR_GOOD, " Items that arrive meanwhile can be removed, too. Settings and schedules stay."),
  ];
  ask({ title: ["Purge ", line(queue.name), "?"], content, verb: "Purge", destroys: true }, (task) => {
    const states = STATES.filter((state) => [state, ""].includes(entered(task.form, "state")));
    return repeat(task, "Removed", total(states), async () => {
      let removed = 0;
      for (const state of states) {
        if (!task.stopped()) removed += (await call("RemoveItems", { queue: queue.name, state: stateName(state) })).removed ?? 0;
      }
      return removed;
    });
  });
}
