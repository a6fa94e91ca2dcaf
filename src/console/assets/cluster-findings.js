// What is the matter with the replicas and their room, as one replica sees it.

import { h } from "./dom.js";
import { bytes, clock, span } from "./format.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */

/** From this share on, `ftqueue status` warns, too. */
export const NEARLY_FULL = 0.8;

const LIST = new Intl.ListFormat("en-GB");

/** Such as "replicas 1 and 2". @param {Replica[]} replicas */
function named(replicas) {
  return `replica${replicas.length === 1 ? "" : "s"} ${LIST.format(replicas.map(({ id }) => String(id)))}`;
}

/**
 * Such as "Replica 1 is down".
 * @param {Replica[]} replicas
 * @param {string} what
 */
function are(replicas, what) {
  return `R${named(replicas).slice(1)} ${replicas.length === 1 ? "is" : "are"} ${what}`;
}

/** How many more replicas can fail. @param {Status} status */
function spare(status) {
  return status.replicas.filter(({ state }) => state === "serving").length - status.majority;
}

/** One or two sentences about the replicas, if calls go on. @param {Status} status */
export function replicasInBrief(status) {
  const all = status.replicas.length;
  const left = spare(status);
  const serving = left + status.majority;
  if (all === 1) return "The only replica serves. While it is down, no call is answered.";
  if (left <= 0) return `${serving} of ${all} replicas serve, and all of them are needed.`;
  const who = serving === all ? `All ${all}` : `${serving} of ${all}`;
  return `${who} replicas serve. Calls go on if ${left === 1 ? "one of them fails" : `up to ${left} of them fail`}.`;
}

/** Why this replica answers no calls. @param {Status} status @returns {Finding} */
export function notServing(status) {
  const down = status.replicas.filter(({ state }) => state === "down");
  const needed = status.majority - (status.replicas.length - down.length);
  const since = ` The figures below are from ${clock(status.time_ms - status.serving_ms)}.`;
  if (needed <= 0) {
    return {
      level: "critical",
      headline: `Replica ${status.replica} does not serve`,
      advice: ["The reason: ", line(status.why_not, 500), ". The page of another replica may know more.", since],
      chart: "rates",
    };
  }
  const enough = needed < down.length ? `: ${needed === 1 ? "one is" : `${needed} are`} enough` : "";
  return {
    level: "critical",
    headline: `${are(down, "down")}; no call is answered here`,
    advice: [
      `There is no majority. Start ${named(down)}${enough}. If they run, check the network between the replicas (UDP). `,
      "Items stay where they are, and leases stand still.",
      since,
    ],
    chart: "rates",
  };
}

/** @param {Status} status @returns {Finding[]} */
function roomFindings({ fullness }) {
  const share = fullness.memory_bytes / fullness.memory_limit_bytes;
  const more = ["restart the replicas one by one with more ", h("code", {}, "--memory"), "."];
  if (fullness.full === "disk") {
    const advice = "Workers go on, and make room. Start more of them, purge a queue, or free space on the disks.";
    return [{ level: "critical", headline: "The disks are full; pushes are refused", advice, chart: "ready" }];
  }
  if (fullness.full) {
    const advice = [
      `They have used their ${bytes(fullness.memory_limit_bytes)} of memory. Workers go on, and make room. Start more of them, purge a queue, or `,
      more,
    ];
    return [{ level: "critical", headline: "The queues are full; pushes are refused", advice, chart: "ready" }];
  }
  if (!(share >= NEARLY_FULL)) return [];
  const when =
    fullness.seconds_until_full === undefined
      ? "At 100 %, pushes are refused."
      : `At this rate, pushes are refused in about ${span(fullness.seconds_until_full)}.`;
  const headline = `The queues use ${Math.floor(100 * share)} % of their memory`;
  return [{ level: "warning", headline, advice: [when, " Start more workers, or ", more], chart: "ready" }];
}

/** @param {Status} status @returns {Finding[]} */
function replicaFindings(status) {
  const down = status.replicas.filter(({ state }) => state === "down");
  const outside = status.replicas.filter(({ state }) => state !== "down" && state !== "serving");
  const short = status.replicas.filter((replica) => replica.disk_is_short && replica.state !== "down");
  const brief = replicasInBrief(status);
  /** @type {Finding[]} */
  const found = [];
  if (down.length > 0) {
    const start = `Start ${named(down)}${spare(status) > 0 ? "" : " before another one fails"}.`;
    const advice = `${brief} ${start} A replica catches up by itself.`;
    found.push({ level: "warning", headline: `${are(down, "down")}; calls go on`, advice, chart: "latency" });
  }
  if (short.length > 0) {
    const advice = `Free space on ${named(short)}, outside the data directory. ${brief}`;
    found.push({ level: "warning", headline: are(short, "short of disk space"), advice, chart: "ready" });
  }
  if (outside.length > 0) {
    const what = outside.every(({ state }) => state === "catching_up") ? "catching up" : "not taking part";
    const advice = `${brief} Wait until all serve before you stop another one.`;
    found.push({ level: "warning", headline: `${are(outside, what)}; calls go on`, advice, chart: "latency" });
  }
  return found;
}

/** The gravest first. @param {Status} status @returns {Finding[]} */
export function clusterFindings(status) {
  return status.serving ? [...roomFindings(status), ...replicaFindings(status)] : [notServing(status)];
}
