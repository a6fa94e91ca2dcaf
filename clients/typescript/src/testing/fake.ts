import "../runtime.js";
import type { App } from "../app.js";
import type { Caller } from "../client/client.js";
import { Retry, Snooze } from "../tasks/endings.js";
import { argumentsOf } from "../tasks/items.js";
import type { Task } from "../tasks/task.js";
import { type Duration, millis } from "../time.js";
import { Stop } from "../worker/attempt.js";
import { Worker } from "../worker/worker.js";
import { Replica } from "./replica.js";

// A worker repeats a report twice a second while a queue is full. If no job runs meanwhile, the test would hang.
const MOST_REFUSALS = 6;

/**
 * Gives an app empty queues in memory, for unit tests. The real worker runs their jobs.
 *
 * It has every option of a job and every setting of a queue, and refuses the values that a cluster refuses. Its clock moves
 * only with `advance`. Its leases never end, and it checks no permissions.
 */
export class Fake {
  readonly #replica = new Replica();
  readonly #app: App;
  readonly #real: Caller;

  constructor(app: App) {
    this.#app = app;
    this.#real = app.client;
    app.client = this.#replica;
    // At once, so that a test can publish or cancel before it runs a worker.
    for (const { name, queue, options, failureTask } of app.handled()) {
      if (failureTask) this.#replica.call("SetQueue", { queue, onFailure: { [name]: true } }).catch(() => {});
      for (const pattern of options.topics ?? []) {
        // `run` declares it again, and throws if it is refused.
        this.#replica.call("Subscribe", { subscription: { queue, pattern, lossy: options.lossy } }).catch(() => {});
      }
    }
  }

  /** The arguments of all jobs of the task that were stored so far, in order. */
  sent<A extends object, R>(task: Task<A, R>): A[] {
    const items = this.#replica.pushes.sent.filter((item) => this.#app.taskOf(item) === task);
    return items.map((item) => argumentsOf(item) as A);
  }

  /** The same for the events of a topic. */
  published(topic: string): unknown[] {
    return this.#replica.pushes.published.filter((item) => item.topic === topic).map(argumentsOf);
  }

  /**
   * Runs jobs one at a time until none is ready. It throws a job's first error, except `Retry`, `Snooze` and a cancel.
   * It throws `CallError` if a job waits for room in a queue that no job frees.
   */
  async run({ throwErrors = true, queues }: { throwErrors?: boolean; queues?: string[] } = {}): Promise<void> {
    const stop = new AbortController();
    const { store } = this.#replica;
    const worker = new Worker(this.#app, { queues, concurrency: 1, untilEmpty: true, signal: stop.signal }, (error) => {
      const isAsked = error instanceof Retry || error instanceof Snooze || (error instanceof Stop && error.why === "cancelled");
      if (throwErrors && !isAsked) stop.abort(error);
    });
    const watcher = worker.stopJob.bind(worker);
    const waiting = new Set<unknown>();
    let [refusals, lastLease] = [0, 0n];
    this.#replica.onFull = (error, lease) => {
      waiting.add(lease);
      const isStalled = lastLease === store.lastLease && [...store.leased.keys()].every((it) => waiting.has(it));
      [refusals, lastLease] = [isStalled ? refusals + 1 : 0, store.lastLease];
      if (refusals > MOST_REFUSALS) stop.abort(error);
    };
    store.watchers.add(watcher);
    await worker.run().finally(() => store.watchers.delete(watcher));
    stop.signal.throwIfAborted();
  }

  /**
   * Moves the clock of the queues, for delays, retries, sleeps, rates and all that expires.
   * Each schedule fires at each of its times on the way, up to the last 100.
   */
  advance(time: Duration): void {
    // `run` declares them again, and throws if one is refused.
    for (const schedule of this.#app.schedules) this.#replica.call("SetSchedule", { schedule }).catch(() => {});
    this.#replica.advance(millis(time));
  }

  /** Gives the app its client back. */
  close(): void {
    this.#app.client = this.#real;
  }
}
