// One queue: why it does not move, its items, its dead items by error, its settings, schedules and subscriptions.

import { pause, purge } from "./actions.js";
import { hasReason, read } from "./api.js";
import { historyChart } from "./chart.js";
import { notServing } from "./cluster-findings.js";
import { deathSections } from "./deaths.js";
import { deletedView } from "./deleted.js";
import { h } from "./dom.js";
import { filterOf, stateIn } from "./filter.js";
import { finishedTab, loadFinished, showsFinished } from "./finished.js";
import { bytes, count, rate, span } from "./format.js";
import { itemSearch, jobSection, loadItems, storedTab } from "./item-table.js";
import { Loaded } from "./loaded.js";
import { overrideSection } from "./overrides.js";
import { also, button, empty, facts, section, verdict } from "./parts.js";
import { drawn, queueIsWell } from "./queue-findings.js";
import { link } from "./route.js";
import { loadSchedules, scheduleSection } from "./schedules.js";
import { send } from "./send.js";
import { editHistory, editLimits } from "./setting-dialogs.js";
import { loadSettings, settingSection } from "./settings.js";
import { loadSubscriptions, subscribe, subscriptionSection } from "./subscriptions.js";
import { line } from "./text.js";
import { lastChange, NO_TIMELINE, readTimeline, timelineSection } from "./timeline.js";

/**
 * The facts of a queue, or the view that says why there are none.
 * @param {string} name
 * @param {() => Promise<import("./app.js").Drawing | undefined>} [ifDeleted]
 * @returns {Promise<QueueFacts | import("./app.js").Drawing>}
 */
export async function readQueue(name, ifDeleted) {
  try {
    return await read("queue.json", { name });
  } catch (error) {
    if (hasReason(error, "QUEUE_NOT_FOUND")) {
      const deleted = await ifDeleted?.();
      if (deleted) return deleted;
      const advice = "It was deleted, or it has not had its first job yet.";
      return (status) =>
        verdict(status.serving ? { level: "note", headline: ["There is no queue ", line(name)], advice } : notServing(status));
    }
    if (!hasReason(error, "RIGHT_MISSING")) throw error;
    return () =>
      verdict({ level: "note", headline: ["You have no permission on ", line(name)], advice: "Sign in with another token." });
  }
}

/**
 * @param {import("./route.js").Route} route
 * @param {() => void} redraw
 * @returns {import("./app.js").View}
 */
export function openQueue(route, redraw) {
  const state = stateIn(route);
  /** @type {Loaded<import("./item-table.js").ItemPage>} */
  const items = new Loaded(redraw);
  /** @type {Loaded<import("./finished.js").Finished>} */
  const finished = new Loaded(redraw);
  /** @type {Loaded<Settings>} */
  const settings = new Loaded(redraw);
  /** @type {Loaded<Answers["ListSchedules"]>} */
  const schedules = new Loaded(redraw);
  /** @type {Loaded<Answers["ListSubscriptions"]>} */
  const subscriptions = new Loaded(redraw);
  /** @type {Loaded<import("./journal.js").Search>} */
  const past = new Loaded(redraw);
  return {
    limit: "1",
    async poll(status) {
      const known = await readQueue(route.name, () => deletedView(route.name, status, past));
      if (typeof known === "function") return known;
      const { queue } = known;
      const timeline = queue.may.read ? await readTimeline(queue.name) : NO_TIMELINE;
      const page = route.query.get("page") ?? "";
      await Promise.all([
        settings.ensure(status, () => loadSettings(queue.name), lastChange(timeline)),
        queue.may.read &&
          (showsFinished(route)
            ? finished.ensure(status, () => loadFinished(route, status.time_ms))
            : items.ensure(status, async () => loadItems(queue.name, filterOf(route, status.time_ms), page))),
        queue.may.read && schedules.ensure(status, () => loadSchedules(queue.name)),
        queue.may.read && subscriptions.ensure(status, () => loadSubscriptions(queue.name)),
      ]);
      const findings = known.findings.map((finding) => drawn(finding, queue, settings.value));
      const [first = queueIsWell(queue), ...further] = status.serving ? findings : [notServing(status)];
      /** @type {("ready" | "rates")[]} */
      const charts = first.chart === "ready" ? ["ready", "rates"] : ["rates", "ready"];
      return () => [
        h("p.crumbs", {}, h("a", { href: link("") }, "Queues"), " / ", line(queue.name)),
        verdict(first, also(further.map(({ headline, detail }) => [headline, detail && [". ", detail]])), actions(queue, state)),
        settings.value && overrideSection([settings.value], () => queue.may.manage),
        h(
          "div.columns",
          { key: "charts" },
          charts.map((kind) => historyChart(kind, undefined, known, queue)),
        ),
        figures(queue),
        deathSections(known),
        queue.may.read
          ? jobSection(
              known,
              route,
              showsFinished(route) ? finishedTab(queue, route, finished, settings.value) : storedTab(known, route, items),
            )
          : section(
              "items",
              "Jobs",
              // It leads to a kept key.
              queue.may.manage && itemSearch(queue.name),
              empty("To see jobs, schedules and subscriptions, you need the permission ", h("code", {}, "read"), "."),
            ),
        queue.may.read && [scheduleSection(queue.name, schedules), subscriptionSection(queue, subscriptions)],
        h(
          "div.columns",
          {},
          settingSection(queue.name, settings, queue.may.manage && button("History and links…", () => editHistory(queue.name))),
          timelineSection(timeline, known.events, known.time_ms, queue.name),
        ),
      ];
    },
  };
}

/**
 * @param {QueueRow} queue
 * @param {State | undefined} state whose items are shown
 */
function actions(queue, state) {
  // One button with two labels, so that it keeps the focus.
  const toggle = h(
    "button",
    { key: "pause", onclick: () => pause(queue.name, !queue.paused) },
    queue.paused ? "Resume" : "Pause",
  );
  const manage = queue.may.manage && [
    toggle,
    button("Change limits…", () => editLimits(queue.name)),
    // The page does not know the caller's rights on topics. The refusal names the one that is missing.
    queue.may.push && button("Subscribe…", () => subscribe(queue.name)),
    button("Purge…", () => purge(queue, state)),
  ];
  return (
    (queue.may.push || manage) && h("div.buttons", {}, queue.may.push && button("Send a job", () => send(queue.name)), manage)
  );
}

/** @param {QueueRow} queue */
function figures(queue) {
  const workers = count(queue.workers);
  const flows = queue.waiting_parents > 0 ? `${count(queue.waiting_parents)} waiting` : "show";
  return h(
    "section",
    { key: "figures", id: "figures" },
    facts(
      [
        ["ready", count(queue.ready)],
        ["leased", count(queue.leased)],
        ["oldest", queue.oldest_ms === undefined ? "–" : span(queue.oldest_ms / 1000)],
        ["in/s", rate(queue.in_per_second)],
        ["out/s", rate(queue.out_per_second)],
        ["failed/s", rate(queue.failed_per_second)],
        ["workers", queue.may.read ? h("a", { href: link("workers", "", { queue: queue.name }) }, workers) : workers],
        ["tasks", queue.may.read && h("a", { href: link("tasks", "", { queue: queue.name }) }, "show")],
        ["flows", queue.may.read && h("a", { href: link("queues", queue.name, { flows: "1" }) }, flows)],
        ["size", bytes(queue.bytes)],
      ],
      "figures many",
    ),
  );
}
