// Numbers and times for people. JSON carries 64-bit integers as strings: counts become numbers here, but ids never do.

/** @typedef {number | string | null | undefined} Amount */

const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const ROUGH = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 2 });
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const ZONED = new Intl.DateTimeFormat("en-GB", { timeStyle: "long" });
const DAY = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium" });

/** @param {Amount} amount */
export function count(amount) {
  return WHOLE.format(Number(amount ?? 0));
}

/**
 * Such as "1 item" or "2,000 items".
 * @param {Amount} amount
 * @param {string} noun
 */
export function counted(amount, noun) {
  return `${count(amount)} ${noun}${Number(amount) === 1 ? "" : "s"}`;
}

/** A rate, with decimals only if it is small. @param {number} value */
export function rate(value) {
  if (value > 0 && value < 0.01) return "<0.01";
  return (value < 10 ? ROUGH : WHOLE).format(value);
}

/** @param {Amount} amount */
export function bytes(amount) {
  let value = Number(amount ?? 0);
  if (value < 1024) return counted(value, "byte");
  const units = ["KiB", "MiB", "GiB", "TiB"];
  for (value /= 1024; value >= 1024 && units.length > 1; value /= 1024) units.shift();
  return `${rate(value)} ${units[0]}`;
}

/** A length of time, rounded down to one unit. @param {number} seconds */
export function span(seconds) {
  if (seconds < 120) return `${Math.floor(Math.max(seconds, 0))} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)} h`;
  return `${count(Math.floor(seconds / 86400))} days`;
}

/** How long an attempt took. @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${Math.max(ms, 0)} ms`;
  return ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : span(ms / 1000);
}

/** A setting's length of time, in the largest unit that keeps it exact. @param {number} seconds */
export function exactSpan(seconds) {
  if (seconds % 86400 === 0 && seconds > 0) return counted(seconds / 86400, "day");
  if (seconds % 3600 === 0 && seconds > 0) return `${seconds / 3600} h`;
  if (seconds % 60 === 0 && seconds > 0) return `${seconds / 60} min`;
  return `${count(seconds)} s`;
}

/** The seconds of a protobuf duration, such as "1.5s". @param {string | undefined} duration */
export function seconds(duration) {
  return Number.parseFloat(duration ?? "0");
}

/** The time of day in the browser's zone. @param {number} ms since 1970 */
export function clock(ms) {
  return CLOCK.format(ms);
}

/** The same with the zone's name. @param {number} ms since 1970 */
export function zonedClock(ms) {
  return ZONED.format(ms);
}

/**
 * A time, with its date unless that is today.
 * @param {number} ms since 1970
 * @param {number} now the same
 */
export function moment(ms, now, time = clock) {
  return DAY.format(ms) === DAY.format(now) ? time(ms) : `${DAY.format(ms)}, ${time(ms)}`;
}

/**
 * Such as "5 min ago" or "in 3 s".
 * @param {number} ms since 1970
 * @param {number} now the same
 */
export function relative(ms, now) {
  return ms > now + 1000 ? `in ${span((ms - now) / 1000)}` : `${span((now - ms) / 1000)} ago`;
}

/** The dead jobs of a queue or a task, with those in dead-letter queues. @param {{ dead: number, dead_letters: number }} row */
export function allDead({ dead, dead_letters }) {
  return dead + dead_letters;
}
