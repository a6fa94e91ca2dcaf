// The jobs of a deleted schedule whose task the app lacks. No worker runs them, so they would hold up their group.

import { ignore, is, isOutage } from "../client/errors.js";
import { chunks, oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { pages } from "../tasks/tree.js";
import { MINUTE } from "../time.js";

// For how long a leased job is looked for again. Its worker may only be giving it back.
const PATIENCE = 5 * MINUTE;
const WAITING = ["STATE_READY", "STATE_DELAYED"] as const;

interface Search {
  readonly queue: string;
  readonly task: string;
  readonly group: string;
  readonly key: string;
  readonly end: number;
}

export class Orphans {
  readonly #searches = new Set<Search>();

  constructor(private readonly app: Registry) {}

  /** Call it before these schedules are deleted. */
  async note(queue: string, names: ReadonlySet<string>): Promise<void> {
    const [{ app }, unreadable] = [this, ignore("NOT_FOUND", "PERMISSION_DENIED")];
    for await (const page of pages((pageToken) => app.client.call("ListSchedules", { queue, pageToken }).catch(unreadable))) {
      for (const { name, item } of page.schedules) {
        const task = item?.headers.task;
        if (!names.has(name) || !task || !item.group || app.tasks().some((it) => it.name === task)) continue;
        this.#searches.add({ queue, task, group: item.group, key: item.key, end: performance.now() + PATIENCE });
      }
    }
  }

  /** Forgets the queues that another release has. It can have the tasks. */
  forget(isTaken: (queue: string) => boolean): void {
    for (const search of this.#searches) if (isTaken(search.queue)) this.#searches.delete(search);
  }

  /** Cancels those that wait. It never throws. */
  async cancel(): Promise<void> {
    for (const search of this.#searches) {
      try {
        if (performance.now() < search.end && !(await this.#cancel(search))) continue;
      } catch (error) {
        if (isOutage(error)) continue;
        const what = `old jobs of the task ${search.task} can hold up the group ${search.group} of ${search.queue}`;
        if (!is(error, "NOT_FOUND")) this.app.logger.warn(oneLine(`${what} until you cancel them: ${error}`));
      }
      this.#searches.delete(search);
    }
  }

  /** Returns whether none is left. */
  async #cancel({ queue, task, group, key }: Search): Promise<boolean> {
    const { client, logger } = this.app;
    const filter = { states: [...WAITING, "STATE_LEASED" as const], task, group, key };
    let [found, count] = [0, 0];
    for await (const page of pages((pageToken) => client.call("FindItems", { queue, filter, idsOnly: true, pageToken }))) {
      found += page.ids.length;
      for (const ids of chunks(page.ids, 1000))
        count += (await client.call("ChangeItems", { queue, action: "ACTION_CANCEL", ids, states: [...WAITING] })).changed;
    }
    const line = `cancelled ${count} job(s) that held up the group ${group} of ${queue}: the app no longer has the task ${task}`;
    if (count) logger.warn(oneLine(line));
    return count === found;
  }
}
