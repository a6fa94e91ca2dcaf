// What an app stores in the cluster.

import { ignore } from "../client/errors.js";
import type { NewItemInput, Queue, ScheduleInput, SetQueueRequest, SubscriptionInput } from "../generated/api.js";
import { oneLine, sharesKey, shortened } from "./items.js";
import { pages } from "./pages.js";
import type { Registry } from "./registry.js";
import { declaredValues, isOverridden, type QueueSettings, requestOf, shown, storedValues } from "./settings.js";
import type { AnyTask } from "./task.js";

export const DEFAULT_ATTEMPTS = 20;

export interface Declaration {
  readonly queue: string;
  readonly kind: "settings" | "subscription" | "schedule";
  /** That of a schedule, or the pattern of a subscription. */
  readonly name?: string;
  /** Its name, with its queue. */
  readonly what: string;
  /** Whether jobs could run too fast or too often without it. */
  readonly isLimit?: boolean;
  store(): Promise<unknown>;
}

export function subscriptionsOf(app: Registry): SubscriptionInput[] {
  return app
    .tasks()
    .flatMap(({ queue, options: { topics = [], lossy } }) => topics.map((pattern) => ({ queue, pattern, lossy })));
}

/** All but what `declareTasks` stores. */
export function declarationsOf(app: Registry): Declaration[] {
  const all: Declaration[] = [];
  const add = (queue = "", kind: Declaration["kind"], name: string, store: Declaration["store"], isLimit = false) =>
    all.push({ queue, kind, name, what: `the ${kind}${name && ` ${name}`} of ${queue}`, store, isLimit });
  for (const [queue, settings] of app.settings) {
    const { paused, maxAttempts, maxLeased, maxPerHour, rate, ratePerGroup } = settings;
    const limits = [paused, maxAttempts === 1, maxLeased, maxPerHour, rate?.count, ratePerGroup?.count];
    add(queue, "settings", "", () => storeSettings(app, queue, settings), limits.some(Boolean));
  }
  for (const subscription of subscriptionsOf(app))
    add(subscription.queue, "subscription", `${subscription.pattern}`, () => app.client.call("Subscribe", { subscription }));
  for (const schedule of app.schedules) add(schedule.queue, "schedule", `${schedule.name}`, () => storeSchedule(app, schedule));
  return all;
}

async function storeSettings(app: Registry, name: string, settings: QueueSettings): Promise<void> {
  const [{ client, logger }, { deadQueue }] = [app, settings];
  const { queue } = await client.call("SetQueue", requestOf(name, settings));
  // Jobs stay dead while their dead-letter queue is missing.
  if (deadQueue && !app.settings.has(deadQueue))
    await client.call("SetQueue", { queue: deadQueue }).catch(ignore("PERMISSION_DENIED", "RESOURCE_EXHAUSTED"));
  for (const [setting, value] of Object.entries(declaredValues(settings))) {
    if (!isOverridden(queue, setting)) continue;
    const [present, declared] = [storedValues(queue)[setting], value].map((it) => shown(setting, it));
    logger.info(
      oneLine(`${setting} of ${name} is overridden with ${present}: the app's ${declared} returns when that is cleared`),
    );
  }
}

/** The key that a schedule has while a task that is gone holds its own. */
export function spareKey({ headers, key }: NewItemInput): string {
  return shortened(`${headers?.task}:${key}`);
}

/** No worker runs the jobs of a renamed task, so one of them would make the schedule skip each firing. */
export async function storeSchedule(app: Registry, schedule: ScheduleInput): Promise<void> {
  const { queue, name, item = {} } = schedule;
  const gone = item.key && (await holdersOf(app, schedule)).find((task) => task && !app.tasks().some((it) => it.name === task));
  await app.client.call("SetSchedule", { schedule: gone ? { ...schedule, item: { ...item, key: spareKey(item) } } : schedule });
  if (!gone) return;
  const what = `the schedule ${name} of ${queue} has the key ${spareKey(item)} for now`;
  app.logger.warn(oneLine(`${what}: the task ${gone} holds ${item.key}, and this app lacks it; remove its jobs and schedules`));
}

/** The tasks of the newest job with the schedule's key, and of the other schedules with it. */
async function holdersOf({ client }: Registry, { queue, name, item: { key, keyScope } = {} }: ScheduleInput) {
  const unreadable = ignore("NOT_FOUND", "PERMISSION_DENIED");
  const job = (await client.call("GetItem", { queue, key, keyScope }).catch(unreadable))?.item;
  const holders: (NewItemInput | undefined)[] = job?.state === "STATE_DEAD" ? [] : [job];
  for await (const page of pages((pageToken) => client.call("ListSchedules", { queue, pageToken }).catch(unreadable))) {
    holders.push(...page.schedules.filter((it) => it.name !== name && it.item?.key === key).map((it) => it.item));
  }
  return holders.filter((it) => sharesKey(keyScope, it?.keyScope)).map((it) => it?.headers?.task);
}

/** The max attempts that the cluster must know of, or 0. It takes no longer names. */
export function ownAttempts({ name, options: { maxAttempts = 0 } }: AnyTask): number {
  return maxAttempts > DEFAULT_ATTEMPTS && Buffer.byteLength(name) <= 89 ? Math.min(maxAttempts, 1_000_000) : 0;
}

/** How the failure handlers and max attempts of these tasks differ from what the queue has. */
export function taskChanges(tasks: AnyTask[], queue?: Queue): Pick<SetQueueRequest, "onFailure" | "taskAttempts"> {
  const stored = new Map(Object.entries(queue?.taskAttempts ?? {}));
  const handlers = tasks.filter((task) => Boolean(task.failureTask) !== Boolean(queue?.onFailure.includes(task.name)));
  const attempts = tasks.filter((task) => ownAttempts(task) !== (stored.get(task.name) ?? 0));
  return {
    ...(handlers.length && { onFailure: Object.fromEntries(handlers.map((task) => [task.name, Boolean(task.failureTask)])) }),
    ...(attempts.length && { taskAttempts: Object.fromEntries(attempts.map((task) => [task.name, ownAttempts(task)])) }),
  };
}

/**
 * Stores the failure handlers and max attempts of the tasks in their queues. Throws the first `CallError`.
 * A worker also stores them in `worksOn`. It turns nothing off or down, because it can be of an older deploy.
 */
export async function declareTasks(app: Registry, tasks: AnyTask[], worksOn?: readonly string[]): Promise<void> {
  const errors: unknown[] = [];
  for (const queue of new Set([...tasks.map((task) => task.queue), ...(worksOn ?? [])])) {
    try {
      // An app without either needs no permission, and what is declared needs none again.
      const before = (await app.client.call("GetQueue", { queue }).catch(ignore("NOT_FOUND", "PERMISSION_DENIED")))?.queue;
      const own = tasks.filter((task) => task.queue === queue || worksOn?.includes(queue));
      const kept = (holds: (task: AnyTask) => unknown) => taskChanges(worksOn ? own.filter(holds) : own, before);
      const { onFailure } = kept((task) => task.failureTask);
      const { taskAttempts } = kept((task) => ownAttempts(task) > (Number(before?.taskAttempts[task.name]) || 0));
      if (onFailure || taskAttempts) await app.client.call("SetQueue", { queue, onFailure, taskAttempts });
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length) throw errors[0];
}
