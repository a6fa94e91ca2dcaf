// The charts of tasks. Those of a list show the few tasks that matter most, because forty curves say nothing.

import { chart } from "./chart.js";
import { h } from "./dom.js";
import { clock, duration, exactSpan, rate } from "./format.js";
import { changeOf, failedShare, taskName } from "./task-findings.js";
import { line } from "./text.js";

/** @typedef {import("./chart.js").Curve} Curve */
/** A value for each step, if that has one. @typedef {(number | undefined)[]} Values */

/** @param {number[]} durations @returns {Values} */
const known = (durations) => durations.map((ms) => ms || undefined);
/** @param {number} share */
const percent = (share) => `${rate(share)} %`;

/**
 * A change of the last minutes would drown in a step of half an hour. So that step shows only what came since.
 * @type {(list: TaskList, values: Values, change: Monitor.TaskChange | undefined, value: (after: Monitor.TaskFigures) => number | undefined) => Values}
 */
const sharpened = (list, values, change, value) => {
  const last = list.history_start_time_ms + (values.length - 1) * list.step_ms;
  return change && change.time_ms > last ? [...values.slice(0, -1), value(change.after)] : values;
};

/** @type {(list: TaskList, row: TaskRow) => Values} */
const medians = (list, row) =>
  sharpened(list, known(row.history.run_median_ms), changeOf(row, "slower"), (after) => after.run_median_ms);

/** The percentage of attempts that failed. @param {TaskList} list @param {TaskRow} row */
function failures(list, row) {
  const { history } = row;
  const shares = history.failed.map((failed, index) => {
    const done = history.done[index] ?? 0;
    return done + failed > 0 ? failedShare({ done, failed }) : undefined;
  });
  return sharpened(list, shares, changeOf(row, "failing"), failedShare);
}

/**
 * @param {TaskList} list
 * @param {string} title
 * @param {[name: string, tone: string, values: Values][]} lines
 * @param {(value: number) => string} unit
 * @param {Monitor.TaskChange} [change]
 */
function draw(list, title, lines, unit, change) {
  const { history_start_time_ms: earliest, step_ms: step } = list;
  const now = Math.max(Math.min(list.before_time_ms, list.time_ms), earliest + 1);
  /** @type {Curve[]} */
  const curves = lines.map(([name, tone, values]) => ({
    name,
    label: line(name, 60),
    tone,
    points: values.flatMap((value, index) =>
      value === undefined ? [] : [[Math.min(earliest + (index + 0.5) * step, now), value]],
    ),
  }));
  const marker = change && { time: change.time_ms, text: `${clock(change.time_ms)} ${change.kind}` };
  return chart(title, curves, { earliest, now }, marker, { unit, sparse: true, ended: list.before_time_ms < list.time_ms });
}

/**
 * @param {TaskList} list
 * @param {TaskRow} row
 */
export function chartsOfOne(list, row) {
  const { history } = row;
  /** @type {(median: Values, p99: number[]) => [string, string, Values][]} */
  const times = (median, p99) => [
    ["p99", "soft", known(p99)],
    ["median", "accent", median],
  ];
  /** The last step is not over, and would look like a drop. @param {number[]} counts */
  const whole = (counts) => (counts.length > 1 && list.before_time_ms > list.time_ms ? counts.slice(0, -1) : counts);
  const tone = row.figures.failed > 0 ? "critical" : "soft";
  return h(
    "div.columns",
    { key: "charts" },
    draw(list, "Failed attempts", [["failed", tone, failures(list, row)]], percent, changeOf(row, "failing")),
    draw(list, "Running time", times(medians(list, row), history.run_p99_ms), duration, changeOf(row, "slower")),
    draw(
      list,
      `Attempts per ${exactSpan(list.step_ms / 1000)}`,
      [
        ["failed", tone, whole(history.failed)],
        ["done", "accent", whole(history.done)],
      ],
      rate,
    ),
    draw(list, "Waiting time", times(known(history.wait_median_ms), history.wait_p99_ms), duration),
  );
}

/** @param {TaskList} list */
export function chartsOfAll(list) {
  /**
   * The tasks in trouble, or else those that lead. A task keeps the colour that it has in the other chart.
   * @type {(troubled: (row: TaskRow) => unknown, weight: (row: TaskRow) => number, tone: string, other?: [TaskRow, string][]) => [TaskRow, string][]}
   */
  const chosen = (troubled, weight, tone, other = []) => {
    const bad = list.tasks.filter(troubled);
    const rows =
      bad.length > 0
        ? bad
        : list.tasks.filter((row) => row.history.done.length > 0).sort((one, other) => weight(other) - weight(one));
    const tones = bad.length > 0 ? [tone, "accent", "soft"] : ["accent", "soft"];
    const shown = rows.slice(0, tones.length);
    const kept = new Map(other.filter(([row]) => shown.includes(row)));
    const free = tones.filter((one) => ![...kept.values()].includes(one));
    return shown.map((row) => [row, kept.get(row) ?? free.shift() ?? tone]);
  };
  const failing = chosen(
    (row) => row.failing,
    (row) => row.figures.failed,
    "critical",
  );
  const slow = chosen(
    (row) => changeOf(row, "slower"),
    (row) => row.figures.run_median_ms ?? 0,
    "warning",
    failing,
  );
  return h(
    "div.columns.stacked",
    { key: "charts" },
    draw(
      list,
      "Failed attempts",
      failing.map(([row, tone]) => [taskName(row), tone, failures(list, row)]),
      percent,
      failing[0] && changeOf(failing[0][0], "failing"),
    ),
    draw(
      list,
      "Median running time",
      slow.map(([row, tone]) => [taskName(row), tone, medians(list, row)]),
      duration,
      slow[0] && changeOf(slow[0][0], "slower"),
    ),
  );
}
