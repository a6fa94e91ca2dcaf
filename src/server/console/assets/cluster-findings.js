// Draws the replica's diagnosis of the cluster, which src/server/monitor/diagnosis computes.

import { h } from "./dom.js";
import { clock } from "./format.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */

/** The chart that bears out a kind of finding. @type {Record<string, Finding["chart"]>} */
const CHARTS = { replicas: "latency", memory: "ready", disk_full: "ready", disk_nearly_full: "ready" };

/** The kinds of findings that the view Usage bears out. */
const SHORTAGES = ["memory", "disk_full", "disk_nearly_full", "limit", "quota"];

/** A flag, or a command in quotes. */
const CODE = /(--[a-z-]+|'ftqueue [^']+')/;

/** Text of the replica, with flags and commands as code. @param {string} text */
export function prose(text) {
  // `line` would mark the blanks next to code.
  const plain = (/** @type {string} */ piece) => piece.split(/(^ | $)/).map((part) => (part.trim() ? line(part, 1000) : part));
  return text.split(CODE).map((piece, index) => (index % 2 ? h("code", {}, line(piece.replaceAll("'", ""))) : plain(piece)));
}

/** @param {ClusterFinding} finding @returns {Finding} */
function drawn({ severity, kind, headline, advice }) {
  const level = /** @type {Finding["level"]} */ (severity);
  return { level, headline: line(headline, 500), advice: prose(advice), chart: CHARTS[kind] };
}

/** The same outside the view Usage. @param {ClusterFinding} found @returns {Finding} */
function linked(found) {
  const finding = drawn(found);
  const more = SHORTAGES.includes(found.kind) && [" See ", h("a", { href: link("usage") }, "who holds what"), "."];
  return { ...finding, advice: [finding.advice, more] };
}

/** The findings on what runs short. @param {Status} status */
export function shortages(status) {
  return status.findings.filter(({ kind }) => SHORTAGES.includes(kind)).map(drawn);
}

/** Why this replica answers no calls. @param {Status} status @returns {Finding} */
export function notServing(status) {
  const finding = drawn(status.findings[0]);
  const since = ` The figures below are from ${clock(status.time_ms - status.serving_ms)}.`;
  return { ...finding, advice: [finding.advice, since], chart: "rates" };
}

/** The first says which replicas serve, also if all is well. @param {Status} status @returns {[Finding, ...Finding[]]} */
export function clusterFindings(status) {
  const [first, ...further] = status.findings;
  return [status.serving ? drawn(first) : notServing(status), ...further.map(linked)];
}
