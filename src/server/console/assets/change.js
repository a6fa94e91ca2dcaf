// The calls of ChangeJobs. A dry run gives the counts for a question, and its token keeps the change to those jobs.

import { call, pages } from "./api.js";
import { announce, ask, meanwhile } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted } from "./format.js";
import { offerChoice, remarks } from "./left-dead.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./dialog.js").Progress} Progress */
/** @typedef {Queues.ChangeJobsResponse} Counts */

/**
 * @typedef {object} Request
 * @property {string} queue
 * @property {string} change
 * @property {object} [filter]
 * @property {[string]} [ids]
 * @property {string} [mode]
 * @property {boolean} [failedOnly]
 * @property {boolean} [withDescendants]
 * @property {boolean} withoutLetters each button must decide that, because they can lie in a queue that its page does not show
 */

/** A request with its dry run, and with the latest response of its change. @typedef {{ request: Request, dry: Counts, last?: Counts }} Plan */

/** For a change that has no dialog. @type {Progress} */
export const UNSEEN = { report() {}, stopped: () => false };

/**
 * @param {(Counts | undefined)[]} responses
 * @param {"found" | "changed" | "descendants" | "parents" | "sleeping" | "freedKeys"} field
 */
export function sum(responses, field) {
  return responses.reduce((all, response) => all + Number(response?.[field] ?? 0), 0);
}

/**
 * @param {Request} request
 * @param {Progress} progress
 * @returns {Promise<Plan>}
 */
export async function dryRun(request, progress) {
  // The server takes an empty filter for a mistake.
  if (Object.values(request.filter ?? {}).every((it) => it === undefined || it.length === 0)) delete request.filter;
  /** @type {Counts} */
  let dry = {};
  for await (dry of pages("ChangeJobs", { ...request, dryRun: true })) {
    progress.report(`Found ${counted(sum([dry], "found"), "job")} so far…`);
    if (progress.stopped()) break;
  }
  return { request, dry };
}

/**
 * Such as "Retried job 7" or "Removed 5 of 8 jobs".
 * @param {string} done
 * @param {Plan[]} plans
 */
function tally(done, plans) {
  const [lasts, dries] = [plans.map((it) => it.last), plans.map((it) => it.dry)];
  const [changed, expected] = [sum(lasts, "changed"), sum(dries, "found")];
  const { ids, mode } = plans[0]?.request ?? {};
  if (!ids) return `${done} ${changed < expected ? `${count(changed)} of ${counted(expected, "job")}` : counted(changed, "job")}`;
  // A new start removes them.
  const below = mode === "RETRY_MODE_RESTART" ? 0 : sum(lasts, "descendants");
  if (below > 0) return `${done} ${counted(changed + below, "job")}`;
  return changed > 0 ? `${done} job ${ids[0]}` : `Job ${ids[0]} did not change`;
}

/**
 * Makes the changes, and says what came of them. After a failure, a second call with the same plans goes on.
 * @param {string} done
 * @param {Plan[]} plans
 * @param {Progress} progress
 * @returns {Promise<Content>}
 */
export async function carryOut(done, plans, progress) {
  const responses = () => plans.flatMap(({ last }) => last ?? []);
  const isDone = (/** @type {Plan} */ { last }) => last && !last.nextPageToken;
  const expected = plans.reduce((all, { dry }) => all + sum([dry], "found"), 0);
  try {
    for (const plan of plans) {
      while (!isDone(plan) && !progress.stopped()) {
        const bar = h("progress", { value: sum(responses(), "found"), max: expected });
        progress.report(
          plan.request.ids ? "Working…" : [bar, `${done} ${count(sum(responses(), "changed"))} of ${count(expected)}…`],
        );
        plan.last = await call("ChangeJobs", { ...plan.request, pageToken: plan.last?.nextPageToken ?? plan.dry.startToken });
      }
    }
  } catch (error) {
    // The dialog stays open, and the page behind it must show what has changed.
    dispatchEvent(new Event("acted"));
    const hasChanged = sum(responses(), "changed") + sum(responses(), "descendants") > 0;
    throw hasChanged && error instanceof Error ? new Error(`${tally(done, plans)}, then: ${error.message}`) : error;
  }
  const freed = sum(responses(), "freedKeys");
  const result = [`${tally(done, plans)}.`, freed > 0 && ` Freed ${counted(freed, "key")}.`, remarks(responses())];
  if (!plans.every(isDone)) return [result, " You stopped it."];
  if (!plans[0]?.request.mode) {
    // The same tokens reach only those of the jobs that are still dead.
    /** @type {(mode: string) => (plan: Plan) => Plan} */
    const again = (mode) => (plan) => ({ request: { ...plan.request, mode }, dry: { ...plan.dry, found: plan.last?.skipped } });
    offerChoice(responses(), (mode, task) => carryOut(done, plans.map(again(mode)), task));
  }
  const hasMissed = !plans[0]?.request.ids && sum(responses(), "found") < expected;
  return [result, hasMissed && " The others had changed since they were counted."];
}

/**
 * Asks with the counts of a dry run, and then changes those jobs.
 * @param {string} done
 * @param {Request} request
 * @param {(dry: Counts) => Parameters<typeof ask>[0]} question
 */
export async function askAndChange(done, request, question) {
  const plan = await meanwhile("Counting the jobs", (progress) => dryRun(request, progress));
  if (!plan) return;
  const said = remarks([plan.dry]);
  if (!plan.dry.found) return announce([request.ids ? `${tally(done, [plan])}.` : "There are no such jobs to change.", said]);
  const { content, ...words } = question(plan.dry);
  ask({ ...words, content: [content, said.length > 0 && h("p.warning", {}, said)] }, (task) => carryOut(done, [plan], task));
}
