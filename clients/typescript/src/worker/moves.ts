// Notices a task that has left keys behind in a queue. Keys belong to their queue, so they would silently stop counting.

import { ignore } from "../client/errors.js";
import type { Drift } from "../tasks/drift.js";
import { oneLine } from "../tasks/items.js";
import { readObject } from "../tasks/json.js";
import { pages } from "../tasks/pages.js";
import type { Registry } from "../tasks/registry.js";
import { keyOf, newNote, Register } from "./register.js";

const KEPT = "its kept keys do not count: keep its queue until the keys have expired";
const DELAYED = "sends, cancels and signals by key miss its delayed jobs: keep its queue until those have ended";
// The app can have lost its permissions on a queue that it has left.
const unlessGone = ignore("NOT_FOUND", "PERMISSION_DENIED", "INVALID_ARGUMENT");

/** It only reads. */
export async function findMoves(app: Registry): Promise<Drift[]> {
  return (await survey(app, false)).found;
}

/** Warns, and notes the queues. With `accept`, these warnings are the last. */
export async function noteMoves(app: Registry, accept: boolean): Promise<void> {
  const { places, found } = await survey(app, accept);
  for (const { message } of found) app.logger.warn(message);
  await new Register(app).write([newNote("moves", "tasks", Object.fromEntries(places), true)]);
}

/** Tasks that the app lacks stay noted, because they can return in another queue. */
async function survey(app: Registry, accept: boolean) {
  const now = Math.floor(Date.now() / 1000);
  const place = { queue: new Register(app).queue, key: keyOf("moves", "tasks") };
  const item = (await app.client.call("GetItem", place).catch(ignore("NOT_FOUND")))?.item;
  // The queues of each task: 0 for its present one, and for each earlier one the Unix time at which its kept keys end.
  const places = new Map<string, unknown>(Object.entries((item && readObject(item.body)) ?? {}));
  const found: Drift[] = [];
  for (const { name, queue: home } of app.handled()) {
    const next = new Map([[home, 0]]);
    for (const [queue, noted] of Object.entries(Object(places.get(name)))) {
      if (queue === home) continue;
      const end = Number(noted) || now + (await kept(app, queue));
      if (end <= now && !(await hasKeyedJobs(app, queue, name).catch(unlessGone))) continue;
      if (!accept) next.set(queue, end);
      const message = oneLine(
        `${queue}: the task '${name}' has moved to the queue ${home}, where ${end > now ? KEPT : DELAYED}. ` +
          "To accept the change, call app.declare() once",
      );
      found.push({ queue, kind: "differs", message });
    }
    places.set(name, Object.fromEntries(next));
  }
  return { places, found };
}

/** In seconds. */
async function kept({ client }: Registry, queue: string): Promise<number> {
  const present = await client.call("GetQueue", { queue }).catch(unlessGone);
  return Math.max(present?.queue.policy?.keepKeys ?? 0, present?.queue.policy?.keyWindow ?? 0) / 1000;
}

/** It looks at the first hundred. Jobs that are ready will soon be gone. */
async function hasKeyedJobs({ client }: Registry, queue: string, task: string): Promise<boolean> {
  const filter = { states: ["STATE_DELAYED" as const], task };
  let seen = 0;
  for await (const page of pages((pageToken) => client.call("FindItems", { queue, filter, pageToken }))) {
    if (page.items.some((it) => it.key)) return true;
    seen += page.items.length;
    if (seen >= 100) break;
  }
  return false;
}
