// Questions to the user, and what came of an action.

import { h, part, patch } from "./dom.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

/**
 * @typedef {object} Progress
 * @property {(progress: Content) => void} report shows how far it is
 * @property {() => boolean} stopped whether the user has closed the dialog
 */

/** With what the user entered. @typedef {Progress & { form: FormData }} Task */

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

function newDialog() {
  const dialog = document.body.appendChild(document.createElement("dialog"));
  dialog.setAttribute("aria-labelledby", "question");
  dialog.addEventListener("close", () => dialog.remove());
  return dialog;
}

/**
 * Shows the progress of work that changes nothing. Gives nothing if it fails, or if the user stops it.
 * @template Result
 * @param {string} title
 * @param {(progress: Progress) => Promise<Result>} work
 */
export async function meanwhile(title, work) {
  const dialog = newDialog();
  const stop = h("div.buttons", {}, h("button", { onclick: () => dialog.close() }, "Stop"));
  /** @param {Content} state */
  const report = (state) => patch(dialog, [h("h2", { id: "question" }, title), h("p.state", { role: "status" }, state), stop]);
  report("");
  dialog.showModal();
  try {
    const result = await work({ report, stopped: () => !dialog.open });
    return dialog.open ? result : undefined;
  } catch (error) {
    announce(failure(error));
    return undefined;
  } finally {
    dialog.close();
    dialog.remove();
  }
}

/**
 * Asks, and acts if the user agrees. After a failure the dialog stays open, with what was entered.
 * @param {{ title: Content, content: Content, verb: string, decline?: string, destroys?: boolean }} question
 * @param {(task: Task) => Promise<Content>} act
 */
export function ask({ title, content, verb, decline = "Cancel", destroys = false }, act) {
  const dialog = newDialog();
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
    const cancel = h("button", { type: "button", autofocus: destroys, onclick: () => dialog.close() }, busy ? "Stop" : decline);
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

  show("");
  dialog.showModal();
}
