// Who purged, deleted or changed a queue.

import { Failure, read } from "./api.js";
import { h } from "./dom.js";
import { counted } from "./format.js";
import { command, eventList, section } from "./parts.js";

/** @typedef {Monitor.QueueAction} Action */
/** @typedef {{ actions: Action[], losses: Action[], more?: boolean, deletion?: QueueFinding }} Timeline */

/** How many actions are listed, and as many losses and other events. */
const LINES = 8;

/** @type {Timeline} */
export const NO_TIMELINE = { actions: [], losses: [] };

/** @param {string} queue empty for all @returns {Promise<Timeline>} */
export function readTimeline(queue) {
  return read("actions.json", { queue, limit: String(LINES) }).catch((error) => {
    // The caller lacks the permission `read`.
    if (error instanceof Failure && error.status === 403) return NO_TIMELINE;
    throw error;
  });
}

/** @param {Action} action */
function who({ caller, address }) {
  return caller ? ` by ${caller} (${address})` : address && ` by ${address}`;
}

/** @param {Action} action @returns {Happening} */
function happening(action) {
  const { kind, late, detail } = action;
  const jobs = counted(action.count, "job");
  const what = kind === "set" ? "settings changed" : kind === "deleted" ? `deleted with ${jobs}` : `${jobs} ${kind}`;
  return { ...action, text: `${what}${who(action)}${late ? " (happened earlier)" : ""}${detail && `: ${detail}`}` };
}

/**
 * @param {Timeline} timeline
 * @param {Happening[]} events what the replica has noticed by itself
 * @param {number} now
 * @param {string} queue empty for all
 */
export function timelineSection({ actions, losses, more }, events, now, queue) {
  const once = new Map([...actions, ...losses.slice(0, LINES)].map((action) => [action.first_position, happening(action)]));
  const all = [...once.values(), ...events.slice(0, LINES)].sort((one, other) => other.time_ms - one.time_ms);
  const earlier = more && h("p.reach", {}, command("timeline", ...(queue ? [queue] : [])), " has earlier actions.");
  return section("events", "What happened", undefined, eventList(all, now, !queue), earlier);
}

/** Changes when somebody changes a setting, so that a view knows when to load settings again. @param {Timeline} timeline */
export function lastChange({ actions }) {
  return actions.find(({ kind }) => kind === "set")?.last_position ?? "";
}
