import { checkOptions } from "../client/settings.js";
import type { Item } from "../generated/api.js";
import { type Duration, millisLeft } from "../time.js";
import type { Inputs, Joined, JoinOptions, Source, SpawnOptions } from "./children.js";
import { Reject } from "./endings.js";
import type { Flow } from "./flow.js";
import { type JobOptions, LABEL, newEvent, type Outgoing } from "./items.js";
import { asSignal, type Signal, type WaitOptions } from "./signal.js";
import type { AnyTask, Task } from "./task.js";

/** What a `Job` needs of the worker's attempt. */
interface Run {
  readonly app: { checked(outgoing: Outgoing, by: { inJob: boolean }): Outgoing };
  readonly item: Item;
  readonly task?: AnyTask;
  readonly label?: string;
  readonly signal: AbortSignal;
  readonly flow: Flow;
  readonly hasFlow: boolean;
  follow(encode: () => Outgoing): void;
}

/** One attempt of a job, as its handler sees it. */
export class Job {
  /** Unique in its queue, and the same at each attempt. */
  readonly id: bigint;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  readonly task: string;
  /** All that the cluster has delivered, such as `queue`, `headers`, `topic` and `lastError`. */
  readonly item: Readonly<Item>;
  readonly #run: Run;

  /** @internal */
  constructor(run: Run) {
    this.#run = run;
    this.item = run.item;
    this.id = run.item.id;
    this.attempt = run.item.attempts;
    this.task = run.task?.name ?? "";
  }

  /** Aborts at the time limit, a cancel, a lost lease or a forced stop, and once the job has left at a shutdown. Pass it to all that you await. */
  get signal(): AbortSignal {
    return this.#run.signal;
  }

  /** Sends a job in one step with this one's success. A job can have 100 follow-ups with 1 MiB, to 8 queues and topics. */
  followUp<A extends object, R>(task: Task<A, R>, args: NoInfer<A>, options: JobOptions<A> = {}): void {
    this.#run.follow(() => task.outgoing(args, options, true));
  }

  /** Publishes an event as a follow-up. */
  publish<A extends object>(topic: string, args: A, options: Omit<JobOptions<A>, "queue"> = {}): void {
    const { app } = this.#run;
    this.#run.follow(() => app.checked(newEvent(topic, args, options), { inJob: true }));
  }

  /** A follow-up that this job's parent waits for too. The parent must allow `siblings`. */
  sibling<A extends object, R>(task: Task<A, R>, args: NoInfer<A>, options: JobOptions<A> = {}): void {
    if (!this.item.child) throw new Reject("only a child can add a sibling");
    this.#run.follow(() => {
      const outgoing = task.outgoing(args, options, true);
      if (this.#run.label) outgoing.item.headers[LABEL] = this.#run.label.replace(/\+?$/, "+");
      return { ...outgoing, siblings: true };
    });
  }

  /** Reports progress in units of your choice. Fractions are rounded down, with a total below 100 to percent. It is stored in the background, at most once a second. */
  progress(done: number, total = 0): void {
    this.#run.flow.progress(done, total);
  }

  /**
   * Runs the function and saves its value, so that later runs skip it. All values together can have 64 KiB of JSON.
   * In a graceful shutdown, a job with a finished step leaves before its next one. That promise never settles, and `signal` aborts.
   */
  step<T>(name: string, run: () => T | Promise<T>): Promise<T> {
    return this.#run.flow.step(name, run);
  }

  /**
   * Returns the value of the next signal with this name, also of one that came earlier. Throws `WaitTimeout`.
   * To wait, it ends the function, which later runs again. That holds no worker.
   */
  waitFor<T = unknown>(signal: Signal<T> | string, options: WaitOptions = {}): Promise<T> {
    checkOptions(options, ["timeout"]);
    return this.#run.flow.waitFor(asSignal(signal), options.timeout === undefined ? undefined : millisLeft(options.timeout));
  }

  /** The caller that sent the signal which `waitFor` has last returned. Empty if the cluster has no callers file. */
  get signalSender(): string {
    return this.#run.hasFlow ? this.#run.flow.sender : "";
  }

  /** Waits for up to 366 days, like `waitFor`. */
  sleep(duration: Duration): Promise<void> {
    return this.#run.flow.sleep(millisLeft(duration));
  }

  /** Starts a child for each input, exactly once. The inputs must be the same in each run. */
  spawn<A extends object, R>(
    name: string,
    task: Task<A, R>,
    inputs: Inputs<NoInfer<A>>,
    options: SpawnOptions<A> = {},
  ): Promise<void> {
    return this.#run.flow.children.spawn(name, this.#source(task, inputs, options));
  }

  /**
   * The results of the children since the last join, in order. To wait, it ends the function, which later runs again.
   * Their task gives the type, and its `revive` applies. With `allowFailures`, a child that has failed or was skipped for its key leaves `null`.
   * Without it, the job is dead if it reads the result of a skipped child.
   */
  join<A extends object, R>(task: Task<A, R>): Promise<R[]>;
  join<A extends object, R>(task: Task<A, R>, options: JoinOptions): Promise<Joined<R>>;
  join<R = unknown>(): Promise<R[]>;
  join<R = unknown>(options: JoinOptions): Promise<Joined<R>>;
  join(first: AnyTask | JoinOptions = {}, second: JoinOptions = {}): Promise<unknown[]> {
    const [{ allowFailures = false }, task] = "handle" in first ? [second, first.name] : [first];
    return this.#run.flow.children.join(allowFailures, task);
  }

  /** A spawn and its join that keep one value in place of all results. `reduce` gets them by arrival. */
  fold<A extends object, R, T>(
    name: string,
    task: Task<A, R>,
    inputs: Inputs<NoInfer<A>>,
    initial: T,
    reduce: (value: T, result: R) => T,
    { allowFailures = false, ...options }: Omit<SpawnOptions<A>, "results"> & JoinOptions = {},
  ): Promise<T> {
    return this.#run.flow.children.fold(name, this.#source(task, inputs, options), initial, reduce, allowFailures);
  }

  #source<A extends object, R>(task: Task<A, R>, inputs: Inputs<A>, options: SpawnOptions<A>): Source<A> {
    const { window, results, siblings, ...rest } = options;
    const encode = (args: A) => task.outgoing(args, rest, true);
    return { task: task.name, revive: task.options.revive, inputs, window, results, siblings, encode };
  }
}
