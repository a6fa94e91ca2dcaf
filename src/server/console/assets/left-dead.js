// Why the server has left jobs dead at a retry, and the choice that it can ask for.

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
function sentence({ count = 0, message = "" }) {
  return `${counted(count, "job")} ${count === 1 ? "stays dead" : "stay dead, for example"}: ${message.replace(/\.?$/, ".")}`;
}

/** The sum of some responses. */
export class LeftDead {
  count = 0;
  /** One for each reason. @type {Queues.LeftDead[]} */
  #reasons = [];

  /** @param {{ skipped?: number | string, leftDead?: Queues.LeftDead[] }} response */
  add({ skipped = 0, leftDead = [] }) {
    this.count += Number(skipped);
    for (const more of leftDead) {
      const same = this.#reasons.find(({ reason }) => reason === more.reason);
      if (same) same.count = (same.count ?? 0) + (more.count ?? 0);
      else this.#reasons.push(more);
    }
  }

  /** Empty if no job stays dead. */
  text() {
    // While an upgrade is held, the server gives no reason, and has only this one.
    const unexplained = this.count > 0 && this.#reasons.length === 0;
    const reasons = unexplained ? [{ count: this.count, message: "another job has used its key since" }] : this.#reasons;
    return reasons.map(sentence).join(" ");
  }

  /**
   * Asks how the jobs must go on, if that is why they stay dead.
   * @param {(mode: Mode, progress: import("./dialog.js").Progress) => Promise<import("./dom.js").Content>} retry
   */
  offerChoice(retry) {
    const open = this.#reasons.filter(({ reason = "" }) => OPEN.includes(reason));
    const amount = open.reduce((sum, { count = 0 }) => sum + count, 0);
    const content = [
      open.map((left) => h("p", {}, line(sentence(left), 1000))),
      MODES.map(([value, label]) =>
        h("label.check", {}, h("input", { type: "radio", name: "mode", value, required: true }), label),
      ),
    ];
    const question = {
      title: `Resume ${counted(amount, "job")}, or start again?`,
      content,
      verb: "Retry",
      decline: "Leave dead",
    };
    // The dialog of the first retry closes first.
    if (amount > 0) setTimeout(() => ask(question, (task) => retry(/** @type {Mode} */ (entered(task.form, "mode")), task)));
  }
}
