// Compares an app's declarations with the cluster. It only reads.

import { isDeepStrictEqual } from "node:util";
import { decode, encode } from "../client/codec.js";
import { ignore } from "../client/errors.js";
import type { NewItem, Queue, Schedule, ScheduleInput, Subscription } from "../generated/api.js";
import { timetableOf } from "./cron.js";
import { declarationsOf, subscriptionsOf, taskChanges } from "./declared.js";
import { oneLine } from "./items.js";
import { pages } from "./pages.js";
import type { Registry } from "./registry.js";
import { declaredValues, isOverridden, shown, storedValues } from "./settings.js";

/** One difference between the code and the cluster. */
export interface Drift {
  queue: string;
  /** `app.declare()` mends what is `missing` or `differs`. An `undeclared` schedule or subscription can be an operator's. */
  kind: "missing" | "differs" | "overridden" | "undeclared";
  /** One line for people. */
  message: string;
}

type Note = (kind: Drift["kind"], what: string, how?: string) => void;

export async function driftOf(app: Registry): Promise<Drift[]> {
  const found: Drift[] = [];
  const get = async (queue: string) => (await app.client.call("GetQueue", { queue }).catch(ignore("NOT_FOUND")))?.queue;
  for (const name of new Set([...declarationsOf(app), ...app.handled()].map(({ queue }) => queue))) {
    const note: Note = (kind, what, how = kind === "differs" ? kind : `is ${kind}`) =>
      found.push({ queue: name, kind, message: oneLine(`${name}: ${what} ${how}`) });
    const queue = await get(name);
    compareSettings(app, name, queue, note);

    const [schedules, subscriptions] = queue ? await listed(app, name) : [[], []];
    const own = <T extends { queue?: string }>(all: T[]) => all.filter((it) => it.queue === name);
    compare(note, own(app.schedules), schedules, (it) => [`the schedule '${it.name}'`, comparable(it)]);
    compare(note, own(subscriptionsOf(app)), subscriptions, (it) => [`the subscription '${it.pattern}'`, { lossy: !!it.lossy }]);
  }
  return found;
}

function compareSettings(app: Registry, name: string, queue: Queue | undefined, note: Note): void {
  const settings = app.settings.get(name);
  if (settings && !queue) note("missing", "the queue");
  for (const [setting, value] of settings && queue ? Object.entries(declaredValues(settings)) : []) {
    const [declared, present] = [value, storedValues(queue ?? {})[setting]].map((it) => shown(setting, it));
    const isHeld = queue && isOverridden(queue, setting);
    const how = `is ${isHeld ? "overridden with " : ""}${present}, but the code has ${declared}`;
    if (declared !== present) note(isHeld ? "overridden" : "differs", setting, how);
  }
  const tasks = app.handled().filter((task) => task.queue === name);
  const { onFailure = {}, taskAttempts = {} } = taskChanges(tasks, queue);
  for (const [task, isOn] of Object.entries(onFailure))
    note(isOn ? "missing" : "differs", `the failure handler of '${task}'`, isOn ? undefined : "is on, but the code has none");
  for (const task of Object.keys(taskAttempts)) note("differs", `maxAttempts of the task '${task}'`);
}

async function listed({ client }: Registry, queue: string) {
  const [schedules, subscriptions]: [Schedule[], Subscription[]] = [[], []];
  for await (const page of pages((pageToken) => client.call("ListSchedules", { queue, pageToken })))
    schedules.push(...page.schedules);
  for await (const page of pages((pageToken) => client.call("ListSubscriptions", { queue, pageToken })))
    subscriptions.push(...page.subscriptions);
  return [schedules, subscriptions] as const;
}

/** `describe` gives a name, and the parts that must be equal. */
function compare<T>(note: Note, declared: T[], stored: readonly NoInfer<T>[], describe: (it: T) => [string, object]): void {
  const left = new Map(stored.map(describe));
  for (const [what, parts] of declared.map(describe)) {
    const present = left.get(what);
    const differing = Object.entries(parts).filter(([part, value]) => !isDeepStrictEqual(value, Object(present)[part]));
    if (!left.delete(what)) note("missing", what);
    else if (differing.length) note("differs", what, `differs in ${differing.map(([part]) => part).join(", ")}`);
  }
  for (const what of left.keys()) note("undeclared", what);
}

function comparable({ cron = "", timeZone, item = {} }: ScheduleInput): object {
  const { fields, interval, zone } = timetableOf(cron);
  const { body, headers, ttl, ...options } = decode("NewItem", encode("NewItem", item)) as NewItem;
  // JSON leaves out the headers that are undefined.
  const given = JSON.parse(JSON.stringify(headers));
  const place = interval ? "" : (zone ?? (timeZone || "UTC")).toLowerCase();
  return {
    cron: interval ?? fields,
    timeZone: place,
    arguments: body,
    headers: given,
    ttl: ttl && Math.ceil(ttl / 1000),
    ...options,
  };
}
