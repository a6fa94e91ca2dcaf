// The spellings of a schedule's times. docs/reference/jobs.md has the rules.

import { DAY, HOUR, MINUTE } from "../time.js";

const MACROS: Record<string, string> = {
  "@HOURLY": "0 * * * *",
  "@DAILY": "0 0 * * *",
  "@MIDNIGHT": "0 0 * * *",
  "@WEEKLY": "0 0 * * 0",
  "@MONTHLY": "0 0 1 * *",
  "@YEARLY": "0 0 1 1 *",
  "@ANNUALLY": "0 0 1 1 *",
};
const HIGHEST = [59, 23, 31, 12, 7];
/** Those of the cluster's durations, in milliseconds. */
const UNITS: [names: RegExp, length: number][] = [
  [/^(ns|nsec|nanos)$/, 1e-6],
  [/^(us|µs|usec)$/, 1e-3],
  [/^(ms|msec|millis)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, MINUTE],
  [/^(h|hrs?|hours?)$/, HOUR],
  [/^(d|days?)$/, DAY],
  [/^(w|wks?|weeks?)$/, 7 * DAY],
  [/^months?$/, 30.44 * DAY],
  [/^(y|yrs?|years?)$/, 365.25 * DAY],
];

export interface Timetable {
  /** In upper case, as the cluster rewrites them. An interval has none. */
  fields: string[];
  /** Of `@every`, in milliseconds; 0 if it is malformed. */
  interval?: number;
  /** The zone that the text begins with. */
  zone?: string;
}

/** It checks nothing. */
export function timetableOf(cron: string): Timetable {
  const [prefix = "", zone] = /^\s*(?:CRON_)?TZ=(\S*)\s*/.exec(cron) ?? [];
  const text = cron.slice(prefix.length).trim();
  if (/^@every/i.test(text)) return { fields: [], interval: intervalOf(text.slice("@every".length)), zone };
  const fields = (MACROS[text.toUpperCase()] ?? text.toUpperCase()).split(/\s+/).map((field, at) => {
    return field === "?" && (at === 2 || at === 4) ? "*" : field.replace(/(?<=^|,)(\w+)\//g, `$1-${HIGHEST[at]}/`);
  });
  return { fields, zone };
}

/** Reads a text such as `1d12h` or `90 minutes`. */
function intervalOf(text: string): number {
  // That unit can mean minutes or months.
  if (text.split(/[^a-z]/i).includes("M")) return 0;
  let sum = 0;
  const rest = text.toLowerCase().replace(/(\d+(?:\.\d+)?)\s*([a-zµ]+)/g, (_, count, unit) => {
    sum += count * (UNITS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN);
    return "";
  });
  return (!rest.trim() && Math.round(sum)) || 0;
}
