// The spellings of a schedule's times. docs/reference/jobs.md has the rules.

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
  if (/^@every\b/i.test(text)) {
    const [, hours = 0, minutes = 0, seconds = 0] = /^\S+\s+(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/i.exec(text) ?? [];
    return { fields: [], interval: 1000 * (3600 * +hours + 60 * +minutes + +seconds), zone };
  }
  const fields = (MACROS[text.toUpperCase()] ?? text.toUpperCase()).split(/\s+/).map((field, at) => {
    return field === "?" && (at === 2 || at === 4) ? "*" : field.replace(/(?<=^|,)(\w+)\//g, `$1-${HIGHEST[at]}/`);
  });
  return { fields, zone };
}
