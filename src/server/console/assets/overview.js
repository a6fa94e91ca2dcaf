// The first view: the gravest finding, its chart, and then queues, replicas, room and events.

import { hasReason, read } from "./api.js";
import { historyChart } from "./chart.js";
import { clusterFindings } from "./cluster-findings.js";
import { h } from "./dom.js";
import { counted, span } from "./format.js";
import { also, command, eventList, section, verdict } from "./parts.js";
import { flow, gravestFirst, queueFindings } from "./queue-findings.js";
import { queueSection } from "./queue-table.js";
import { replicaSection, roomSection } from "./replicas.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */

const QUEUES = "50";
const FURTHER_FINDINGS = 3;
const EVENTS = 8;

/** @param {import("./route.js").Route} route @returns {import("./app.js").View} */
export function openOverview(route) {
  const prefix = route.query.get("prefix") ?? "";
  const limit = route.query.get("limit") ?? QUEUES;
  return {
    limit: QUEUES,
    async poll(status) {
      // The findings are about all queues, whatever the table shows.
      const [first = allWell(status), ...further] = findings(status);
      const [listed, troubled] = await Promise.all([
        prefix || limit !== QUEUES ? read("status.json", { prefix, limit }) : status,
        first.queue ? factsOf(first.queue) : undefined,
      ]);
      const kind = first.chart ?? "rates";
      return () => [
        top(status, first, further),
        troubled
          ? historyChart(kind, [" in ", line(troubled.queue.name)], troubled, troubled.queue)
          : status.totals.queues > 0 && historyChart(kind, undefined, status, status.totals),
        queueSection(listed, route),
        h("div.columns", {}, replicaSection(status), roomSection(status)),
        section("events", "What happened", undefined, eventList(status.events.slice(0, EVENTS), status.time_ms, true)),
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

/** @param {Status} status @returns {Finding[]} */
function findings(status) {
  // A replica that does not serve has outdated figures of the queues.
  const ofQueues = status.serving ? status.queues.flatMap((queue) => queueFindings(queue).slice(0, 1)) : [];
  return gravestFirst([...clusterFindings(status).filter(({ level }) => level !== "ok"), ...ofQueues]);
}

/** @param {Status} status @returns {Finding} */
function allWell(status) {
  const [serving] = clusterFindings(status);
  const replicas = [serving.headline, ". ", serving.advice];
  if (status.totals.queues > 0) return { level: "ok", headline: "All is well", advice: [flow(status.totals), " ", replicas] };
  const send = status.caller.push && [" Send a first item below, or with ", command("send", "mail", "hello"), "."];
  const headline = status.caller.name && !status.caller.admin ? "There is no queue that you may see" : "Ready for the first item";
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
  const room =
    first.queue && first.chart === "ready" && left !== undefined && ` At this rate, the memory lasts for about ${span(left)}.`;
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
