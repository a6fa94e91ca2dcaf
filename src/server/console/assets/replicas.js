// The replicas of the overview, and how full they are.

import { gauge } from "./chart.js";
import { h } from "./dom.js";
import { bytes, span } from "./format.js";
import { facts, figure, section, table } from "./parts.js";
import { line } from "./text.js";

/** @type {Record<string, [words: string, tone: string]>} */
const STATES = {
  serving: ["serves", "ok"],
  catching_up: ["catches up", "warning"],
  waiting: ["waits", "warning"],
  down: ["down", "critical"],
};

/** @param {Replica} replica */
function state({ state, state_ms, detail, copy_percent, disk_is_short }) {
  const [words, tone] = STATES[state] ?? [state.replaceAll("_", " "), "warning"];
  return [
    h("span", { class: tone }, words),
    h(
      "span.soft",
      {},
      ` for ${span(state_ms / 1000)}`,
      detail && ["; ", line(detail)],
      copy_percent !== undefined && `; ${copy_percent} % copied`,
    ),
    disk_is_short && h("span.tag.critical", {}, "short of disk space"),
    copy_percent !== undefined && gauge(copy_percent / 100, "accent"),
  ];
}

/** @param {Status} status */
export function replicaSection(status) {
  const rows = table(status.replicas, (replica) => replica.id, [
    { title: "id", cell: (replica) => h("b", {}, String(replica.id)) },
    { title: "state", style: "wraps", cell: state },
    { title: "entries behind", style: "number", cell: (replica) => figure(replica.behind) },
  ]);
  return section("replicas", "Replicas", undefined, rows);
}

/**
 * @param {number} used bytes
 * @param {number} limit the same
 * @param {string} tone
 */
function usage(used, limit, tone) {
  const share = used / limit;
  return (
    limit > 0 && [`${bytes(used)} of ${bytes(limit)} `, h("span.soft", {}, `(${Math.round(100 * share)} %)`), gauge(share, tone)]
  );
}

/** @param {Status} status */
export function roomSection({ fullness, replica, findings }) {
  const { disk_size_bytes: size, disk_free_bytes: free, disk_reserve_bytes: reserve } = fullness;
  const tone = (/** @type {string} */ kind) => findings.find((finding) => finding.kind === kind)?.severity ?? "accent";
  const memory = fullness.full === "memory" ? "critical" : tone("memory");
  const keys = fullness.idempotency_window_ms;
  return section(
    "room",
    "How full",
    undefined,
    facts([
      ["Memory of the queues", usage(fullness.memory_bytes, fullness.memory_limit_bytes, memory)],
      [`Disk of replica ${replica}`, usage(size - free, size - reserve, free < reserve ? "critical" : tone("disk_nearly_full"))],
      ["Idempotency keys are remembered for", keys !== undefined && span(keys / 1000)],
    ]),
  );
}
