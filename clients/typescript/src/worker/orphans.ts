// The jobs of a deleted schedule whose task the app lacks, as after a rename.
// Old workers can still finish them, and can outlast the worker that deletes the schedule. So a note keeps what is needed.

import { ignore, is, isOutage } from "../client/errors.js";
import { chosenName } from "../client/names.js";
import type { Item, Schedule } from "../generated/api.js";
import { chunks, oneLine } from "../tasks/items.js";
import { pages } from "../tasks/pages.js";
import type { Registry } from "../tasks/registry.js";
import { DAY } from "../time.js";
import { type Note, newNote, type Register } from "./register.js";

const WAITING = ["STATE_READY", "STATE_DELAYED"] as const;

export class Orphans {
  constructor(
    private readonly app: Registry,
    private readonly register: Register,
  ) {}

  /** Call it before these schedules are deleted, and after the app's own are stored. */
  async note(queue: string, names: ReadonlySet<string>): Promise<void> {
    try {
      const stored = await this.#schedules(queue);
      const notes = stored.flatMap((old) => {
        const [{ headers, group, key } = {}, fired] = [old.item, Number(old.lastTime ?? 0)];
        const task = headers?.task;
        if (!names.has(old.name) || !task || this.#has(task) || !(fired || group)) return [];
        const alike = stored.filter((it) => shape(it) === shape(old));
        const fresh = alike.filter((it) => this.#declares(it) && !it.lastTime);
        const isCertain = fresh.length === 1 && alike.filter((it) => names.has(it.name)).length === 1;
        const fields = { queue, task, group, job_key: key, fired, successor: isCertain ? fresh[0]?.name : "" };
        return newNote("deleted", `${queue}/${old.name}/${fired}`, fields);
      });
      await this.register.write(notes);
    } catch (error) {
      this.#refused(queue, error);
    }
  }

  /** Call it only while no worker with other declarations serves the queue. That one could have the task. */
  async settle(queue: string, notes: Note[]): Promise<void> {
    for (const note of notes.filter((it) => it.queue === queue)) {
      try {
        // A deploy step writes the note before the new workers start, so an old one leaves it to them.
        const isOver = this.#has(note.task) ? Date.now() - note.time > DAY : await this.#settle(note);
        if (!isOver) continue;
      } catch (error) {
        this.#refused(queue, error);
      }
      await this.register.remove([note]);
    }
  }

  /** Cancels the job that it makes up, and those that hold up the group. Returns whether none is left. */
  async #settle({ queue, task, group, job_key: key, fired, successor }: Note): Promise<boolean> {
    const { client, logger } = this.app;
    const filter = { states: [...WAITING, "STATE_LEASED" as const], task, group, sinceTime: group ? undefined : new Date(fired) };
    const jobs: Item[] = [];
    for await (const page of pages((pageToken) => client.call("FindItems", { queue, filter, pageToken })))
      jobs.push(...page.items);
    const unwanted = new Set(jobs.filter((job) => group && (!key || job.key === key)).map(({ id }) => id));
    const last = jobs.find((job) => fired && Number(job.dueTime) === fired);
    if (last?.state === "STATE_LEASED") return false;
    if (last && (await this.#makeUp(queue, last, successor))) unwanted.add(last.id);
    else if (last)
      logger.warn(oneLine(`no schedule makes up job ${last.id} of ${queue}, the last firing of the missing task ${task}`));
    let count = 0;
    for (const ids of chunks([...unwanted], 1000))
      count += (await client.call("ChangeItems", { queue, action: "ACTION_CANCEL", ids, states: [...WAITING] })).changed;
    if (count) logger.warn(oneLine(`cancelled ${count} job(s) of ${queue}: the app no longer has the task ${task}`));
    return count === unwanted.size;
  }

  async #makeUp(queue: string, { id, dueTime, saved }: Item, successor: string): Promise<boolean> {
    const { client, logger } = this.app;
    const item = (await this.#schedules(queue)).find((it) => it.name === successor && this.#declares(it))?.item;
    // A new job would repeat the steps that this one has saved.
    if (!item || saved) return false;
    // As at a firing, the key that an earlier one has kept must not skip it.
    const kept = { queue, key: item.key, keyScope: item.keyScope };
    if (item.key) await client.call("FreeKey", kept).catch(ignore("PERMISSION_DENIED"));
    // All workers of the release do this, and the name makes it count once.
    const request = chosenName(`firing/${queue}/${successor}/${Number(dueTime)}`);
    try {
      await client.call("Push", { queue, items: [{ ...item, dueTime }], request });
    } catch (error) {
      if (isOutage(error)) throw error;
      return false;
    }
    logger.info(oneLine(`the schedule ${successor} of ${queue} makes up job ${id}`));
    return true;
  }

  async #schedules(queue: string): Promise<Schedule[]> {
    const stored: Schedule[] = [];
    for await (const page of pages((pageToken) => this.app.client.call("ListSchedules", { queue, pageToken }))) {
      stored.push(...page.schedules);
    }
    return stored;
  }

  #has(task: string): boolean {
    return this.app.tasks().some(({ name }) => name === task);
  }

  #declares({ queue, name }: Schedule): boolean {
    return this.app.schedules.some((it) => it.queue === queue && it.name === name);
  }

  #refused(queue: string, error: unknown): void {
    if (isOutage(error)) throw error;
    const line = `old jobs of a deleted schedule can stay in ${queue}, and hold up their group: ${error}`;
    if (!is(error, "NOT_FOUND")) this.app.logger.warn(oneLine(line));
  }
}

/** What a rename keeps. A spare key counts as the declared one. */
function shape({ cron, timeZone, item }: Schedule): string {
  const [key, spare] = [item?.key ?? "", `${item?.headers.task}:`];
  return JSON.stringify([cron, timeZone, `${item?.body}`, item?.group, key.startsWith(spare) ? key.slice(spare.length) : key]);
}
