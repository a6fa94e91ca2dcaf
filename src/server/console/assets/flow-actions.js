// Cancels or retries a job with all its descendants. The server does neither across queues, so the page walks the flow.

import { call, getItem, pages, stateName } from "./api.js";
import { CHANGES, STEP } from "./bulk.js";
import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { lostText } from "./flow.js";
import { listHolders, unlessOutOfReach } from "./flow-search.js";
import { counted } from "./format.js";
import { children, childrenOf } from "./progress.js";
import { line } from "./text.js";

/** @typedef {Queues.JobId} JobId */
/** @typedef {import("./bulk.js").Change} Change */

/** One change on its way through a flow. It keeps a page of jobs for each level. */
class Walk {
  /** @type {Settings[]} */
  holders = [];
  changed = 0;
  /** How many children it could not change. */
  left = 0;

  /**
   * @param {Change} change
   * @param {import("./dialog.js").Progress} progress
   */
  constructor(change, progress) {
    this.change = change;
    this.progress = progress;
  }

  get outcome() {
    return `${this.change.done} ${counted(this.changed, "job")}`;
  }

  #goOn() {
    if (this.progress.stopped()) throw new Error("you stopped it");
    this.progress.report(`${this.outcome}…`);
  }

  /**
   * @param {string} queue
   * @param {string[]} ids
   */
  async apply(queue, ids) {
    const request = { queue, action: this.change.action, states: this.change.states.map(stateName) };
    for (let at = 0; at < ids.length; at += STEP) {
      this.#goOn();
      const { changed = 0 } = await call("ChangeItems", { ...request, ids: ids.slice(at, at + STEP) });
      this.changed += changed;
    }
  }

  /**
   * The pages of a search in all queues that hold children.
   * @param {object} request of FindItems, without a queue
   */
  async *#search(request) {
    for (const { name: queue } of this.holders) {
      try {
        for await (const page of pages("FindItems", { ...request, queue })) {
          this.#goOn();
          yield { queue, ...page };
        }
      } catch (error) {
        unlessOutOfReach(error);
      }
    }
  }

  /**
   * Changes a job's children, and gives their number.
   * @param {JobId} parent
   * @param {Set<string>} spared as QUEUE/ID
   */
  async applyBelow(parent, spared = new Set()) {
    const before = this.changed;
    const filter = { parent, states: this.change.states.map(stateName) };
    for await (const { queue, ids = [] } of this.#search({ filter, idsOnly: true })) {
      const wanted = ids.filter((id) => !spared.has(`${queue}/${id}`));
      await this.apply(queue, wanted).catch(unlessOutOfReach);
    }
    return this.changed - before;
  }

  /**
   * Those of a job's children that have stored children.
   * @param {JobId} parent
   * @param {State[]} states none for all
   */
  async *parentsBelow(parent, states) {
    const filter = { parent, states: states.map(stateName), hasChildren: true };
    for await (const { queue, items = [] } of this.#search({ filter })) {
      yield* items.filter((item) => childrenOf(item).stored > 0).map(({ id }) => ({ queue, id }));
    }
  }
}

/** @param {JobId} job */
async function countsOf({ queue, id }) {
  return childrenOf(await getItem(queue, { id }).catch(unlessOutOfReach));
}

/**
 * Parents come first. Otherwise the end of its children would wake a parent, which could start new ones.
 * @param {Walk} walk
 * @param {JobId} parent which is dead
 */
async function cancelBelow(walk, parent) {
  await walk.applyBelow(parent);
  // A child can have added siblings meanwhile, also in a queue that held no children.
  for (let stuck = false; ; ) {
    const { live } = await countsOf(parent);
    if (stuck) walk.left += live;
    if (stuck || live === 0) break;
    walk.holders = await listHolders();
    stuck = (await walk.applyBelow(parent)) === 0;
  }
  for await (const child of walk.parentsBelow(parent, ["dead"])) await cancelBelow(walk, child);
}

/**
 * Children come first. Otherwise a parent would run, find them dead, and die again.
 * @param {Walk} walk
 * @param {JobId} parent
 * @returns {Promise<boolean>} whether all its dead children were retried
 */
async function retryBelow(walk, parent) {
  /** @type {Set<string>} */
  const spared = new Set();
  for await (const child of walk.parentsBelow(parent, [])) {
    if (!(await retryBelow(walk, child))) spared.add(`${child.queue}/${child.id}`);
  }
  const { dead } = await countsOf(parent);
  const retried = dead > 0 ? await walk.applyBelow(parent, spared) : 0;
  // Somebody else can have retried the others.
  const left = retried < dead ? Math.min(dead - retried, (await countsOf(parent)).dead) : 0;
  walk.left += left;
  return left === 0;
}

/**
 * @param {Change} change
 * @param {string} rest what became of the children that were left
 * @param {(walk: Walk) => Promise<void>} steps
 * @returns {(progress: import("./dialog.js").Progress) => Promise<string>}
 */
function walking(change, rest, steps) {
  return async (progress) => {
    const walk = new Walk(change, progress);
    try {
      await steps(walk);
      if (walk.left === 0) return walk.changed > 0 ? `${walk.outcome}.` : `The flow has no jobs to ${change.verb.toLowerCase()}.`;
    } catch (error) {
      dispatchEvent(new Event("acted"));
      throw walk.changed > 0 && error instanceof Error ? new Error(`${walk.outcome}, then: ${error.message}`) : error;
    }
    // The dialog stays open, and the page behind it must show what has changed.
    dispatchEvent(new Event("acted"));
    const need = "You need the permissions read and manage on each queue of the flow.";
    throw new Error(`${walk.outcome}, but not ${children(walk.left)}. ${rest} ${need}`);
  };
}

/**
 * @param {string} queue
 * @param {Item} item
 */
export function cancelFlow(queue, item) {
  const { id } = item;
  const reach = `This cancels the job, its ${children(childrenOf(item).live, "live")} and all jobs below them. `;
  const content = h("p", {}, reach, CHANGES.cancel.effect, item.child && " Its parent goes on, with a dead child.");
  const title = [`Cancel the flow of job ${id} of `, line(queue), "?"];
  const act = walking(CHANGES.cancel, "That part goes on.", async (walk) => {
    await walk.apply(queue, [id]);
    walk.holders = await listHolders();
    await cancelBelow(walk, { queue, id });
  });
  ask({ title, content, verb: "Cancel it", decline: "Keep it", destroys: true }, act);
}

/**
 * @param {string} queue
 * @param {Item} item
 */
export function retryFlow(queue, item) {
  const { id } = item;
  const reach = "This retries its dead jobs at every depth, cancelled ones too. Parents go on from their checkpoints.";
  const content = h("p", {}, reach, " Finished jobs do not run again.", lostText(item));
  const act = walking(CHANGES.retry, "The jobs above that part were not retried.", async (walk) => {
    walk.holders = await listHolders();
    if (await retryBelow(walk, { queue, id })) await walk.apply(queue, [id]);
  });
  ask({ title: [`Retry the flow of job ${id} of `, line(queue), "?"], content, verb: "Retry" }, act);
}
