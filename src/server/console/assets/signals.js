// What a job's page says of signals, and the dialog that sends one.

import { call } from "./api.js";
import { preview } from "./body.js";
import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { moment, relative } from "./format.js";
import { entered, none, note, section, table } from "./parts.js";
import { signalText, signalWait } from "./progress.js";
import { line } from "./text.js";

/**
 * The top of the page of a job that waits for a signal, or sleeps.
 * @param {Item} item
 * @param {number} now
 * @returns {import("./parts.js").Finding | undefined}
 */
export function signalFinding(item, now) {
  const wait = signalWait(item);
  if (!wait) return undefined;
  const end = wait.endTime ? Date.parse(wait.endTime) : undefined;
  const time = end !== undefined && `${moment(end, now)}, ${relative(end, now)}`;
  const timeout = time ? `Its wait times out at ${time}.` : "Its wait has no timeout.";
  return {
    level: "ok",
    headline: [`Job ${item.id} `, signalText(wait)],
    advice: `${wait.name ? timeout : `It runs again at ${time}.`} It holds no worker meanwhile.`,
  };
}

/**
 * @param {Item} item
 * @param {number} now
 */
export function signalSection({ saved }, now) {
  const signals = saved?.signals ?? [];
  const rows = table(signals, (signal) => signal.number, [
    { title: "name", style: "tight", cell: ({ name }) => line(name, 20) },
    { title: "value", style: "fills", cell: ({ body }) => h("span.mono", {}, preview(body ?? "")) },
    { title: "sender", style: "tight", cell: ({ sender }) => (sender ? line(sender, 20) : none()) },
    { title: "sent", style: "number medium", cell: (it) => relative(Math.min(Date.parse(it.sendTime ?? ""), now), now) },
  ]);
  return signals.length > 0 && section("signals", ["Signals ", note("that the job has not read")], undefined, rows);
}

/**
 * @param {string} queue
 * @param {Item} item
 */
export function sendSignal(queue, item) {
  const { id } = item;
  const name = { name: "name", required: true, maxlength: 100, value: signalWait(item)?.name };
  const content = [
    h("label", {}, "Name", h("input", { autocapitalize: "none", autocomplete: "off", ...name })),
    h("label", {}, "Value, as JSON", h("textarea", { name: "value", rows: 3, spellcheck: "false" })),
  ];
  // So a second try of the same signal counts once, even if only the first answer was lost.
  const oneTimeName = `page-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
  ask({ title: [`Send a signal to job ${id} of `, line(queue)], content, verb: "Send" }, async ({ form }) => {
    const signal = { name: entered(form, "name"), text: entered(form, "value") };
    const { endedWait, duplicate } = await call("SendSignal", { queue, id, oneTimeName, ...signal });
    if (duplicate) return `Job ${id} has got this signal already, with the value of your first try.`;
    return endedWait
      ? `The signal has ended the wait of job ${id}.`
      : `Job ${id} does not wait for that now, and keeps the signal.`;
  });
}
