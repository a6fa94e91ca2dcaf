// Schedules: those of one queue, and the view of all.

import { call, hasReason, pages, read } from "./api.js";
import { preview } from "./body.js";
import { notServing } from "./cluster-findings.js";
import { announce, failure } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted, moment, relative, zonedClock } from "./format.js";
import { Loaded } from "./loaded.js";
import { button, command, empty, entered, none, note, reload, section, table, verdict } from "./parts.js";
import { link } from "./route.js";
import { line, longName } from "./text.js";

const OF_ONE_QUEUE = 100;
/** A round of the search ends after so many calls, or so many schedules. Each call is written to the log. */
const CALLS = 200;
const SCHEDULES = 500;
const AT_ONCE = 10;

/**
 * @param {string} queue
 * @param {string} [pageToken]
 */
export function loadSchedules(queue, pageToken) {
  return call("ListSchedules", { queue, pageSize: OF_ONE_QUEUE, pageToken });
}

/**
 * Where to look: prefixes of names, and how many schedules each has at most. No call lists the schedules of all queues,
 * but the cluster counts them by prefix.
 * @param {string} wanted what the names must begin with
 * @returns {Promise<{ prefix: string, most: number }[]>}
 */
async function places(wanted) {
  const { resources } = await read("resources.json", { limit: "1000" });
  const { used = Number.POSITIVE_INFINITY, holders = [] } = resources.find(({ name }) => name === "schedules") ?? {};
  const known = holders.filter(({ hidden, held }) => !hidden && held > 0);
  const sum = (/** @type {Monitor.Holding[]} */ some) => some.reduce((all, { held }) => all + held, 0);
  if (wanted || sum(known) < used) return [{ prefix: wanted, most: used }];
  // A list of the queues that begin with `mail` also has those of the prefix `mailer`.
  return known
    .filter((one) => !known.some((other) => other !== one && one.holder.startsWith(other.holder)))
    .map(({ holder }) => ({ prefix: holder, most: sum(known.filter((other) => other.holder.startsWith(holder))) }))
    .toSorted((one, other) => one.prefix.localeCompare(other.prefix));
}

/** @param {string} queue @param {string} [pageToken] @returns {Promise<Answers["ListSchedules"]>} */
function readable(queue, pageToken) {
  return loadSchedules(queue, pageToken).catch((error) => {
    if (hasReason(error, "RIGHT_MISSING", "QUEUE_NOT_FOUND")) return {};
    throw error;
  });
}

/** The schedules that each call finds. @param {string} wanted @returns {AsyncGenerator<Schedule[], void>} */
async function* search(wanted) {
  for (const { prefix, most } of await places(wanted)) {
    let found = 0;
    for await (const { queues = [] } of pages("ListQueues", { prefix, pageSize: AT_ONCE })) {
      const firsts = await Promise.all(queues.map(async ({ name }) => ({ name, page: await readable(name) })));
      yield [];
      for (let { name, page } of firsts) {
        for (; ; page = await readable(name, page.nextPageToken)) {
          found += page.schedules?.length ?? 0;
          yield page.schedules ?? [];
          if (!page.nextPageToken) break;
        }
      }
      if (found >= most) break;
    }
  }
}

/**
 * @param {import("./route.js").Route} route
 * @param {() => void} redraw
 * @returns {import("./app.js").View}
 */
export function openSchedules(route, redraw) {
  const prefix = route.query.get("prefix") ?? "";
  const view = location.hash;
  /** @type {Loaded<void>} */
  const first = new Loaded(redraw);
  /** @type {Schedule[]} */
  const found = [];
  let [finds, more, busy] = [search(prefix), true, false];

  async function round() {
    const enough = found.length + SCHEDULES;
    for (let calls = 0; more && calls < CALLS && found.length < enough && location.hash === view; calls++) {
      const { done, value } = await finds.next();
      more = !done;
      found.push(...(value ?? []));
    }
  }
  function begin() {
    [finds, more, found.length] = [search(prefix), true, 0];
    return round();
  }
  async function further() {
    if (busy) return;
    busy = true;
    redraw();
    await round().catch((error) => announce(failure(error)));
    busy = false;
    redraw();
  }
  /** @param {Event} event */
  function narrow(event) {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    location.hash = link("schedules", "", { prefix: entered(form, "prefix") });
  }
  const label = "Queue begins with";
  const field = { type: "search", name: "prefix", placeholder: label, "aria-label": label, value: prefix, maxlength: 100 };
  const form = h("form.buttons", { role: "search", onsubmit: narrow }, h("input", field), h("button", {}, "Find"));

  return {
    limit: "1",
    async poll(status) {
      await first.ensure(status, begin);
      return () => [
        !status.serving && verdict(notServing(status)),
        first.show((_, now) => [
          status.serving && verdict(summary(found, more, now)),
          section(
            "schedules",
            ["Schedules ", note("by queue")],
            form,
            found.length > 0 ? scheduleTable(found, now, true) : empty(more ? "None so far." : "None."),
            h(
              "p.pages",
              {},
              more && ["Further queues can have more.", busy ? "Searching…" : button("Search further", further)],
              reload(now),
            ),
          ),
        ]),
      ];
    },
  };
}

/** Whether its latest firing pushed nothing. @param {Schedule} schedule */
function isSkipping({ lastTime, lastSkippedTime }) {
  return !!lastSkippedTime && !(Date.parse(lastTime ?? "") > Date.parse(lastSkippedTime));
}

/**
 * @param {Schedule[]} schedules
 * @param {boolean} more
 * @param {number} now
 * @returns {import("./parts.js").Finding}
 */
function summary(schedules, more, now) {
  const skipping = schedules.filter(isSkipping);
  const [skips] = skipping.toSorted((one, other) => Number(other.skipped) - Number(one.skipped));
  if (skips) {
    const holder = h("a", { href: link("queues", skips.queue, { find: skips.item?.key }) }, "an earlier job");
    const others = skipping.length > 1 && ` ${counted(skipping.length - 1, "other schedule")} did the same.`;
    return {
      level: "warning",
      headline: [longName(skips.name), " has skipped its last run"],
      advice: ["Its deduplication key was taken by ", holder, ". See why that job has not finished.", others],
    };
  }
  const due = (/** @type {Schedule} */ { nextTime }) => (nextTime ? Date.parse(nextTime) : Number.MAX_SAFE_INTEGER);
  const [next] = schedules.toSorted((one, other) => due(one) - due(other));
  if (!next) {
    const advice = [
      "A schedule sends a job at fixed times. Declare one in your app, or see ",
      command("schedule", "--help"),
      ".",
    ];
    return { level: "note", headline: more ? "No schedule was found so far" : "No schedule was found", advice };
  }
  return {
    level: "ok",
    headline: `${more ? "At least " : ""}${counted(schedules.length, "schedule")}`,
    advice: next.nextTime && ["The next to run is ", line(next.name), `, at ${moment(due(next), now, zonedClock)}.`],
  };
}

/**
 * @param {Schedule[]} schedules
 * @param {number} now
 * @param {boolean} named whether to name their queues
 */
function scheduleTable(schedules, now, named) {
  /** It names the browser's zone, because a schedule can have another. @param {string | undefined} time */
  const when = (time) =>
    time ? [relative(Date.parse(time), now), h("div.small.soft.medium", {}, moment(Date.parse(time), now, zonedClock))] : none();
  /** @param {Schedule} schedule */
  const name = ({ queue = "", name, item }) => {
    const task = item?.headers?.task;
    const runs = link("queues", queue, { state: "done", task, key: task ? "" : item?.key });
    return [
      h("a.name", { href: runs }, longName(name)),
      task && task !== name && h("div.small.soft", {}, longName(task)),
      named && h("div.small.soft", {}, "in ", h("a", { href: link("queues", queue) }, longName(queue))),
    ];
  };
  /** @param {Schedule} schedule */
  const skips = ({ skipped, lastSkippedTime: time }) =>
    time ? [count(skipped), h("div.small.soft.medium", {}, `last ${relative(Math.min(Date.parse(time), now), now)}`)] : none();
  /** An interval is the same in each zone. @param {Schedule} schedule */
  const cron = ({ cron, timeZone }) => [
    h("code", {}, line(cron)),
    !cron.startsWith("@every") && [" ", h("div.small.soft", {}, line(timeZone || "UTC"))],
  ];
  return table(schedules, (row) => JSON.stringify([row.queue, row.name]), [
    { title: "name", style: "names", cell: name },
    { title: "when", style: "names", cell: cron },
    { title: "body", style: "fills wide", cell: (row) => h("span.mono", {}, preview(row.item?.body ?? "")) },
    schedules.some((row) => row.lastSkippedTime) && {
      title: "skipped",
      style: "number",
      cell: skips,
      tone: (row) => isSkipping(row) && "warning",
    },
    { title: "last run", style: "number medium", cell: (row) => when(row.lastTime) },
    { title: "next run", style: "number", cell: (row) => when(row.nextTime) },
  ]);
}

/**
 * @param {string} queue
 * @param {Loaded<Answers["ListSchedules"]>} loaded
 */
export function scheduleSection(queue, loaded) {
  const content = loaded.show(
    ({ schedules, nextPageToken }, now) =>
      schedules && [
        scheduleTable(schedules, now, false),
        schedules.some((one) => one.lastSkippedTime) &&
          h("p.reach", {}, "A run is skipped while an earlier job holds its deduplication key."),
        nextPageToken && h("p.pages", {}, h("a", { href: link("schedules", "", { prefix: queue }) }, "Show all its schedules")),
      ],
  );
  return content && section("schedules", "Schedules", undefined, content);
}
