import "../runtime.js";
import type { App } from "../app.js";
import type { Caller } from "../client/client.js";
import { Retry, Snooze } from "../tasks/endings.js";
import { argumentsOf } from "../tasks/items.js";
import type { Task } from "../tasks/task.js";
import { type Duration, millis } from "../time.js";
import { Worker } from "../worker/worker.js";
import { Store } from "./store.js";

/**
 * Gives an app empty queues in memory, for unit tests. The real worker runs their jobs.
 *
 * It knows delays, priorities, keys, groups, attempts, results, topics and flows. It ignores schedules, `ttl`,
 * permissions, size limits, and all settings of a queue but `maxAttempts`.
 */
export class Fake {
  readonly #store = new Store();
  readonly #app: App;
  readonly #real: Caller;

  constructor(app: App) {
    this.#app = app;
    this.#real = app.client;
    app.client = this.#store;
    // At once, so that a test can publish before it runs a worker.
    for (const { queue, options } of app.handled()) {
      for (const pattern of options.topics ?? []) void this.#store.call("Subscribe", { subscription: { queue, pattern } });
    }
  }

  /** The arguments of all jobs of the task that were stored so far, in order. */
  sent<A extends object, R>(task: Task<A, R>): A[] {
    const items = this.#store.sent.filter((item) => this.#app.taskOf(item) === task);
    return items.map((item) => argumentsOf(item) as A);
  }

  /** The same for the events of a topic. */
  published(topic: string): unknown[] {
    return this.#store.published.filter((item) => item.topic === topic).map(argumentsOf);
  }

  /** Runs jobs one at a time until none is ready. It throws a job's first error, except `Retry` and `Snooze`. */
  async run({ throwErrors = true, queues }: { throwErrors?: boolean; queues?: string[] } = {}): Promise<void> {
    const stop = new AbortController();
    await new Worker(this.#app, { queues, concurrency: 1, untilEmpty: true, signal: stop.signal }, (error) => {
      if (throwErrors && !(error instanceof Retry || error instanceof Snooze)) stop.abort(error);
    }).run();
    stop.signal.throwIfAborted();
  }

  /** Moves the clock of the queues, so that delayed jobs and retries become ready. */
  advance(time: Duration): void {
    this.#store.now += millis(time);
  }

  /** Gives the app its client back. */
  close(): void {
    this.#app.client = this.#real;
  }
}
