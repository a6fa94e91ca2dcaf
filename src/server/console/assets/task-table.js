// The tasks as a table. Those in trouble come first; any other order is the user's.

import { sparkline } from "./chart.js";
import { h } from "./dom.js";
import { allDead, count } from "./format.js";
import { figure, none, queueLink, table } from "./parts.js";
import { link } from "./route.js";
import { changeOf, OTHER, taskLink, took } from "./task-findings.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Column<TaskRow>} Column */

/**
 * @param {TaskList} list
 * @param {Record<string, string>} query
 * @param {(row: TaskRow) => import("./dom.js").Content} titleOf
 */
export function taskTable(list, query, titleOf) {
  const rows = [...list.tasks];
  const manyQueues = rows.some((row) => row.queue !== rows[0]?.queue);
  /** @param {TaskRow} row */
  const slow = (row) => changeOf(row, "slower") !== undefined && "warning";
  /** @param {TaskRow} row */
  const failing = (row) => row.failing && "critical";
  /** @type {(sort: string, title: string, style: string, value: (row: TaskRow) => number | undefined, show: (value: number) => import("./dom.js").Content, tone?: Column["tone"]) => Column} */
  const column = (sort, title, style, value, show, tone) => {
    const sorted = query.sort === sort;
    if (sorted) rows.sort((one, other) => (value(other) ?? -1) - (value(one) ?? -1));
    return {
      title: h("a", { href: link("tasks", "", { ...query, sort: sorted ? "" : sort }) }, title),
      sorted: sorted && "descending",
      style: `number ${style}`,
      cell(row) {
        const found = value(row);
        return found === undefined ? none() : show(found);
      },
      tone,
    };
  };
  /** @param {TaskRow} row */
  const name = (row) => [
    h("a.name", { href: taskLink(row, query) }, titleOf(row)),
    failing(row) && [" ", h("span.tag.critical", {}, "failing")],
    slow(row) && [" ", h("span.tag.warning", {}, "slower")],
    manyQueues && h("div.small.soft", {}, "in ", row.queue ? queueLink(row.queue) : OTHER),
    row.changes.map(
      ({ kind, before, after }) =>
        kind === "slower" && h("div.cause", {}, `${took(after.run_median_ms)} now, up from ${took(before.run_median_ms)}`),
    ),
    row.figures.error && h("div.cause", {}, `${count(row.figures.error_count)} × `, line(row.figures.error, 300)),
  ];
  /** @type {Column[]} */
  const times = [
    column("wait", "wait p50", "wide", (row) => row.figures.wait_median_ms, took),
    column("wait99", "p99", "wide", (row) => row.figures.wait_p99_ms, took),
    column("run", "run p50", "", (row) => row.figures.run_median_ms, took, slow),
    column("run99", "p99", "medium", (row) => row.figures.run_p99_ms, took, slow),
    {
      title: "run p50 over time",
      style: "number wide",
      cell: (row) =>
        sparkline(row.history.run_median_ms.filter(Boolean), slow(row) || "soft", 20 + 2 * (row.figures.run_median_ms ?? 0)),
    },
  ];
  return table(rows, (row) => JSON.stringify([row.queue, row.task]), [
    { title: "task", style: "wraps rest", cell: name },
    column("waiting", "waiting", list.enabled ? "medium" : "", (row) => row.ready + row.delayed, figure),
    column("running", "running", "medium", (row) => row.leased, figure),
    list.enabled && column("done", "done", "medium", (row) => row.figures.done, figure),
    list.enabled && column("failed", "failed", "", (row) => row.figures.failed, figure, failing),
    column("dead", "dead", "medium", allDead, figure, (row) => allDead(row) > 0 && "critical"),
    ...(list.enabled ? times : []),
  ]);
}
