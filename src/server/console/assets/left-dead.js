// What the server has left out or left dead, in its words, and the choice that it can ask for.

import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { counted } from "./format.js";
import { entered } from "./parts.js";
import { line } from "./text.js";

/** @typedef {"RETRY_MODE_RESUME" | "RETRY_MODE_RESTART"} Mode */

/** The server does not guess what a failure handler has undone. */
const OPEN = ["REASON_UNDOES_NOT_SET", "REASON_NOT_UNDONE"];

/** @type {[Mode, string][]} */
const MODES = [
  ["RETRY_MODE_RESUME", "Resume: the saved steps count as done, and do not run again"],
  ["RETRY_MODE_RESTART", "Start again: all steps run again, and the children, results and signals are removed"],
];

/** @param {Queues.LeftDead} left */
function staysDead({ count = 0, message = "" }) {
  return `${counted(count, "job")} ${count === 1 ? "stays dead" : "stay dead, for example"}: ${message}`;
}

/** @param {string} message */
function sentence(message) {
  return line(message.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, "."), 1000);
}

/** One sentence for each reason, with a space before it. @param {Queues.ChangeJobsResponse[]} responses */
export function remarks(responses) {
  const messages = responses.flatMap(({ leftOut = [], skipped, leftDead }) => {
    // While an upgrade is held, the server gives no reason, and has only this one.
    const dead = leftDead ?? (skipped ? [{ count: Number(skipped), message: "another job has used its key since" }] : []);
    return [...dead.map(staysDead), ...leftOut.map(({ message }) => message)];
  });
  return [...new Set(messages)].map((message) => [" ", sentence(message)]);
}

/**
 * Asks how the jobs must go on, if that is why they stay dead.
 * @param {Queues.ChangeJobsResponse[]} responses
 * @param {(mode: Mode, progress: import("./dialog.js").Progress) => Promise<import("./dom.js").Content>} retry
 */
export function offerChoice(responses, retry) {
  const open = responses.flatMap(({ leftDead = [] }) => leftDead).filter(({ reason = "" }) => OPEN.includes(reason));
  const amount = open.reduce((sum, { count = 0 }) => sum + count, 0);
  const content = [
    open.map((left) => h("p", {}, sentence(staysDead(left)))),
    MODES.map(([value, label]) =>
      h("label.check", {}, h("input", { type: "radio", name: "mode", value, required: true }), label),
    ),
  ];
  const question = { title: `Resume ${counted(amount, "job")}, or start again?`, content, verb: "Retry", decline: "Leave dead" };
  // The dialog of the first retry closes first.
  if (amount > 0) setTimeout(() => ask(question, (task) => retry(/** @type {Mode} */ (entered(task.form, "mode")), task)));
}
