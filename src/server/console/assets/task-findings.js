// What the page says of tasks: which have become worse, and what the figures lack.

import { h } from "./dom.js";
import { allDead, count, counted, duration, moment, rate, relative } from "./format.js";
import { command } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */

/** The replica's name for the tasks beyond its bound. */
export const OTHER = "(other)";
/** Stands for the empty name, also in links. */
const NO_TASK = "(no task)";
const FEW_ATTEMPTS = 10;

/** @param {TaskRow} row */
export function taskName(row) {
  return row.task || NO_TASK;
}

/**
 * Events have no task, so their row is named by the topics of its queue.
 * @param {TaskRow} row
 * @param {Queues.Subscription[]} subscriptions
 */
export function taskTitle(row, subscriptions) {
  const [first, ...more] = row.task ? [] : subscriptions.filter(({ queue }) => queue === row.queue);
  return first ? `(topic ${first.pattern}${more.length > 0 ? ` and ${more.length} more` : ""})` : taskName(row);
}

/**
 * @param {TaskRow} row
 * @param {Record<string, string>} query of the present view, whose window stays
 */
export function taskLink(row, { since, before }) {
  return link("tasks", taskName(row), { queue: row.queue, since, before });
}

/** The percentage of attempts that failed. @param {{ done: number, failed: number }} figures */
export function failedShare({ done, failed }) {
  return failed && (100 * failed) / (done + failed);
}

/** @param {number | undefined} ms */
export function took(ms) {
  return ms === undefined ? "–" : duration(ms);
}

/**
 * @param {TaskRow} row
 * @param {string} kind
 */
export function changeOf(row, kind) {
  return row.changes.find((change) => change.kind === kind);
}

/** The share of failures, less for few attempts: 3 of 3 say less than 650 of 1,000. @param {TaskRow} row */
export function failureHarm(row) {
  const { done, failed } = changeOf(row, "failing")?.after ?? row.figures;
  return row.failing ? failed / (done + failed + FEW_ATTEMPTS) : 0;
}

/**
 * @param {TaskRow} row
 * @param {import("./dom.js").Content} name
 * @param {number} now
 * @returns {Finding[]}
 */
export function taskFindings(row, name, now) {
  const [failing, slower] = [changeOf(row, "failing"), changeOf(row, "slower")];
  /** @param {number} time */
  const since = (time) => `since ${moment(time, now)}, ${relative(time, now)}`;
  /** @type {Finding[]} */
  const findings = [];
  if (row.failing) {
    const figures = failing?.after ?? row.figures;
    const when = failing ? ` ${since(failing.time_ms)}, up from ${rate(failedShare(failing.before))} %` : "";
    findings.push({
      level: "critical",
      harm: failureHarm(row),
      headline: [name, failing ? " fails more often" : " has many failures"],
      advice: [
        `${rate(failedShare(figures))} % of its attempts have failed${when}.`,
        figures.error && [h("br"), " The most common error is ", h("code", {}, line(figures.error, 250))],
      ],
    });
  }
  if (slower) {
    const [was, is] = [slower.before, slower.after].map((figures) => took(figures.run_median_ms));
    const advice = `Its median attempt takes ${is} ${since(slower.time_ms)}, up from ${was}.`;
    const harm = (slower.after.run_median_ms ?? 0) / Math.max(slower.before.run_median_ms ?? 0, 1);
    findings.push({ level: "warning", harm, headline: [name, " has become slower"], advice });
  }
  return findings;
}

/**
 * What to say if there is no finding.
 * @param {TaskList} list
 * @param {TaskRow[]} rows
 * @returns {Finding}
 */
export function noChange(list, rows) {
  if (!list.enabled) {
    const advice = ["So it knows only the jobs that are stored now. ", h("code", {}, "--journal-keep"), " turns it on."];
    return { level: "note", headline: "The job history of this replica is off", advice };
  }
  /** @param {"done" | "failed"} name */
  const sum = (name) => rows.reduce((all, row) => all + row.figures[name], 0);
  if (sum("done") + sum("failed") === 0) {
    const advice = ["A job's task is its header ", h("code", {}, "task"), ", or Celery's name for it."];
    return { level: "note", headline: "No attempt is known to have ended in this time", advice };
  }
  const [only] = rows;
  // A nightly task that has failed its only attempt has no finding, but all is not well.
  const doubtful = list.gaps.some((gap) => !gap.late) || rows.some((row) => allDead(row) > 0 || failedShare(row.figures) > 10);
  return {
    level: doubtful ? "note" : "ok",
    headline:
      rows.length === 1 && only?.task ? [line(only.task), " shows no change"] : "No task has become slower or fails more often",
    advice: `${count(sum("done"))} done, ${counted(sum("failed"), "failed attempt")}.`,
  };
}

/** Says what the figures lack, so that nobody takes their silence for a fact. @param {TaskList} list */
export function caveats({ gaps, partial, tasks, time_ms: now }) {
  const spans = gaps.slice(-3).map(({ start_time_ms: start, end_time_ms, late }) => {
    const end = moment(end_time_ms, now);
    if (late) return `This replica was catching up until ${end}: the jobs that it had missed count then, without durations. `;
    return start
      ? `This replica lacks the jobs from ${moment(start, now)} to ${end}. `
      : `The figures reach back only to ${end}. `;
  });
  if (gaps.length > 3) spans.push(`It has ${counted(gaps.length - 3, "earlier gap")} too. `);
  const said = [
    gaps.length > 0 && [h("span.warning", {}, spans), command("tasks"), " also asks the other replicas. "],
    partial && h("span.warning", {}, "Some tasks or figures can be missing: there are too many queues. "),
    tasks.some((row) => row.task === OTHER) && `${OTHER} has the jobs whose task names were too many or too long.`,
  ];
  return said.some(Boolean) && h("p.reach", { key: "reach" }, said);
}
