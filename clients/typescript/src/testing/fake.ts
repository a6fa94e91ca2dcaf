import "../runtime.js";
import type { App } from "../app.js";
import type { Caller } from "../client/client.js";
import { is } from "../client/errors.js";
import type { Calls, CommitRequest, ReceiveResponse } from "../generated/api.js";
import { declarationOf } from "../tasks/declare.js";
import { Retry, Snooze } from "../tasks/endings.js";
import { argumentsOf } from "../tasks/items.js";
import type { Task } from "../tasks/task.js";
import { type Duration, millis } from "../time.js";
import { Stop } from "../worker/attempt.js";
import { Worker, withClient } from "../worker/worker.js";
import { type Listed, Server } from "./server.js";

// A worker repeats a report twice a second while a queue is full. If no job runs meanwhile, the test would hang.
const MOST_REFUSALS = 6;

/** A `run` in progress. */
interface Run {
  worker: Worker;
  stop: AbortController;
  /** The leases of the jobs whose follow-ups have found no room. */
  blocked: Set<unknown>;
  /** How often that has happened since another job ran. */
  refusals: number;
}

/** The library keeps results and notes in queues of its own. A job that has moved is listed again in its new queue. */
function isSent({ item, isEvent }: Listed): boolean {
  return !isEvent && !item.queue.startsWith("ftqueue.") && !item.source && !item.moveTime;
}

/**
 * Gives an app empty queues for one test, and runs their jobs with the real worker.
 *
 * The queues are in a process of `ftqueue test-server`. Its clock moves only when the test says so, its leases never end,
 * and it checks no permissions.
 */
export class Fake {
  readonly #server = new Server();
  readonly #runs = new Set<Run>();
  readonly #app: App;
  readonly #real: Caller;
  #isClosed = false;
  /** What the server listed just before it was closed, if it could. */
  #final?: Listed[];

  /** Starts the program in FTQUEUE_BINARY, or else `ftqueue` in PATH. Throws if it is missing or too old. */
  constructor(app: App) {
    this.#app = app;
    this.#real = app.client;
    app.client = { call: (method, request) => this.#call(method, request), close() {} };
    // At once, so that `publish` and `sent` count the subscribers before a worker has run.
    this.#declare();
  }

  /** The arguments of all jobs of the task that were stored so far, in order. */
  sent<A extends object, R>(task: Task<A, R>): A[] {
    const jobs = (this.#final ?? this.#server.list()).filter(isSent).map(({ item }) => item);
    return jobs.filter((job) => this.#app.taskOf(job) === task).map((job) => argumentsOf(job) as A);
  }

  /** The same for the events of a topic. */
  published(topic: string): unknown[] {
    const events = (this.#final ?? this.#server.list()).filter(({ item, isEvent }) => isEvent && item.topic === topic);
    return events.map(({ item }) => argumentsOf(item));
  }

  /**
   * Runs jobs one at a time until none is ready. It throws a job's first error, except `Retry`, `Snooze` and a cancel.
   * It throws `CallError` if a job waits for room in a queue that no job frees.
   *
   * With `for`, it moves the clock by that time, and runs each job on the way when it is due.
   */
  async run({
    throwErrors = true,
    queues,
    for: time = 0,
  }: {
    throwErrors?: boolean;
    queues?: string[];
    for?: Duration;
  } = {}): Promise<void> {
    let left = millis(time, "for");
    // Its worker would take the jobs of a real cluster.
    if (this.#isClosed) throw new Error("the fake is closed");
    const stop = new AbortController();
    const onError = (error: unknown) => {
      const isAsked = error instanceof Retry || error instanceof Snooze || (error instanceof Stop && error.why === "cancelled");
      if (throwErrors && !isAsked) stop.abort(error);
    };
    const findsMore = (served: readonly string[]) => {
      if (left <= 0 || stop.signal.aborted) return false;
      const { passed, ready } = this.#server.advance(left, served);
      left -= passed;
      return ready;
    };
    // After a `close`, the worker's last reports must not reach the app's real cluster.
    const app = withClient(this.#app, this.#app.client);
    const worker = new Worker(app, { queues, concurrency: 1, untilEmpty: true, signal: stop.signal }, { onError, findsMore });
    const run = { worker, stop, blocked: new Set(), refusals: 0 };
    this.#runs.add(run);
    await worker.run().finally(() => this.#runs.delete(run));
    stop.signal.throwIfAborted();
  }

  /**
   * Moves the clock of the queues, for delays, retries, sleeps, rates and all that expires. It runs no job.
   * Each schedule fires at each of its times on the way, up to the last 100.
   */
  advance(time: Duration): void {
    // A test can add a schedule after it has made the fake.
    if (this.#app.schedules.length) this.#declare();
    this.#server.advance(millis(time));
    // A running job can have reached its queue's `maxAge`.
    void this.#stopLostJobs();
  }

  /** Stops the server, and gives the app its client back. `sent` and `published` still work. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#app.client = this.#real;
    for (const { stop } of this.#runs) stop.abort(new Error("the fake is closed"));
    try {
      this.#final = this.#server.list();
    } catch {
      // A server that has died or holds too many jobs must not hide the test's own error.
    }
    this.#server.close();
  }

  /** The settings of queues wait for `run`. That also declares the rest again, logs the notices, and throws a refusal. */
  #declare(): void {
    this.#server.call("Declare", { ...declarationOf(this.#app), queues: [], mode: "MODE_STORE" }).catch(() => {});
  }

  async #call<M extends keyof Calls>(method: M, request: Calls[M][0]): Promise<Calls[M][1]> {
    try {
      const response = await this.#server.call(method, request);
      if (method !== "Receive") await this.#stopLostJobs();
      else if ((response as ReceiveResponse).items.length) for (const run of this.#runs) run.refusals = 0;
      return response;
    } catch (error) {
      const [lease] = (method === "Commit" && (request as CommitRequest).acks) || [];
      if (lease && is(error, "RESOURCE_EXHAUSTED")) this.#noteFull(lease, error);
      throw error;
    }
  }

  /** A real worker asks once a second. Here a job's signal has aborted when the call that cancels it returns. */
  async #stopLostJobs(): Promise<void> {
    for (const { worker, stop } of this.#runs) {
      const { leases } = worker;
      if (!leases.length) continue;
      try {
        const { cancelled, lost } = await this.#server.call("CheckLeases", { leases });
        for (const lease of cancelled) worker.stopJob(lease, "cancelled");
        for (const lease of lost) worker.stopJob(lease, "lost");
      } catch (error) {
        stop.abort(error);
      }
    }
  }

  #noteFull(lease: unknown, error: unknown): void {
    for (const run of this.#runs) {
      run.blocked.add(lease);
      run.refusals = run.worker.leases.every((it) => run.blocked.has(it)) ? run.refusals + 1 : 0;
      if (run.refusals > MOST_REFUSALS) run.stop.abort(error);
    }
  }
}
