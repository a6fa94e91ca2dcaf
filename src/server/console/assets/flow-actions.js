// Cancels or retries one job. The server takes its flow along.

import { atOnce, forJob } from "./actions.js";
import { stateOf } from "./api.js";
import { CHANGES } from "./bulk.js";
import { askAndChange, carryOut, UNSEEN } from "./change.js";
import { h } from "./dom.js";
import { lostText } from "./flow.js";
import { children, childrenOf } from "./progress.js";
import { line } from "./text.js";

/**
 * @param {string} queue
 * @param {Item} item
 */
export function cancelJob(queue, item) {
  const { id } = item;
  const { live, stored } = childrenOf(item);
  const effect =
    stored > 0
      ? [`This cancels the job, its ${children(live, "live")} and all jobs below them. `, CHANGES.cancel.effect]
      : [stateOf(item) === "leased" && "Its worker is told to stop. ", "It becomes dead, and can be retried."];
  const content = h("p", {}, effect, item.child && " Its parent goes on, with a dead child.");
  const title = [`Cancel ${stored > 0 ? "the flow of " : ""}job ${id} of `, line(queue), "?"];
  const request = { ...forJob(CHANGES.cancel, queue, id), withDescendants: true };
  const question = { title, content, verb: "Cancel it", decline: "Keep it", destroys: true };
  return askAndChange(CHANGES.cancel.done, request, () => question);
}

/**
 * Asks first if the job has children.
 * @param {string} queue
 * @param {Item} item
 */
export function retryJob(queue, item) {
  const { id } = item;
  const request = { ...forJob(CHANGES.retry, queue, id), withDescendants: true };
  if (childrenOf(item).stored === 0) return retryAtOnce(request);
  const reach =
    stateOf(item) === "dead"
      ? "This retries the job, its dead ancestors, and the descendants that have failed or ended with it."
      : "This retries its descendants that have failed.";
  const content = h("p", {}, reach, " Finished jobs run again only if a failure handler has undone them.", lostText(item));
  const question = { title: [`Retry the flow of job ${id} of `, line(queue), "?"], content, verb: "Retry" };
  return askAndChange(CHANGES.retry.done, request, () => question);
}

/**
 * @param {string} queue that has the dead letter
 * @param {string} id
 */
export function retryLetter(queue, id) {
  retryAtOnce(forJob(CHANGES.sendBack, queue, id));
}

/** @param {import("./change.js").Request} request */
function retryAtOnce(request) {
  atOnce(() => carryOut(CHANGES.retry.done, [{ request, dry: {} }], UNSEEN));
}
