// The call `Declare`. The cluster has all rules of deploys, so an app only describes itself.

import type { DeclaredTaskInput, DeclareRequest, DeclareResponse, SetQueueRequest } from "../generated/api.js";
import { clamp } from "../time.js";
import type { Registry } from "./registry.js";
import type { QueueSettings } from "./settings.js";
import type { AnyTask } from "./task.js";

const LEVELS = { LEVEL_INFO: "info", LEVEL_WARNING: "warn", LEVEL_ERROR: "error" } as const;
const MAX_UINT32 = 2 ** 32 - 1;

/** The queues from which a worker takes jobs, unless it is given others. */
export function defaultQueues(app: Registry): string[] {
  return [...new Set(app.handled().map((task) => task.queue))];
}

/** The request, without its mode. */
export function declarationOf(app: Registry, serves = defaultQueues(app)): DeclareRequest {
  const tasks = app.tasks();
  return {
    app: app.name,
    language: "ts",
    queues: Array.from(app.settings, ([queue, settings]) => settingsOf(queue, settings)),
    schedules: [...app.schedules],
    subscriptions: tasks.flatMap(({ queue, options: { topics = [], lossy } }) =>
      topics.map((pattern) => ({ queue, pattern, lossy })),
    ),
    tasks: tasks.map(taskOf),
    serves,
  };
}

/** Makes the call, and logs its notices. Throws `CallError`. */
export async function declare({ client, logger }: Registry, request: DeclareRequest): Promise<DeclareResponse> {
  const response = await client.call("Declare", request);
  // A later release of the cluster can have more levels.
  for (const { level, text } of response.notices) logger[LEVELS[level] ?? "warn"](text);
  return response;
}

function settingsOf(queue: string, { lease, maxAttempts, paused, ...policy }: QueueSettings): SetQueueRequest {
  return { queue, leaseDuration: lease, maxAttempts, paused, policy };
}

function taskOf({ name, queue, options, handler, failureTask }: AnyTask): DeclaredTaskInput {
  return {
    name,
    queue,
    onFailure: Boolean(failureTask),
    // The option can be any number, such as Infinity.
    maxAttempts: clamp(Math.ceil(options.maxAttempts || 0), 0, MAX_UINT32),
    handlesEvents: Boolean(options.topics?.length),
    onlySent: !handler,
    undoes: options.undoes,
  };
}
