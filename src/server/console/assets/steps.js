// A flow's checkpoint as a list of its calls, by docs/reference/task-convention.md.

import { bodySection, download, jsonOf } from "./body.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { note, section, table } from "./parts.js";
import { children, waitsForChildren, waitText } from "./progress.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {{ call: string, name: string, outcome: Content, value?: string }} Step */

const MOST = 500;

/** @param {unknown} amount */
function number(amount) {
  return typeof amount === "number" ? amount : 0;
}

/** How far a call has come. Any worker can save any JSON, so no field has a sure type. @param {Record<string, unknown>} entry */
function outcomeOf(entry) {
  const done = (/** @type {Content} */ words) => h("span.ok", {}, words);
  const started = `started ${children(number(entry.sent))}${entry.ended ? "" : " so far"}`;
  const failures = number(entry.failed) - number(entry.excused);
  const failed = failures > 0 && h("span.critical", {}, `; ${children(failures)} failed`);
  switch (entry.call) {
    case "step":
      return done("done");
    case "spawn":
      return entry.ended ? done(started) : started;
    case "join":
      return [done("joined"), failed];
    case "fold":
      return ["failed" in entry ? done(started) : started, failed];
    case "sleep":
      return entry.timed_out ? done("slept") : "sleeps";
    case "wait":
      if (entry.timed_out) return h("span.warning", {}, "timed out");
      if (!("value" in entry)) return "waits for the signal";
      return done(["got the signal", typeof entry.sender === "string" && entry.sender && [" from ", line(entry.sender, 64)]]);
    default:
      return "";
  }
}

/** Nothing unless one of our libraries has written the checkpoint. @param {string} checkpoint in base64 */
function stepsOf(checkpoint) {
  return jsonOf(checkpoint, ({ flow, log, kept, spare }) => {
    // Steps keep their values if the join before them is judged again. TypeScript calls those spare.
    const entries = flow === 1 && Array.isArray(log) ? [...log, ...[kept, spare].filter(Array.isArray).flat()] : [];
    if (entries.length === 0 || !entries.every((entry) => typeof entry?.call === "string")) return undefined;
    return entries.map(
      /** @returns {Step} */
      (entry) => ({
        call: entry.call,
        name: typeof entry.name === "string" ? entry.name : "",
        outcome: outcomeOf(entry),
        value: entry.value === null ? undefined : JSON.stringify(entry.value),
      }),
    );
  });
}

/** @param {Item} item */
export function checkpointSection(item) {
  const checkpoint = item.saved?.checkpoint;
  if (!checkpoint) return undefined;
  const file = `checkpoint-${item.id}.bin`;
  const steps = stepsOf(checkpoint);
  if (!steps) return bodySection(checkpoint, file, "Checkpoint");
  // A join gets its entry only when it has ended.
  if (waitsForChildren(item)) steps.push({ call: "", name: "", outcome: waitText(item) });
  const rows = steps.map((step, place) => ({ ...step, place })).slice(-MOST);
  return section(
    "steps",
    ["Steps ", note(steps.length > MOST ? `the last ${MOST} of ${count(steps.length)}` : "that the job has saved")],
    download(checkpoint, file),
    table(rows, (row) => row.place, [
      { title: "#", style: "tight soft", cell: ({ call, place }) => call && count(place + 1) },
      { title: "call", style: "names", cell: ({ call, name }) => [line(call, 20), name && [" ", h("b", {}, line(name))]] },
      { title: "outcome", style: "tight", cell: (row) => row.outcome },
      { title: "value", style: "wraps rest", cell: ({ value }) => value && h("span.mono", {}, line(value, 500)) },
    ]),
  );
}
