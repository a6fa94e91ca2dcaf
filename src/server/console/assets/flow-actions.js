// Cancels or retries a job with all its descendants.

import { pages } from "./api.js";
import { CHANGES, keysUsed } from "./bulk.js";
import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { lostText } from "./flow.js";
import { counted } from "./format.js";
import { children, childrenOf } from "./progress.js";
import { line } from "./text.js";

/**
 * @param {import("./bulk.js").Change} change
 * @param {Queues.JobId} job
 * @param {string} rest what became of the children that were left
 * @returns {(progress: import("./dialog.js").Progress) => Promise<string>}
 */
function changing({ action, verb, done }, job, rest) {
  return async (progress) => {
    let [changed, left, skipped] = [0, 0, 0];
    const outcome = () => `${done} ${counted(changed, "job")}`;
    try {
      for await (const page of pages("ChangeFlow", { ...job, action })) {
        changed += Number(page.jobs ?? 0) + Number(page.descendants ?? 0);
        left += Number(page.unreached ?? 0);
        skipped += Number(page.skipped ?? 0);
        if (page.nextPageToken && progress.stopped()) throw new Error("you stopped it");
        progress.report(`${outcome()}…`);
      }
      if (left === 0 && skipped > 0) throw new Error(keysUsed(skipped));
      if (left === 0) return changed > 0 ? `${outcome()}.` : `The flow has no jobs to ${verb.toLowerCase()}.`;
    } catch (error) {
      dispatchEvent(new Event("acted"));
      throw changed > 0 && error instanceof Error ? new Error(`${outcome()}, then: ${error.message}`) : error;
    }
    // The dialog stays open, and the page behind it must show what has changed.
    dispatchEvent(new Event("acted"));
    throw new Error(`${outcome()}, but not ${children(left)}. ${rest} You need the permission manage on each queue of the flow.`);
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
  const act = changing(CHANGES.cancel, { queue, id }, "That part goes on.");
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
  const act = changing(CHANGES.retry, { queue, id }, "The retry has stopped there, because the parents would only die again.");
  ask({ title: [`Retry the flow of job ${id} of `, line(queue), "?"], content, verb: "Retry" }, act);
}
