// When a schedule fires, by the rules in docs/reference/jobs.md.

import type { ScheduleInput } from "../generated/api.js";
import { timetableOf } from "../tasks/cron.js";
import { DAY, HOUR, MINUTE } from "../time.js";
import { namesDay, numbersOf } from "./cron.js";

// Otherwise a month of `@every 1s` would take the test's memory.
const MOST = 100;

/** The times of a valid schedule after `from` and up to `to`: the latest 100, from the last. */
export function firings({ cron = "", timeZone }: ScheduleInput, from: number, to: number): number[] {
  const { fields, interval, zone } = timetableOf(cron);
  const found = new Set<number>();
  for (const time of interval ? multiples(interval, from, to) : occurrences(fields, zone || timeZone || "UTC", from, to)) {
    if (time > from && time <= to && found.add(time).size === MOST) break;
  }
  return [...found];
}

function* multiples(step: number, from: number, to: number): Generator<number> {
  for (let time = to - (to % step); time > from; time -= step) yield time;
}

/** Backwards, and a little beyond both ends. */
function* occurrences(fields: string[], timeZone: string, from: number, to: number): Generator<number> {
  const [minutes, hours] = [numbersOf(fields, 0), numbersOf(fields, 1)];
  const format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
  const offset = (time: number) => {
    const [, sign = "+", hour = 0, minute = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(time)) ?? [];
    return (sign === "+" ? 1 : -1) * (+hour * HOUR + +minute * MINUTE);
  };
  for (const day of multiples(DAY, from - 2 * DAY, to + DAY)) {
    if (!namesDay(fields, new Date(day))) continue;
    const [before, after] = [offset(day - DAY), offset(day + 2 * DAY)];
    const instants = (local: number): number[] => {
      if (before === after) return [local - before];
      const passes = [before, after].filter((it) => offset(local - it) === it).map((it) => local - it);
      // A cron for all hours follows real time. Any other fires at the first pass, or at the end of a gap.
      if (hours.length === 24) return passes;
      return passes.length ? passes.slice(0, 1) : instants(local + MINUTE);
    };
    const times = hours.flatMap((hour) => minutes.flatMap((minute) => instants(day + hour * HOUR + minute * MINUTE)));
    yield* times.sort((one, other) => other - one);
  }
}
