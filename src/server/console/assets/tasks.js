// The tasks, or one of them: which is slow or fails, and since when.

import { call, hasReason, read } from "./api.js";
import { notServing } from "./cluster-findings.js";
import { h } from "./dom.js";
import { filterOf } from "./filter.js";
import { allDead, count, moment } from "./format.js";
import { also, facts, gravestFirst, note, queueLink, section, verdict } from "./parts.js";
import { link } from "./route.js";
import { chartsOfAll, chartsOfOne } from "./task-charts.js";
import { caveats, failureHarm, noChange, OTHER, taskFindings, taskLink, taskName, taskTitle, took } from "./task-findings.js";
import { taskTable } from "./task-table.js";
import { block, line, longName } from "./text.js";

/** @typedef {import("./route.js").Route} Route */

const WINDOWS = { "15 min": "15m", "1 hour": "1h", "6 hours": "6h", "1 day": "" };
const FURTHER_FINDINGS = 4;

/** @param {Route} route @returns {import("./app.js").View} */
export function openTasks(route) {
  const queue = route.query.get("queue") ?? "";
  return {
    limit: "1",
    async poll(status) {
      const { since, before } = filterOf(route, status.time_ms);
      try {
        const list = await read("tasks.json", {
          queue,
          since_time_ms: String(since ?? ""),
          before_time_ms: String(before ?? ""),
        });
        // They only name rows, so a failure is ignored.
        const needsTopics = status.serving && list.may_list_subscriptions && list.tasks.some((row) => !row.task);
        const topics = needsTopics ? await call("ListSubscriptions", { queue, pageSize: 1000 }).catch(() => {}) : undefined;
        return () => draw(route, status, list, topics?.subscriptions ?? []);
      } catch (error) {
        if (!hasReason(error, "QUEUE_NOT_FOUND", "RIGHT_MISSING")) throw error;
        const headline = [hasReason(error, "RIGHT_MISSING") ? "You may not read " : "There is no queue ", line(queue)];
        const advice = h("a", { href: link("tasks") }, "Show the tasks of all queues that you can read");
        return () => verdict(status.serving ? { level: "note", headline, advice } : notServing(status));
      }
    },
  };
}

/**
 * @param {Route} route
 * @param {Status} status
 * @param {TaskList} all
 * @param {Queues.Subscription[]} subscriptions
 */
function draw(route, status, all, subscriptions) {
  const query = Object.fromEntries(route.query);
  const rows = all.tasks
    .filter((row) => !route.name || taskName(row) === route.name)
    .toSorted((one, other) => failureHarm(other) - failureHarm(one));
  const list = { ...all, tasks: rows };
  const only = rows.length === 1 ? rows[0] : undefined;
  /** @param {TaskRow} row */
  const title = (row) => longName(taskTitle(row, subscriptions));
  /** @param {TaskRow} row */
  const name = (row) => (only ? title(row) : h("a", { href: taskLink(row, query) }, title(row)));
  const findings = gravestFirst(rows.flatMap((row) => taskFindings(row, name(row), list.time_ms)));
  const [first = noChange(list, rows), ...further] = status.serving ? findings : [notServing(status), ...findings];
  const lines = further.slice(0, FURTHER_FINDINGS).map(({ headline, advice }) => [headline, ". ", advice]);
  if (further.length > lines.length) lines.push([`${count(further.length - lines.length)} more, marked below`]);
  const queue = query.queue || (rows.every((row) => row.queue === rows[0]?.queue) && rows[0]?.queue);
  const where = queue && [" in ", queueLink(queue)];
  const task = only ? taskTitle(only, subscriptions) : route.name;
  const back = h("a", { href: link("tasks", "", { since: query.since, before: query.before }) }, "Tasks");
  return [
    (task || query.queue) && h("p.crumbs", {}, back, " / ", task && line(task), where),
    verdict(first, also(lines), caveats(list)),
    list.enabled && windows(route, list),
    only && figures(only, list.enabled),
    rows.some((row) => row.history.done.length > 0) && (only ? chartsOfOne(list, only) : chartsOfAll(list)),
    only?.figures.error &&
      section(
        "error",
        ["Most common error ", note(`${count(only.figures.error_count)} of ${count(only.figures.failed)}`)],
        undefined,
        block(only.figures.error),
      ),
    rows.length > 1 && section("tasks", ["Tasks ", note(count(rows.length), where)], undefined, taskTable(list, query, title)),
  ];
}

/**
 * @param {Route} route
 * @param {TaskList} list
 */
function windows(route, { since_time_ms: from, before_time_ms: to, time_ms: now }) {
  const query = Object.fromEntries(route.query);
  const tabs = Object.entries(WINDOWS).map(([title, since]) => {
    const current = (query.since ?? "") === since && !query.before;
    return h("a", { href: link("tasks", route.name, { ...query, since, before: "" }), "aria-current": current && "true" }, title);
  });
  const span = `from ${moment(from, now)} to ${to < now ? moment(to, now) : "now"}`;
  return h("section.bar.window", { key: "window" }, h("nav.tabs", { "aria-label": "Time window" }, tabs), note(span));
}

/**
 * @param {TaskRow} row
 * @param {boolean} journaled
 */
function figures(row, journaled) {
  const { queue, task, figures: known } = row;
  /** @param {State} state */
  const jobs = (state) => {
    const amount = state === "dead" ? allDead(row) : row[state];
    return task && task !== OTHER && amount > 0
      ? h("a", { href: link("queues", queue, { task, state }) }, count(amount))
      : count(amount);
  };
  /** @type {[string, string][]} */
  const past = [
    ["done", count(known.done)],
    ["failed", count(known.failed)],
    ["died", known.died > allDead(row) ? count(known.died) : ""],
    ["wait p50", took(known.wait_median_ms)],
    ["wait p99", took(known.wait_p99_ms)],
    ["run p50", took(known.run_median_ms)],
    ["run p99", took(known.run_p99_ms)],
  ];
  /** @type {[string, import("./dom.js").Content][]} */
  const stored = [
    ["ready", jobs("ready")],
    ["delayed", jobs("delayed")],
    ["running", jobs("leased")],
    ["dead", jobs("dead")],
  ];
  return h("section", { key: "figures", id: "figures" }, facts(journaled ? [...stored, ...past] : stored, "figures many"));
}
