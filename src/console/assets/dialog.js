// Questions to the user, and what came of an action.

import { h, part, patch } from "./dom.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

/**
 * @typedef {object} Task
 * @property {FormData} form what the user entered
 * @property {(progress: string) => void} report shows how far it is
 * @property {() => boolean} stopped whether the user has closed the dialog
 */

const NOTICE_MS = 10_000;
let noticeTimer = 0;

/** Says what came of an action, and has the view load again. @param {Content} outcome */
export function announce(outcome) {
  clearTimeout(noticeTimer);
  patch(part("notice"), h("p", {}, outcome));
  noticeTimer = setTimeout(() => patch(part("notice"), []), NOTICE_MS);
  dispatchEvent(new Event("acted"));
}

/** @param {unknown} error */
export function failure(error) {
  return h("span.error", {}, line(error instanceof Error ? error.message : String(error), 1000));
}

/**
 * Asks, and acts if the user agrees. After a failure the dialog stays open, with what was entered.
 * @param {{ title: Content, content: Content, verb: string, destroys?: boolean }} question
 * @param {(task: Task) => Promise<Content>} act
 */
export function ask({ title, content, verb, destroys = false }, act) {
  const dialog = document.body.appendChild(document.createElement("dialog"));
  let busy = false;

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    if (busy) return;
    busy = true;
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    show("Working…");
    try {
      const outcome = await act({ form, report: show, stopped: () => !dialog.open });
      dialog.close();
      announce(outcome);
    } catch (error) {
      busy = false;
      if (dialog.open) show(failure(error));
      else announce(failure(error));
    }
  }

  /** @param {Content} state */
  function show(state) {
    // Enter alone never destroys anything: the focus starts on Cancel.
    const cancel = h("button", { type: "button", autofocus: destroys, onclick: () => dialog.close() }, busy ? "Stop" : "Cancel");
    const agree = h("button", { class: destroys ? "destroys" : "primary", "aria-disabled": String(busy) }, verb);
    patch(
      dialog,
      h(
        "form",
        { onsubmit: submit },
        h("h2", { id: "question" }, title),
        content,
        h("p.state", { role: "status" }, state),
        h("div.buttons", {}, cancel, agree),
      ),
    );
  }

  dialog.setAttribute("aria-labelledby", "question");
  dialog.addEventListener("close", () => dialog.remove());
  show("");
  dialog.showModal();
}
