// Notices a task that was renamed. Its keys and its jobs go by its name, so they would silently stop counting.
//
// The register has a note of each queue's tasks. A rename is a task that goes while a new one comes. A task that returns, as
// in a rollback, counts as new only if the queue keeps keys. It only warns, because the two can be unrelated.

import { CallError, ignore } from "../client/errors.js";
import type { Queue } from "../generated/api.js";
import type { Drift } from "../tasks/drift.js";
import { oneLine } from "../tasks/items.js";
import { readObject } from "../tasks/json.js";
import type { Registry } from "../tasks/registry.js";
import { millis } from "../time.js";
import { findMoves, noteMoves } from "./moves.js";
import { keyOf, newNote, Register } from "./register.js";

// For how many seconds a task is remembered after its warning. Old workers would store its rules again.
const MEMORY = 86_400;

/** It only reads. */
export async function findRenames(app: Registry): Promise<Drift[]> {
  const found = queuesOf(app, []).size ? await findMoves(app) : [];
  for (const queue of queuesOf(app, [])) {
    found.push(...(await survey(app, queue)).warnings.map((message) => ({ queue, kind: "differs" as const, message })));
  }
  return found;
}

/** Warns, and notes the tasks. A worker gives `worksOn`. Without it, these warnings are the last. It throws no `CallError`. */
export async function noteRenames(app: Registry, worksOn?: readonly string[]): Promise<void> {
  for (const [queue, { keepKeys, keyWindow }] of app.name ? [] : app.settings) {
    const line = `${queue} keeps keys, and a renamed task would lose them unnoticed: give the app a name`;
    if (millis(keepKeys ?? 0) || millis(keyWindow ?? 0)) app.logger.warn(oneLine(line));
  }
  try {
    if (queuesOf(app, []).size) await noteMoves(app, !worksOn);
    for (const name of queuesOf(app, worksOn ?? [])) {
      const { queue, now, all, tasks, gone, warnings } = await survey(app, name);
      for (const line of warnings) app.logger.warn(line);
      for (const [task, end] of gone) {
        if (end + MEMORY < now && (all.has(task) || (await dropRules(app, queue, task).catch(refused)))) gone.delete(task);
        else if (!worksOn) gone.set(task, Math.min(end, now));
      }
      await new Register(app).write([newNote("tasks", name, { tasks, gone: Object.fromEntries(gone) }, true)]);
    }
  } catch (error) {
    // Jobs must run, and a deploy step needs no permission on the register.
    refused(error);
  }
}

function refused(error: unknown): undefined {
  if (!(error instanceof CallError)) throw error;
}

/** Only a name tells the app's earlier tasks from those of another app. */
function queuesOf(app: Registry, worksOn: readonly string[]): Set<string> {
  return new Set(app.name ? [...worksOn, ...app.handled().map(({ queue }) => queue)] : []);
}

async function survey(app: Registry, name: string) {
  const [{ client }, now] = [app, Math.floor(Date.now() / 1000)];
  const queue = (await client.call("GetQueue", { queue: name }).catch(ignore("NOT_FOUND")))?.queue;
  const place = { queue: new Register(app).queue, key: keyOf("tasks", name) };
  const item = (await client.call("GetItem", place).catch(ignore("NOT_FOUND")))?.item;
  const note = item && readObject(item.body);
  const before = Array.isArray(note?.tasks) ? note.tasks.map(String) : [];
  // The tasks that have gone at some time, and the Unix time at which the warning of each ends.
  const gone = new Map(Object.entries(Object(note?.gone)).map(([task, end]) => [task, Number(end) || 0]));

  const all = new Set(app.tasks().map((task) => task.name));
  // Events go by their topic.
  const own = app.handled().flatMap((task) => (task.queue === name && !task.options.topics?.length ? task.name : []));
  const [lost, hasNew] = [before.filter((it) => !all.has(it)), own.some((it) => !before.includes(it) && !gone.has(it))];
  const hasGained = own.some((it) => !before.includes(it));
  const kept = hasGained ? Math.max(queue?.policy?.keepKeys ?? 0, queue?.policy?.keyWindow ?? 0) / 1000 : 0;
  for (const task of lost) gone.set(task, Math.max(gone.get(task) ?? 0, now + kept));
  const renamed = [...gone].filter(([task, end]) => !all.has(task) && (end > now || (hasNew && lost.includes(task))));
  const warnings = renamed.map(([task]) =>
    oneLine(
      `${name}: the app has lost the task '${task}', and has gained another. If that is a rename or its rollback, its keys ` +
        `no longer count and its jobs find no worker: keep the name '${task}'. To accept the change, call app.declare() once`,
    ),
  );
  // A queue can also have rules for the tasks of other queues.
  const tasks = [...new Set([...own, ...[...before, ...ruled(queue)].filter((it) => all.has(it))])].sort();
  return { queue, now, all, tasks, gone, warnings };
}

function ruled(queue?: Queue): string[] {
  return [...(queue?.onFailure ?? []), ...Object.keys(queue?.taskAttempts ?? {})];
}

/** Returns whether none is left. They stay while the task has jobs, because another app can have taken it over. */
async function dropRules({ client }: Registry, queue: Queue | undefined, task: string): Promise<boolean> {
  if (!queue || !ruled(queue).includes(task)) return true;
  const page = await client.call("FindItems", { queue: queue.name, filter: { task }, pageSize: 1 });
  if (page.items.length || page.nextPageToken) return false;
  await client.call("SetQueue", { queue: queue.name, onFailure: { [task]: false }, taskAttempts: { [task]: 0 } });
  return true;
}
