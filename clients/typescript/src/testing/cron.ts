// Reads a schedule's times, and finds the mistakes that a cluster finds. docs/reference/jobs.md has the rules.

import type { Timetable } from "../tasks/cron.js";
import { LONGEST_DELAY } from "../time.js";

const MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");
const LONGEST_MONTHS = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

interface Field {
  name: string;
  least: number;
  most: number;
  names?: string[];
}

const DAY: Field = { name: "day of month", least: 1, most: 31 };
const WEEKDAY: Field = { name: "day of week", least: 0, most: 7, names: "SUN MON TUE WED THU FRI SAT".split(" ") };
const FIELDS: Field[] = [
  { name: "minute", least: 0, most: 59 },
  { name: "hour", least: 0, most: 23 },
  DAY,
  { name: "month", least: 1, most: 12, names: MONTHS },
  WEEKDAY,
];

/** What is wrong with it, if anything. */
export function cronMistake({ fields: texts, interval }: Timetable): string | undefined {
  if (interval !== undefined) {
    const isValid = interval && interval % 1000 === 0 && interval <= LONGEST_DELAY;
    return isValid ? undefined : "needs an interval of whole seconds, from 1 s to 366 days, such as @every 1d12h";
  }
  if (texts.join(" ").length > 200) return "is longer than 200 bytes";
  if (texts.length !== FIELDS.length) return "needs 5 fields: minute, hour, day of month, month and day of week";
  const values = FIELDS.map((field, at) => `${texts[at]}`.split(",").map((entry) => valuesOf(field, entry)));
  const wrong = FIELDS.find((_, at) => values[at]?.some((entry) => !entry.length));
  if (wrong) return `has an invalid ${wrong.name}: use ${wrong.least} to ${wrong.most}, *, a list, a rising range or a step`;
  const [, , days = [], months = []] = values.map((entries) => entries.flat());
  // With a day of week, a day needs to match only one of the two fields.
  const needsDay = texts[4]?.startsWith("*");
  if (needsDay && months.every((month) => Math.min(...days) > Number(LONGEST_MONTHS[month - 1]))) {
    return "never occurs: none of its months has such a day";
  }
}

/** The different values of one of the valid fields. */
export function numbersOf(texts: string[], at: number): number[] {
  return [...new Set(`${texts[at]}`.split(",").flatMap((entry) => valuesOf(FIELDS[at] as Field, entry)))];
}

/** Whether valid fields name this day of UTC. */
export function namesDay(texts: string[], date: Date): boolean {
  const [, , days = "", , weekdays = ""] = texts;
  const day = date.getUTCDate();
  const left = new Date(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1, 0)).getUTCDate() - day;
  const byDay = days.split(",").some((entry) => (entry === "L" ? !left : valuesOf(DAY, entry).includes(day)));
  const byWeekday = weekdays.split(",").some((entry) => {
    const [nth] = /L$|(?<=#)\d$/.exec(entry) ?? [];
    const isInWeek = !nth || (nth === "L" ? left < 7 : Math.ceil(day / 7) === Number(nth));
    return isInWeek && valuesOf(WEEKDAY, entry).some((it) => it % 7 === date.getUTCDay());
  });
  const needsBoth = days.startsWith("*") || weekdays.startsWith("*");
  return numbersOf(texts, 3).includes(date.getUTCMonth() + 1) && (needsBoth ? byDay && byWeekday : byDay || byWeekday);
}

/** None if the entry is invalid. */
function valuesOf(field: Field, entry: string): number[] {
  if (entry === "L" && field === DAY) entry = "*";
  if (field === WEEKDAY) entry = entry.replace(/^(\w+)(#[1-5L]|L)$/, "$1");
  const [isValid, from, to, every] = /^(?:\*|(\w+)(?:-(\w+))?)?(?:\/(\d+))?$/.exec(entry || "*") ?? [];
  let first = from ? number(field, from) : field.least;
  let last = to ? number(field, to) : from && !every ? first : field.most;
  // Sunday is 0 or 7, whichever makes a range rise.
  if (field === WEEKDAY) [first, last] = [first % 7, last === 0 ? 7 : last];
  const [step, longest] = [Number(every ?? 1), field === WEEKDAY ? 7 : field.most - field.least + 1];
  if (!isValid || !(first <= last) || step < 1 || step > longest) return [];
  return Array.from({ length: Math.floor((last - first) / step) + 1 }, (_, at) => first + at * step);
}

function number({ least, most, names = [] }: Field, word: string): number {
  const value = /^\d+$/.test(word) ? Number(word) : least + names.indexOf(word);
  return value >= least && value <= most ? value : Number.NaN;
}

/** Whether the IANA database has it. Empty means UTC. */
export function isZone(name: string): boolean {
  // Node also knows offsets, and abbreviations such as PST.
  if (/^([+-]|(?!CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)[a-z]{3}$)/i.test(name)) return false;
  try {
    return Boolean(new Intl.DateTimeFormat("en", { timeZone: name || "UTC" }));
  } catch {
    return false;
  }
}
