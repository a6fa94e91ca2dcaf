// A deploy or a rollback that renames a cron task can come between a firing and its job's start.

import { ignore, is, isOutage } from "../client/errors.js";
import { chosenName } from "../client/names.js";
import type { Schedule } from "../generated/api.js";
import { oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { pages } from "../tasks/tree.js";

const LIVE = ["STATE_READY", "STATE_DELAYED", "STATE_LEASED"] as const;

/**
 * Repeats the last firing of each `old` schedule by its successor, if no worker is left to run that job.
 * The successor is among the `own` schedules, has the same times and arguments, and has not fired yet.
 */
export async function makeUp(app: Registry, queue: string, old: string[], own: string[]): Promise<void> {
  try {
    const stored: Schedule[] = [];
    for await (const page of pages((pageToken) => app.client.call("ListSchedules", { queue, pageToken }))) {
      stored.push(...page.schedules);
    }
    const unfired = stored.filter((it) => own.includes(it.name) && !it.lastTime);
    for (const last of stored.filter((it) => old.includes(it.name))) {
      const alike = unfired.filter((it) => shape(it) === shape(last));
      if (!alike.length || !(await isStranded(app, last))) continue;
      for (const { name, item } of alike) {
        // All workers of the release do this, and the name makes it count once.
        const request = chosenName(`firing/${queue}/${name}/${Number(last.lastTime)}`);
        // As at a firing, the key that an earlier one has kept must not skip it.
        if (item?.key) {
          const kept = { queue, key: item.key, keyScope: item.keyScope };
          await app.client.call("FreeKey", kept).catch(ignore("PERMISSION_DENIED", "UNIMPLEMENTED"));
        }
        await app.client.call("Push", { queue, items: [{ ...item, dueTime: last.lastTime }], request });
        app.logger.info(oneLine(`the schedule ${name} of ${queue} makes up the last firing of ${last.name}`));
      }
    }
  } catch (error) {
    if (isOutage(error)) throw error;
    if (!is(error, "NOT_FOUND")) app.logger.warn(oneLine(`a renamed schedule of ${queue} can have missed a firing: ${error}`));
  }
}

function shape({ cron, timeZone, item }: Schedule): string {
  return `${cron}\n${timeZone}\n${item?.body}`;
}

/** Whether the job of its last firing is still there, and the app lacks its task. */
async function isStranded(app: Registry, { queue, item, lastTime }: Schedule): Promise<boolean> {
  const task = item?.headers.task;
  if (!task || !lastTime || app.tasks().some((it) => it.name === task)) return false;
  const filter = { states: [...LIVE], task, sinceTime: lastTime };
  for await (const page of pages((pageToken) => app.client.call("FindItems", { queue, filter, pageToken }))) {
    if (page.items.some((job) => Number(job.dueTime) === Number(lastTime))) return true;
  }
  return false;
}
