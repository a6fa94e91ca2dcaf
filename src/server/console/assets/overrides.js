// Settings that an operator has overridden, with the values that return when they are cleared.

import { atOnce } from "./actions.js";
import { call, hasReason } from "./api.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { button, note, queueLink, section, table } from "./parts.js";
import { labelOf, loadSettings, settingText } from "./settings.js";
import { line } from "./text.js";

/** The overview looks at so many queues by name, and at so many others that are held back. */
const LISTED = 1000;
const HELD_BACK = 20;
const SHOWN = 50;

/**
 * The queues that have overrides.
 * @param {string} prefix of their names
 * @param {QueueRow[]} shown in the overview
 */
export async function loadOverrides(prefix, shown) {
  const { queues = [], nextPageToken } = await call("ListQueues", { prefix, pageSize: LISTED });
  const listed = new Set(queues.map(({ name }) => name));
  const others = nextPageToken
    ? shown.filter(({ name, hindrance, at_limit }) => (hindrance || at_limit) && !listed.has(name))
    : [];
  /** @param {QueueRow} queue */
  const load = ({ name }) =>
    loadSettings(name).catch((error) => {
      if (hasReason(error, "QUEUE_NOT_FOUND")) return [];
      throw error;
    });
  const all = [queues, await Promise.all(others.slice(0, HELD_BACK).map(load))].flat(2);
  return { queues: all.filter(({ overrides }) => overrides), partial: !!nextPageToken };
}

/**
 * @param {string} queue
 * @param {string} setting
 */
function clear(queue, setting) {
  atOnce(async () => {
    const now = (await call("SetQueue", { queue, mustExist: true, clearOverrides: [setting] })).queue;
    return ["Cleared the override in ", line(queue), ". ", labelOf(setting), ": ", settingText(setting, now), "."];
  });
}

/**
 * @param {Settings[]} queues
 * @param {(queue: string) => boolean} mayManage
 * @param {{ partial: boolean }} [list] if they are those of the overview
 */
export function overrideSection(queues, mayManage, list) {
  const all = queues.flatMap((queue) => (queue.overrides?.settings ?? []).map((name) => ({ queue, name })));
  const rows = table(all.slice(0, SHOWN), ({ queue, name }) => JSON.stringify([queue.name, name]), [
    !!list && { title: "queue", style: "names", cell: ({ queue }) => queueLink(queue.name) },
    { title: "setting", cell: ({ name }) => line(labelOf(name)) },
    { title: "override", cell: ({ queue, name }) => h("b", {}, settingText(name, queue)) },
    { title: "value beneath", cell: ({ queue, name }) => settingText(name, queue.overrides ?? {}) },
    all.some(({ queue }) => mayManage(queue.name)) && {
      title: "action",
      style: "number",
      cell: ({ queue, name }) =>
        mayManage(queue.name) &&
        h(
          "div.buttons",
          {},
          button("Clear", () => clear(queue.name, name)),
        ),
    },
  ]);
  const more =
    (list?.partial || all.length > SHOWN) &&
    `There can be more than these ${count(Math.min(all.length, SHOWN))}. Find their queues by name.`;
  const title = ["Overrides ", note("hold until they are cleared, whatever workers declare")];
  return all.length > 0 && section("overrides", title, undefined, rows, more && h("p.reach", {}, more));
}
