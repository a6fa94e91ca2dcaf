// Finds the jobs of a flow. A parent only counts its children, so they are searched in the queues that hold any.

import { call, getItem, hasReason, pages, read, stateName, stateOf } from "./api.js";
import { childrenOf } from "./progress.js";

/** @typedef {Queues.JobId} JobId */

/**
 * A job's children of one state in one queue.
 * @typedef {object} Share
 * @property {string} queue
 * @property {State} state
 * @property {number} count
 * @property {boolean} more whether counting ended early
 * @property {number} parents how many of them have started children; infinite if that is unknown
 * @property {Item[]} items the first few
 * @property {QueueRow} [status] of the queue, if they are ready
 */

/**
 * @typedef {object} Branch
 * @property {Share[]} shares the dead ones first
 * @property {number} missing how many stored children are in no share
 * @property {boolean} cut whether the search ended at one of its limits
 */

/** @type {State[]} */
const ORDER = ["dead", "leased", "delayed", "ready"];
const ROWS_PER_STATE = 5;
const MOST_COUNTED = 10_000;
const MOST_QUEUES = 50;
const MOST_ANCESTORS = 10;

/** The queues that hold children of any job. Only those on which the caller has a permission are listed. */
export async function listHolders() {
  /** @type {Settings[]} */
  const holders = [];
  for await (const { queues = [] } of pages("ListQueues", { pageSize: 1000 })) {
    holders.push(...queues.filter((queue) => Number(queue.children ?? 0) > 0));
  }
  return holders;
}

/** A flow can reach into queues that are closed to the caller, or that were just deleted. @param {unknown} error */
function unlessOutOfReach(error) {
  if (!hasReason(error, "RIGHT_MISSING", "QUEUE_NOT_FOUND")) throw error;
  return undefined;
}

/**
 * @param {JobId} parent
 * @param {string} queue
 * @param {State} state
 * @param {number} rows how many items are wanted
 * @returns {Promise<Share>}
 */
async function loadShare(parent, queue, state, rows) {
  const request = { queue, filter: { parent, states: [stateName(state)] } };
  /** @type {Share} */
  const share = { queue, state, count: 0, more: false, parents: 0, items: [] };
  for await (const { ids = [] } of pages("FindItems", { ...request, idsOnly: true })) {
    share.count += ids.length;
    share.more = share.count > MOST_COUNTED;
    if (share.more) break;
  }
  share.count = Math.min(share.count, MOST_COUNTED);
  const pageSize = Math.min(rows, share.count);
  for await (const { items = [] } of pageSize > 0 ? pages("FindItems", { ...request, pageSize }) : []) {
    share.items = [...share.items, ...items].slice(0, pageSize);
    if (share.items.length === pageSize) break;
  }
  if (share.count > 0) {
    const page = await call("FindItems", { queue, filter: { ...request.filter, hasChildren: true }, idsOnly: true });
    share.parents = page.nextPageToken ? Number.POSITIVE_INFINITY : (page.ids?.length ?? 0);
  }
  if (state === "ready" && share.count > 0) share.status = (await read("queue.json", { name: queue })).queue;
  return share;
}

/**
 * @param {string} queue
 * @param {Item} item a parent in that queue
 * @param {Settings[]} holders
 * @returns {Promise<Branch>}
 */
export async function loadBranch(queue, item, holders) {
  const { live, dead, stored } = childrenOf(item);
  const ownFirst = holders.toSorted((one, other) => Number(other.name === queue) - Number(one.name === queue));
  /** @type {Share[]} */
  const shares = [];
  let [found, searched] = [0, 0];
  for (const { name } of ownFirst.slice(0, MOST_QUEUES)) {
    if (found >= stored) break;
    searched += 1;
    const searches = ORDER.filter((state) => (state === "dead" ? dead : live) > 0).map((state) => {
      const shown = shares.flatMap(({ items }) => items).filter((child) => stateOf(child) === state);
      return loadShare({ queue, id: item.id }, name, state, ROWS_PER_STATE - shown.length);
    });
    for (const share of (await Promise.all(searches).catch(unlessOutOfReach)) ?? []) {
      if (share.count > 0) shares.push(share);
      found += share.count;
    }
  }
  shares.sort((one, other) => ORDER.indexOf(one.state) - ORDER.indexOf(other.state));
  // Children that have finished meanwhile are not missing.
  const expected = found < stored ? Math.min(stored, childrenOf(await getItem(queue, { id: item.id })).stored) : found;
  return { shares, missing: Math.max(expected - found, 0), cut: searched < holders.length || shares.some(({ more }) => more) };
}

/** A job's parent, then that one's parent, and so on. The last one has no item if it is gone. @param {Item | undefined} item */
export async function loadAncestors(item) {
  /** @type {(JobId & { item: Item | undefined })[]} */
  const ancestors = [];
  for (let next = item?.parent; next && ancestors.length < MOST_ANCESTORS; next = ancestors.at(-1)?.item?.parent) {
    ancestors.push({ ...next, item: await getItem(next.queue, { id: next.id }).catch(unlessOutOfReach) });
  }
  return ancestors;
}
