// What finished jobs have returned, by docs/reference/results.md.

import { getItem, hasReason, read } from "./api.js";
import { bodySection, jsonOf, preview } from "./body.js";
import { h } from "./dom.js";
import { empty, none, section } from "./parts.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** The results by their jobs' ids, or why none can be read. @typedef {{ found: Map<string, Item>, why?: Content }} Results */

const LONGEST_NAME = 100;
const KEPT_OF_NAME = 35;
/** The longest result that is indented, in characters of base64. */
const INDENTED = 4000;

/** The queue of a queue's results. Nothing if that name needs a hash, which browsers offer only over HTTPS. @param {string} queue */
async function resultQueue(queue) {
  const name = `ftqueue.results.${queue}`;
  const bytes = new TextEncoder().encode(name);
  if (bytes.length <= LONGEST_NAME) return name;
  if (!crypto.subtle) return undefined;
  const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
  // As a stream, so that a character which was cut in two is left out.
  const start = new TextDecoder().decode(bytes.subarray(0, KEPT_OF_NAME), { stream: true });
  return `${start}#${Array.from(hash, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

/**
 * @param {string} queue of the jobs
 * @param {string[]} ids Each costs one call, unless the queue has no results at all.
 * @returns {Promise<Results>}
 */
export async function loadResults(queue, ids) {
  /** @type {Results["found"]} */
  const found = new Map();
  if (ids.length === 0) return { found };
  const name = await resultQueue(queue);
  if (!name) return { found, why: "To see the results of a queue with such a long name, open the console over HTTPS." };
  const denied = { found, why: ["To see results, you need the permission ", h("code", {}, "read"), " on ", line(name), "."] };
  try {
    if (!(await read("queue.json", { name })).queue.may.read) return denied;
    const items = await Promise.all(ids.map((id) => getItem(name, { key: `id/${id}` })));
    return { found: new Map(items.flatMap((item, place) => (item ? [[ids[place] ?? "", item]] : []))) };
  } catch (error) {
    if (hasReason(error, "RIGHT_MISSING")) return denied;
    if (hasReason(error, "QUEUE_NOT_FOUND")) return { found };
    throw error;
  }
}

/**
 * The returned value as JSON. Nothing if the body does not follow the convention.
 * @param {Item} result
 * @param {number} indent
 */
function valueText({ body = "" }, indent) {
  // Indentation grows with the square of the depth.
  return jsonOf(body, (whole) => JSON.stringify(whole.value, undefined, body.length <= INDENTED ? indent : 0));
}

/** One line for a table. @param {Item | undefined} result */
export function resultPreview(result) {
  if (!result) return none();
  const text = valueText(result, 0);
  return h("span.mono", {}, text === undefined ? preview(result.body ?? "") : line(text, 120));
}

/**
 * @param {string} id of a job that is done
 * @param {Results} results
 */
export function resultSection(id, { found, why }) {
  const result = found.get(id);
  if (result) return bodySection(result.body ?? "", `result-${id}.json`, "Result", valueText(result, 2));
  const reason = why ?? ["None is kept. Only a task with ", h("code", {}, "keep_result"), " has one, and only for that time."];
  return section("result", "Result", undefined, empty(reason));
}
