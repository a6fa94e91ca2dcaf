// The first view: the gravest finding, its chart, and then queues, replicas, room and events.

import { hasReason, read } from "./api.js";
import { historyChart } from "./chart.js";
import { clusterFindings } from "./cluster-findings.js";
import { h } from "./dom.js";
import { counted, span } from "./format.js";
import { Loaded } from "./loaded.js";
import { loadOverrides, overrideSection } from "./overrides.js";
import { also, command, gravestFirst, verdict } from "./parts.js";
import { drawn, firstOfEach, flow } from "./queue-findings.js";
import { isInternal, queueSection } from "./queue-table.js";
import { replicaSection, roomSection } from "./replicas.js";
import { link } from "./route.js";
import { line } from "./text.js";
import { lastChange, readTimeline, timelineSection } from "./timeline.js";

/** @typedef {import("./parts.js").Finding} Finding */

const QUEUES = "50";
const FURTHER_FINDINGS = 3;

/**
 * @param {import("./route.js").Route} route
 * @param {() => void} redraw
 * @returns {import("./app.js").View}
 */
export function openOverview(route, redraw) {
  /** @type {Loaded<Awaited<ReturnType<typeof loadOverrides>>>} */
  const overrides = new Loaded(redraw);
  const prefix = route.query.get("prefix") ?? "";
  const limit = route.query.get("limit") ?? QUEUES;
  return {
    limit: QUEUES,
    async poll(status) {
      const timeline = await readTimeline("");
      const events = status.events.filter(({ queue }) => !isInternal(queue));
      const listed = prefix || limit !== QUEUES ? await read("status.json", { prefix, limit }) : status;
      await overrides.ensure(status, () => loadOverrides(prefix, listed.queues), lastChange(timeline));
      // The findings are about all queues, whatever the table shows.
      const [first = allWell(status), ...further] = findings(status);
      const troubled = first.queue && status.queues.some(({ name }) => name === first.queue) && (await factsOf(first.queue));
      /** @param {string} name */
      const mayManage = (name) => listed.queues.find((queue) => queue.name === name)?.may.manage ?? true;
      const kind = first.chart ?? "rates";
      return () => [
        top(status, first, further),
        troubled
          ? historyChart(kind, [" in ", line(troubled.queue.name)], troubled, troubled.queue)
          : status.totals.queues > 0 && historyChart(kind, undefined, status, status.totals),
        queueSection(listed, route, overrides.value?.queues ?? []),
        overrides.value && overrideSection(overrides.value.queues, mayManage, overrides.value),
        h("div.columns", {}, replicaSection(status), roomSection(status)),
        timelineSection(timeline, events, status.time_ms, ""),
      ];
    },
  };
}

/** Nothing if the queue was deleted a moment ago. @param {string} name */
function factsOf(name) {
  return read("queue.json", { name }).catch((error) => {
    if (hasReason(error, "QUEUE_NOT_FOUND")) return undefined;
    throw error;
  });
}

/** Of the same level, those about the cluster come first. @param {Status} status @returns {Finding[]} */
function findings(status) {
  const rows = new Map(status.queues.map((queue) => [queue.name, queue]));
  // A replica that does not serve has outdated figures of the queues.
  const gravest = firstOfEach(status.serving ? status.queue_findings : []);
  const ofQueues = [...gravest].map(([name, finding]) => drawn(finding, rows.get(name)));
  return gravestFirst([...clusterFindings(status).filter(({ level }) => level !== "ok"), ...ofQueues]);
}

/** @param {Status} status @returns {Finding} */
function allWell(status) {
  const [serving] = clusterFindings(status);
  const replicas = [serving.headline, ". ", serving.advice];
  if (status.totals.queues > 0) return { level: "ok", headline: "All is well", advice: [flow(status.totals), " ", replicas] };
  const send = status.caller.push && [" Send a first job below, or with ", command("send", "mail", "hello"), "."];
  const headline = status.caller.name && !status.caller.admin ? "There is no queue that you may see" : "Ready for the first job";
  return { level: "ok", headline, advice: [replicas, send] };
}

/**
 * @param {Status} status
 * @param {Finding} first
 * @param {Finding[]} further
 */
function top(status, first, further) {
  // A queue's view has the advice for it. That for the cluster has no other place.
  const ofCluster = further.filter(({ queue }) => !queue).map(({ headline, advice }) => [headline, ". ", advice]);
  const ofQueues = further.flatMap(({ headline, queue }) => (queue ? [h("a", { href: link("queues", queue) }, headline)] : []));
  const left = status.fullness.seconds_until_full;
  // The estimate is for all queues. After the rates of one that does not grow, it would contradict them.
  const fills = status.queues.some((queue) => queue.name === first.queue && queue.in_per_second > 1.05 * queue.out_per_second);
  const room =
    fills && first.chart === "ready" && left !== undefined && ` At this rate, the memory lasts for about ${span(left)}.`;
  const replicas = first.queue && status.findings.every(({ severity }) => severity === "ok") && " The replicas are well.";
  const unnamed = ofQueues.length - FURTHER_FINDINGS;
  return verdict(
    { ...first, advice: [first.advice, room, replicas] },
    also([
      ...ofCluster,
      ...ofQueues.slice(0, FURTHER_FINDINGS),
      ...(unnamed > 0 ? [`${status.more_queues ? "at least " : ""}${counted(unnamed, "more finding")} in the table below`] : []),
      ...status.warnings.map((warning) => line(warning, 500)),
    ]),
  );
}
