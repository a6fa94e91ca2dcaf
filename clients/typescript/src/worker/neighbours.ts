// Subscriptions that an app's code does not show. The registers say which app has stored each.

import { CallError, ignore } from "../client/errors.js";
import { subscriptionsOf } from "../tasks/declared.js";
import type { Drift } from "../tasks/drift.js";
import { oneLine } from "../tasks/items.js";
import { pages } from "../tasks/pages.js";
import type { Registry } from "../tasks/registry.js";
import { matches } from "../tasks/subscriber.js";
import { type Note, PREFIX, Register } from "./register.js";

const unreadable = ignore("NOT_FOUND", "PERMISSION_DENIED");

interface Noted {
  queue: string;
  pattern: string;
}

/** The subscriptions of their running releases, or else of their last. Only those that the caller may read. */
export async function ofOtherApps(app: Registry): Promise<(Noted & { name: string })[]> {
  const found = [];
  const list = (pageToken: string) => app.client.call("ListQueues", { prefix: PREFIX, pageToken }).catch(unreadable);
  for await (const { queues } of pages(list)) {
    for (const name of queues.flatMap((it) => (it.name === new Register(app).queue ? [] : it.name.slice(PREFIX.length)))) {
      const { worker = [], stored = [] } = (await new Register(app, name).read().catch(unreadable)) ?? {};
      const present = (worker.length ? worker : stored.slice(-1)).map(({ release }) => release);
      found.push(...noted(stored.filter(({ release }) => present.includes(release))).map((it) => ({ ...it, name })));
    }
  }
  return found;
}

/** The subscriptions whose events also go to the workers of another app. */
export async function findShared(app: Registry): Promise<Drift[]> {
  const own = app.handled().flatMap(({ queue, options: { topics = [] } }) => topics.map((pattern) => ({ queue, pattern })));
  return (app.name && own.length ? await ofOtherApps(app) : [])
    .filter((other) => own.some((it) => it.queue === other.queue && overlap(it.pattern, other.pattern)))
    .map(({ name, queue, pattern }) => {
      const what = `the app '${name}' handles '${pattern}' here too, so each app gets only some of the events`;
      const cure = `give the subscriber a queue of its own. If that app is retired, delete the queue ${PREFIX}${name}`;
      return { queue, kind: "differs", message: oneLine(`${queue}: ${what}: ${cure}`) };
    });
}

/** Logs what `findShared` finds. It throws no `CallError`, because jobs must run. */
export async function tellShared(app: Registry): Promise<void> {
  try {
    for (const { message } of await findShared(app)) app.logger.error(message);
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
  }
}

/** The subscriptions that a subscriber can have moved from, and whose workers are gone. */
export async function findLeftBehind(app: Registry): Promise<Drift[]> {
  const own = subscriptionsOf(app);
  const notes = app.name && own.length ? await new Register(app).read().catch(unreadable) : undefined;
  const running = notes?.release.filter(({ release }) => notes.worker.some((it) => it.release === release)) ?? [];
  const served = [...running.flatMap(({ queues }) => queues), ...own.map(({ queue }) => queue)];
  const former = noted(notes?.stored ?? []).filter(
    ({ queue, pattern }) => !served.includes(queue) && own.some((it) => overlap(`${it.pattern}`, pattern)),
  );
  const [others, found] = [former.length ? await ofOtherApps(app) : [], [] as Drift[]];
  for (const { queue, pattern } of former) {
    if (others.some((it) => it.queue === queue && it.pattern === pattern)) continue;
    const page = await app.client.call("ListSubscriptions", { queue, pageSize: 1000 }).catch(unreadable);
    const cure = `if its task has moved, run \`ftqueue unsubscribe '${queue}' '${pattern}'\`, or this queue fills up`;
    const message = oneLine(`${queue}: only another release has the subscription '${pattern}'; ${cure}`);
    if (page?.subscriptions.some((it) => it.pattern === pattern)) found.push({ queue, kind: "differs", message });
  }
  return found;
}

/** Each once, although several releases can have it. */
function noted(stored: Note[]): Noted[] {
  const all = stored.flatMap(({ queue, patterns }) => patterns.map((pattern) => ({ queue, pattern })));
  return [...new Map(all.map((it) => [JSON.stringify(it), it])).values()];
}

function overlap(first: string, second: string): boolean {
  return matches(first, second) || matches(second, first);
}
