// The last steps of each send: the checks of its options, and the hooks.

import { type CallError, is } from "../client/errors.js";
import type { NewItemInput } from "../generated/api.js";
import { millis } from "../time.js";
import { Mistake } from "./endings.js";
import { MAX_BYTES, type Outgoing, TOO_LARGE } from "./items.js";
import type { Sender } from "./sender.js";

/** The headers of W3C, Zipkin, Jaeger, OpenTracing, X-Ray, Google, Datadog and Sentry. */
const OF_TRACE = /trace|baggage|^b3$|^x-b3-|^uberctx-|^x-datadog-/i;

/** The headers of each job with an idempotency key, as they were before the hooks. */
const unhooked = new WeakMap<NewItemInput, Record<string, string>>();

/** Throws `Mistake` if the job would be lost. */
export function refuseMistakes(app: Sender, { queue, topic, item, mistake }: Outgoing): void {
  const refusal = (why: string) => new Mistake(`cannot send '${topic ?? item.headers.task}': ${why}`);
  if (mistake) throw refusal(mistake);
  const ahead = item.dueTime ? +item.dueTime - Date.now() : millis(item.delay ?? 0);
  if (!ahead) return;
  for (const name of topic ? app.tasks().flatMap((task) => (task.handles(topic) ? task.queue : [])) : [`${queue}`]) {
    const maxAge = millis(app.settings.get(name)?.maxAge ?? 0);
    if (maxAge && ahead >= maxAge)
      throw refusal(`${name} would remove the job before it is due: shorten its delay, or raise the queue's maxAge`);
  }
}

/** Checks a job that is about to be sent, and lets the hooks add their headers to it. */
export function prepared(app: Sender, outgoing: Outgoing, idempotencyKey?: string): Outgoing {
  refuseMistakes(app, outgoing);
  const { queue, topic, item } = outgoing;
  const { headers } = item;
  const own = idempotencyKey && app.hooks.length ? { ...headers } : undefined;
  for (const hook of app.hooks) hook.onSend?.({ task: headers.task, queue, topic, headers });
  if (!own) return outgoing;
  unhooked.set(item, own);
  // A repeat must have the same headers, but each try has a trace of its own.
  const isStable = ([name]: [string, string]) => !OF_TRACE.test(name);
  item.headers = { ...own, ...Object.fromEntries(Object.entries(headers).filter(isStable)) };
  return outgoing;
}

/** Makes the call that stores prepared jobs. */
export async function store<T>(items: NewItemInput[], call: (items: NewItemInput[]) => Promise<T>): Promise<T> {
  try {
    return await call(items);
  } catch (error) {
    // The first send with this idempotency key can have been stored without the hooks' headers.
    if (is(error, "REQUEST_REUSED") && items.some((item) => unhooked.has(item)))
      return call(items.map((item) => ({ ...item, headers: unhooked.get(item) })));
    const isLarge = items.some(({ body }) => Number(body?.length) > MAX_BYTES);
    if (isLarge && is(error, "INVALID_ARGUMENT")) (error as CallError).message += `; arguments can have 1 MiB: ${TOO_LARGE}`;
    throw error;
  }
}
