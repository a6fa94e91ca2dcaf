// The jobs of a deleted schedule or subscription whose task the app lacks. No worker runs them, so they would hold up their group.

import { ignore, is, isOutage } from "../client/errors.js";
import { chunks, oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { matches } from "../tasks/subscriber.js";
import { pages } from "../tasks/tree.js";
import { MINUTE } from "../time.js";

// For how long a leased job is looked for again. Its worker may only be giving it back.
const PATIENCE = 5 * MINUTE;
const WAITING = ["STATE_READY", "STATE_DELAYED"] as const;
// No filter takes a topic, so one look reads only this many pages of the oldest jobs.
const MOST_PAGES = 10;

interface Search {
  readonly queue: string;
  readonly filter?: { task: string; group: string; key: string };
  /** Chooses events by their topic. */
  readonly isOrphan?: (topic: string) => boolean;
  /** What the jobs hold up, and where they came from. */
  readonly groups: string;
  readonly source: string;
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
        const [filter, end] = [{ task, group: item.group, key: item.key }, performance.now() + PATIENCE];
        this.#searches.add({ queue, filter, groups: `the group ${item.group}`, source: `the task ${task}`, end });
      }
    }
  }

  /** Call it after the queue has unsubscribed. Events that match one of `spared` still have a task. */
  async cancelEvents(queue: string, pattern: string, spared: string[]): Promise<void> {
    const isOrphan = (topic: string) => matches(pattern, topic) && !spared.some((it) => matches(it, topic));
    const end = performance.now() + PATIENCE;
    this.#searches.add({ queue, isOrphan, groups: "groups", source: `the subscription ${pattern}`, end });
    await this.cancel();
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
        const what = `old jobs of ${search.source} can hold up ${search.groups} of ${search.queue}`;
        if (!is(error, "NOT_FOUND")) this.app.logger.warn(oneLine(`${what} until you cancel them: ${error}`));
      }
      this.#searches.delete(search);
    }
  }

  /** Returns whether none is left. */
  async #cancel({ queue, filter: fields, isOrphan, groups, source }: Search): Promise<boolean> {
    const { client, logger } = this.app;
    const filter = { states: [...WAITING, "STATE_LEASED" as const], ...fields };
    const search = { queue, filter, idsOnly: !isOrphan, pageSize: 1000 };
    let [found, count, read] = [0, 0, 0];
    for await (const page of pages((pageToken) => client.call("FindItems", { ...search, pageToken }))) {
      const all = isOrphan ? page.items.flatMap((it) => (it.group && it.topic && isOrphan(it.topic) ? it.id : [])) : page.ids;
      found += all.length;
      for (const ids of chunks(all, 1000))
        count += (await client.call("ChangeItems", { queue, action: "ACTION_CANCEL", ids, states: [...WAITING] })).changed;
      if (isOrphan && ++read === MOST_PAGES) break;
    }
    const line = `cancelled ${count} job(s) that held up ${groups} of ${queue}: the app no longer has ${source}`;
    if (count) logger.warn(oneLine(line));
    // More events can lie beyond the pages that were read.
    return isOrphan ? !found : count === found;
  }
}
