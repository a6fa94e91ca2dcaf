// Cancels or retries one job. The server takes its flow along.

import { call, pages, stateOf } from "./api.js";
import { CHANGES } from "./bulk.js";
import { announce, ask, failure } from "./dialog.js";
import { h } from "./dom.js";
import { lostText } from "./flow.js";
import { counted } from "./format.js";
import { LeftDead } from "./left-dead.js";
import { children, childrenOf } from "./progress.js";
import { line } from "./text.js";

/** @typedef {import("./left-dead.js").Mode} Mode */

/** @type {Record<Mode, string>} */
const ACTIONS = { RETRY_MODE_RESUME: "ACTION_RESUME", RETRY_MODE_RESTART: "ACTION_RESTART" };

/**
 * @param {import("./bulk.js").Change} change
 * @param {Queues.JobId} job
 * @param {Mode} [mode]
 * @returns {Promise<string>}
 */
async function changeFlow(change, job, mode) {
  const { action, verb, done } = change;
  const left = new LeftDead();
  let [jobs, below, unreached] = [0, 0, 0];
  const outcome = () => (jobs === 1 && below === 0 ? `${done} job ${job.id}` : `${done} ${counted(jobs + below, "job")}`);
  try {
    for await (const page of pages("ChangeFlow", { ...job, action: mode ? ACTIONS[mode] : action })) {
      jobs += Number(page.jobs ?? 0);
      // A new start removes them.
      below += mode === "RETRY_MODE_RESTART" ? 0 : Number(page.descendants ?? 0);
      unreached += Number(page.unreached ?? 0);
      left.add(page);
    }
  } catch (error) {
    dispatchEvent(new Event("acted"));
    throw jobs + below > 0 && error instanceof Error ? new Error(`${outcome()}, then: ${error.message}`) : error;
  }
  if (unreached > 0) {
    // The dialog stays open, and the page behind it must show what has changed.
    dispatchEvent(new Event("acted"));
    throw new Error(`${outcome()}, but not ${children(unreached)}. You need the permission manage on their queues.`);
  }
  if (!mode) left.offerChoice((chosen) => changeFlow(change, job, chosen));
  const result = [jobs + below > 0 && `${outcome()}.`, left.text()].filter(Boolean).join(" ");
  return result || `Job ${job.id} has nothing to ${verb.toLowerCase()} any more.`;
}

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
  ask({ title, content, verb: "Cancel it", decline: "Keep it", destroys: true }, () => changeFlow(CHANGES.cancel, { queue, id }));
}

/**
 * Asks first if the job has children.
 * @param {string} queue
 * @param {Item} item
 */
export function retryJob(queue, item) {
  const { id } = item;
  const retry = () => changeFlow(CHANGES.retry, { queue, id });
  if (childrenOf(item).stored === 0) return void retry().catch(failure).then(announce);
  const reach =
    stateOf(item) === "dead"
      ? "This retries the job, its dead ancestors, and the descendants that have failed or ended with it."
      : "This retries its descendants that have failed.";
  const content = h("p", {}, reach, " Finished jobs run again only if a failure handler has undone them.", lostText(item));
  ask({ title: [`Retry the flow of job ${id} of `, line(queue), "?"], content, verb: "Retry" }, retry);
}

/**
 * @param {string} queue that has the dead letter
 * @param {string} id
 */
export function retryLetter(queue, id) {
  /** @type {(mode?: Mode) => Promise<string>} */
  const moveBack = async (mode) => {
    const response = await call("MoveItemsById", { queue, ids: [id], mode });
    if (response.moved) return `Retried job ${id}.`;
    const left = new LeftDead();
    left.add(response);
    if (!mode) left.offerChoice(moveBack);
    return left.text() || `Job ${id} was not retried: it or its source is gone, or a worker has it or its group.`;
  };
  void moveBack().catch(failure).then(announce);
}
