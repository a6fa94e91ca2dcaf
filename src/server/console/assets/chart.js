// Charts in SVG. Places are percentages, so a chart fits any width without being drawn again.

import { h } from "./dom.js";
import { clock, rate } from "./format.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {{ name: string, label?: Content, tone: string, points: [time: number, value: number][] }} Curve */

const HEIGHT = 150;
/** The narrowest chart, in steps of the history. */
const FEWEST_STEPS = 6;

/** The events that a chart can point out, by the kind of chart. @type {Record<string, Record<string, string>>} */
const MARKERS = {
  ready: { no_worker: "no worker", paused: "paused", full: "full" },
  rates: { not_serving: "stopped serving", items_died: "jobs died" },
  latency: { replica_down: "a replica went down", not_serving: "stopped serving" },
};

/**
 * The chart that bears a finding out.
 * @param {"ready" | "rates" | "latency"} kind
 * @param {Content} where for the title, such as " in mail"
 * @param {{ time_ms: number, history: Series, events: Happening[] }} facts
 * @param {Counts & { name?: string }} present of a queue, or of all
 */
export function historyChart(kind, where, { time_ms: now, history, events }, present) {
  /** @type {(name: string, tone: string, values: number[], latest?: number) => Curve} */
  const curve = (name, tone, values, latest) => {
    /** @type {Curve["points"]} */
    const points = values.map((value, index) => [history.end_time_ms - (values.length - 1 - index) * history.step_ms, value]);
    return { name, tone, points: latest === undefined ? points : [...points, [now, latest]] };
  };
  const event = events.find((one) => MARKERS[kind]?.[one.kind] && one.queue === (present.name ?? ""));
  const marker = event && { time: event.time_ms, text: `${clock(event.time_ms)} ${MARKERS[kind]?.[event.kind]}` };
  const range = { earliest: now - FEWEST_STEPS * history.step_ms, now };
  if (kind === "ready")
    return chart(["Ready jobs", where], [curve("ready", "accent", history.ready, present.ready)], range, marker);
  if (kind === "latency")
    return chart("The slowest call at this replica, in ms", [curve("slowest", "accent", history.slowest_call_ms)], range, marker);
  const curves = [curve("in", "accent", history.in_per_second), curve("out", "soft", history.out_per_second)];
  if (history.failed_per_second.some(Boolean)) curves.push(curve("failed", "critical", history.failed_per_second));
  return chart(["Throughput in jobs/s", where], curves, range, marker);
}

/** The distance of the grid's lines: 1, 2 or 5 times a power of ten, with at most four lines up to the peak. @param {number} peak */
function gridStep(peak) {
  const power = 10 ** Math.floor(Math.log10(peak / 4));
  return power * ([1, 2, 5].find((factor) => factor * power * 4 >= peak) ?? 10);
}

/**
 * @param {Content} title
 * @param {Curve[]} curves
 * @param {{ earliest: number, now: number }} range that it shows at least
 * @param {{ time: number, text: string } | undefined} marker
 * @param {{ unit?: (value: number) => string, sparse?: boolean, ended?: boolean }} options `sparse` if steps can lack a value:
 *   each point then has a dot. `ended` if the range does not reach the present
 */
export function chart(title, curves, { earliest, now }, marker, { unit = rate, sparse = false, ended = false } = {}) {
  const points = curves.flatMap((curve) => curve.points);
  const start = Math.min(earliest, ...points.map(([time]) => time));
  const peak = Math.max(4, ...points.map(([, value]) => value));
  /** @param {number} time */
  const x = (time) => Math.round((10_000 * (time - start)) / (now - start)) / 100;
  /** @param {number} value */
  const y = (value) => Math.round(10 * HEIGHT * (1 - value / (1.15 * peak))) / 10;
  /** @param {number} time */
  const timeLabel = (time) => (now - start < 600_000 ? clock(time) : clock(time).slice(0, 5));

  const step = gridStep(peak);
  const levels = Array.from({ length: Math.floor(peak / step) + 1 }, (_, index) => index * step);
  const grid = levels.map((level) => h("line", { x1: 0, x2: "100%", y1: y(level), y2: y(level) }));
  const labels = levels.slice(1).map((level) => h("text", { x: 0, y: y(level) - 4 }, unit(level)));
  const times = [0, 1, 2, 3].map((third) => {
    const anchor = ["start", "middle", "middle", "end"][third];
    const label = third === 3 && !ended ? "now" : timeLabel(start + ((now - start) * third) / 3);
    return h("text", { x: `${(100 * third) / 3}%`, y: HEIGHT + 18, "text-anchor": anchor }, label);
  });
  const paths = curves.map(({ tone, points }) => {
    const [first, last] = [points[0], points.at(-1)];
    if (!first || !last) return undefined;
    const d = `M${points.map(([time, value]) => `${x(time)},${y(value)}`).join("L")}`;
    const area = curves.length === 1 && h("path.area", { d: `${d}V${HEIGHT}H${x(first[0])}Z` });
    const dots = sparse && h("path.dots", { d: `${d.replaceAll("L", "h0M")}h0` });
    return h("g", { class: tone }, area, h("path", { d }), dots);
  });
  const legend = curves.map(({ name, label, tone, points }) => {
    const latest = points.at(-1);
    return h("span", { class: tone }, label ?? name, latest && ` ${unit(latest[1])}`);
  });
  const young = !sparse && (curves[0]?.points.length ?? 0) < 2;
  const summary = curves.map(({ name, points }) => `${name}: at most ${unit(Math.max(0, ...points.map(([, value]) => value)))}`);

  return h(
    "section",
    { key: "chart" },
    h(
      "figure",
      {},
      h("figcaption", {}, h("h2", {}, title), h("span.legend", {}, legend)),
      h(
        "svg.chart",
        { height: HEIGHT + 22, role: "img", "aria-label": `Since ${clock(start)}. ${summary.join("; ")}` },
        h("g", {}, grid),
        h("svg", { height: HEIGHT, viewBox: `0 0 100 ${HEIGHT}`, preserveAspectRatio: "none" }, paths),
        h("g", {}, !young && labels, times),
        marker && marker.time > start && markerAt(x(marker.time), marker.text),
        young &&
          h("text", { x: "50%", y: HEIGHT / 2, "text-anchor": "middle" }, "The history has just begun: one point every 10 s."),
      ),
    ),
  );
}

/**
 * @param {number} place in percent
 * @param {string} text
 */
function markerAt(place, text) {
  const [x, left] = [`${place}%`, place > 50];
  return h(
    "g.marker.warning",
    {},
    h("line", { x1: x, x2: x, y1: 0, y2: HEIGHT }),
    h("text", { x, y: 9, dx: left ? -8 : 8, "text-anchor": left ? "end" : "start" }, text),
  );
}

/**
 * A curve for a table's cell.
 * @param {number[]} values
 * @param {string} tone
 * @param {number} least the lowest peak: a few items more or less must not look like a mountain
 */
export function sparkline(values, tone, least = 10) {
  if (values.length < 2) return undefined;
  const peak = Math.max(least, ...values);
  const points = values.map(
    (value, index) => `${((120 * index) / (values.length - 1)).toFixed(1)},${(19 - (18 * value) / peak).toFixed(1)}`,
  );
  return h("svg.spark", { class: tone, width: 120, height: 20, "aria-hidden": "true" }, h("path", { d: `M${points.join("L")}` }));
}

/**
 * A bar. The text beside it must give the figure.
 * @param {number} share 0 to 1
 * @param {string} tone
 */
export function gauge(share, tone) {
  const x2 = `${(100 * Math.min(share, 1)).toFixed(1)}%`;
  return h("svg.gauge", { class: tone, "aria-hidden": "true" }, h("line", { x1: 0, x2, y1: 3, y2: 3 }));
}
