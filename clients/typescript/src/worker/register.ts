// The queue in which the workers of a named app note their releases. Each note is a delayed job with a key, as in Python.
//
// | key         | one for each                                     | fields                                              |
// | `release/…` | release; its id is its rank                      | `release`; `queues`, which it claims; `code`        |
// | `worker/…`  | running worker; its push is its last sign of life | `release`; `queues`, which it serves                |
// | `stored/…`  | release that has stored a queue                  | `queue`, `release`, `schedules` by name, `patterns` |
// | `setting/…` | declared setting                                 | `queue`, `setting`; `value`, which it had before    |
// | `deleted/…` | deleted schedule, until orphans.ts is done with it | `queue`, `task`, `group`, `job_key`, `fired`, `successor` |
// | `tasks/…`   | queue; `read` leaves these to renames.ts         | `tasks`; `gone`, with a time for each name          |
// | `moves/tasks` | app; `read` leaves it to moves.ts              | for each task, its queues, each with a time         |

import { ignore } from "../client/errors.js";
import type { Item, NewItemInput } from "../generated/api.js";
import { DEFAULT_ATTEMPTS } from "../tasks/declared.js";
import { chunks, MAX_JOBS, oneLine, shortened } from "../tasks/items.js";
import { readObject } from "../tasks/json.js";
import { pages } from "../tasks/pages.js";
import type { Registry } from "../tasks/registry.js";
import { camelCase, declaredValues, isDuration, requestOf, snakeCase, storedValues } from "../tasks/settings.js";
import { DAY } from "../time.js";

export const PREFIX = "ftqueue.releases.";
export const KEEP_KEYS = ["keep_keys", "key_window"];
const MOST_READ = 20_000;
const NEEDED = {
  release: ["release", "queues"],
  worker: ["release"],
  stored: ["queue", "release", "schedules"],
  setting: ["queue", "setting", "value"],
  deleted: ["queue", "task", "fired"],
};
type Kind = keyof typeof NEEDED;

/** The fields that its kind lacks are empty. */
export interface Note {
  id: bigint;
  key: string;
  time: number;
  release: string;
  queue: string;
  setting: string;
  queues: string[];
  schedules: string[];
  patterns: string[];
  task: string;
  group: string;
  job_key: string;
  /** The time of the last firing, or 0. */
  fired: number;
  successor: string;
  /** A digest of the release's declarations. */
  code?: unknown;
  value?: unknown;
}

export type Notes = Record<Kind, Note[]>;

export function keyOf(kind: Kind | "tasks" | "moves", name: string): string {
  return shortened(`${kind}/${name}`);
}

/** Without `replace`, the first note of a name stays. */
export function newNote(kind: Kind | "tasks" | "moves", name: string, fields: object, replace = false): NewItemInput {
  // Ready jobs would set off the alert for jobs that wait.
  return { text: JSON.stringify(fields), key: keyOf(kind, name), replace, delay: 365 * DAY };
}

export class Register {
  readonly queue: string;

  constructor(
    private readonly app: Registry,
    name = app.name,
  ) {
    this.queue = shortened(`${PREFIX}${name}`);
  }

  async write(notes: NewItemInput[]): Promise<void> {
    for (const items of chunks(notes, MAX_JOBS)) await this.app.client.call("Push", { queue: this.queue, items });
  }

  /** By id, so that a note that was written again meanwhile stays. */
  async remove(notes: Note[]): Promise<void> {
    const all = notes.map(({ id }) => id);
    for (const ids of chunks(all, 1000)) await this.app.client.call("RemoveItems", { queue: this.queue, ids });
  }

  async removeKey(key: string): Promise<void> {
    await this.app.client.call("RemoveItems", { queue: this.queue, key }).catch(ignore("NOT_FOUND"));
  }

  /** The oldest first. It skips jobs that it does not understand. */
  async read(): Promise<Notes> {
    const [{ client }, queue] = [this.app, this.queue];
    const notes: Notes = { release: [], worker: [], stored: [], setting: [], deleted: [] };
    const list = (pageToken: string) => client.call("ListItems", { queue, pageSize: 1000, pageToken }).catch(ignore("NOT_FOUND"));
    let [count, isDue] = [0, false];
    for await (const { items } of pages(list)) {
      for (const item of items) addNote(notes, item);
      isDue ||= items.some(({ state }) => state === "STATE_READY");
      count += items.length;
      if (count >= MOST_READ) break;
    }
    // Their year is over. This delays them again, and keeps their ids.
    const due = isDue
      ? await client.call("Receive", { queues: [queue], maxItems: 100 }).catch(ignore("PERMISSION_DENIED"))
      : undefined;
    const leases = due?.items.map(({ lease }) => lease) ?? [];
    if (leases.length) await client.call("Release", { leases, untried: true, delay: DAY / 2 });
    return notes;
  }

  /** The settings that the app declares for the queue, as notes name them. */
  settingsOf(queue: string): string[] {
    return Object.keys(declaredValues(this.app.settings.get(queue) ?? {})).map(snakeCase);
  }

  /** Notes the present values of these settings, beneath any override. An earlier note of a setting stays. */
  async remember(queue: string, settings = this.settingsOf(queue)): Promise<void> {
    if (!settings.length) return;
    const present = (await this.app.client.call("SetQueue", { queue })).queue;
    const values = storedValues(present.overrides ?? present);
    const notes = settings.map((setting) => {
      let value: unknown = values[camelCase(setting)];
      const { count, period, burst } = Object(value);
      if (period) value = [count, period / 1000, ...(burst ? [burst] : [])];
      else if (isDuration(camelCase(setting))) value = Number(value) / 1000;
      return newNote("setting", `${setting}/${queue}`, { queue, setting, value });
    });
    await this.write(notes);
  }

  /** For a deploy step that stores settings before its workers start. It does nothing unless workers keep notes. */
  async rememberAll(): Promise<void> {
    const { client, settings } = this.app;
    const unusable = ignore("NOT_FOUND", "PERMISSION_DENIED");
    if (!(await client.call("GetQueue", { queue: this.queue }).catch(unusable))) return;
    for (const queue of settings.keys()) await this.remember(queue).catch(unusable);
  }

  /** A queue that was deleted stays so, and a note that makes no sense changes nothing. */
  async restore({ queue, setting, value }: Note): Promise<void> {
    const name = camelCase(setting);
    const [count, period, burst] = Array.isArray(value) ? value : [];
    const rate = Array.isArray(value) ? { count, period: period * 1000, burst: burst || undefined } : undefined;
    try {
      const request = requestOf(queue, { [name]: rate ?? (isDuration(name) ? Number(value) * 1000 : value) });
      // A limit of 20 that was set would cap the attempts of tasks for good.
      const defaultAttempts = request.maxAttempts === DEFAULT_ATTEMPTS || undefined;
      const before = KEEP_KEYS.includes(setting) && (await this.app.client.call("SetQueue", { queue, mustExist: true })).queue;
      await this.app.client.call("SetQueue", { ...request, defaultAttempts, mustExist: true });
      this.app.logger.info(oneLine(`${name} of ${queue} is ${JSON.stringify(value)} again: the app no longer declares it`));
      if (before && Number(value) * 1000 < Number(storedValues(before.overrides ?? before)[name])) {
        this.app.logger.warn(oneLine(`${queue} has a shorter ${name} again: kept keys are freed, so jobs can run twice`));
      }
    } catch (error) {
      if (!(error instanceof TypeError || error instanceof RangeError)) ignore("NOT_FOUND", "INVALID_ARGUMENT")(error);
    }
  }
}

function addNote(notes: Notes, { id, key, body, pushTime }: Item): void {
  const kind = key.split("/")[0] as Kind;
  const fields = readObject(body);
  if (!Object.hasOwn(NEEDED, kind) || !fields || !NEEDED[kind].every((name) => name in fields)) return;
  const { release = "", queue = "", setting = "", queues = [], schedules = [], patterns = [], value, code } = fields;
  const { task = "", group = "", job_key = "", fired, successor = "" } = fields;
  const isValid = [[release, queue, setting, task, group, job_key, successor], queues, schedules, patterns].every(
    (texts) => Array.isArray(texts) && texts.every((text) => typeof text === "string"),
  );
  const note = { id, key, time: Number(pushTime), release, queue, setting, queues, schedules, patterns, value, code };
  if (isValid) notes[kind].push({ ...note, task, group, job_key, fired: Number(fired), successor } as Note);
}
