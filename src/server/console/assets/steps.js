// A flow's checkpoint as a list of its calls, by docs/reference/task-convention.md.

import { bodySection, download, jsonOf } from "./body.js";
import { h } from "./dom.js";
import { bytes, count } from "./format.js";
import { empty, note, section, table } from "./parts.js";
import { children, waitsForChildren, waitText } from "./progress.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {{ place?: number, call: string, name: string, outcome: Content, value?: string }} Step */

const MOST = 500;

/** @param {unknown} amount */
function number(amount) {
  return typeof amount === "number" ? amount : 0;
}

/** The fields of an entry's value, if it has any. @param {Record<string, unknown>} entry @returns {Record<string, unknown>} */
function fieldsOf({ value }) {
  return { .../** @type {object} */ (typeof value === "object" ? value : {}) };
}

/** @param {unknown} text */
function spaced(text) {
  return typeof text === "string" && text !== "" && [" ", line(text, 64)];
}

/** What the column of values shows of an entry. @param {Record<string, unknown>} entry */
function valueText(entry) {
  const fields = fieldsOf(entry);
  if (entry.call === "failed" && typeof fields.message === "string") return fields.message;
  const value = entry.call === "any" ? fields.value : entry.value;
  return value === null || entry.call === "added" || entry.call === "again" ? undefined : JSON.stringify(value);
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
    case "failed":
      return h("span.critical", {}, "failed", spaced(fieldsOf(entry).class) && [" with", spaced(fieldsOf(entry).class)]);
    case "send":
      return done("sent");
    case "added":
      return "runs the added code";
    case "again":
      return h("span.warning", {}, `takes back the calls after #${count(number(entry.value))}; steps stay done`);
    case "spawn":
      return entry.ended ? done(started) : started;
    case "join":
      return [done("joined"), failed];
    case "fold":
      return ["failed" in entry ? done(started) : started, failed];
    case "sleep":
      return entry.timed_out ? done("slept") : "sleeps";
    case "wait":
    case "any": {
      if (entry.timed_out) return h("span.warning", {}, "timed out");
      if (!("value" in entry)) return entry.call === "any" ? "waits for one of its signals" : "waits for the signal";
      const sender = spaced(entry.sender);
      return done(["got the signal", entry.call === "any" && spaced(fieldsOf(entry).signal), sender && [" from", sender]]);
    }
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
    // Only the archive tells how many calls it has. So those after it have no numbers.
    let place = entries[0].call === "archive" ? Number.NaN : 0;
    return entries
      .filter(({ call }) => call !== "archive")
      .map(
        /** @returns {Step} */
        (entry) => {
          place = entry.call === "again" ? number(entry.value) : place + 1;
          const name = typeof entry.name === "string" ? entry.name : "";
          return {
            place: entry.call === "again" ? 0 : place,
            call: entry.call,
            name,
            outcome: outcomeOf(entry),
            value: valueText(entry),
          };
        },
      );
  });
}

/** @param {Item} item */
export function checkpointSection(item) {
  const checkpoint = item.saved?.checkpoint;
  const archived = Number(item.saved?.archiveBytes ?? 0);
  const archive =
    archived > 0 && empty(`The job's archive has ${bytes(archived)} of earlier work. Only its worker can read that.`);
  if (!checkpoint) return archive && section("archive", "Archive", undefined, archive);
  const file = `checkpoint-${item.id}.bin`;
  const steps = stepsOf(checkpoint);
  if (!steps) return [bodySection(checkpoint, file, "Checkpoint"), archive && section("archive", "Archive", undefined, archive)];
  // A join gets its entry only when it has ended.
  if (waitsForChildren(item)) steps.push({ call: "", name: "", outcome: waitText(item) });
  const rows = steps.map((step, key) => ({ ...step, key })).slice(-MOST);
  return section(
    "steps",
    ["Steps ", note(steps.length > MOST ? `the last ${MOST} of ${count(steps.length)}` : "that the job has saved")],
    download(checkpoint, file),
    archive,
    rows.length > 0 &&
      table(rows, (row) => row.key, [
        { title: "#", style: "tight soft", cell: ({ place }) => (place ? count(place) : "") },
        { title: "call", style: "names", cell: ({ call, name }) => [line(call, 20), name && [" ", h("b", {}, line(name))]] },
        { title: "outcome", style: "tight", cell: (row) => row.outcome },
        { title: "value", style: "wraps rest", cell: ({ value }) => value && h("span.mono", {}, line(value, 500)) },
      ]),
  );
}
