// A task's handler gets a job, and a job sends other tasks. So each of the two classes names the other, and they share this file.

import { randomUUID } from "node:crypto";
import type { CallOptions } from "../client/client.js";
import { CallError } from "../client/errors.js";
import { chosenName, sha256 } from "../client/names.js";
import { checkOptions } from "../client/settings.js";
import type { Item, NewItemInput, ScheduleInput } from "../generated/api.js";
import { type Duration, HOUR, LONGEST_DELAY, millis, millisLeft } from "../time.js";
import { asBatch } from "./batch.js";
import { changeFlow } from "./change.js";
import type { Inputs, InputsOf, Joined, JoinOptions, Source, SpawnOptions } from "./children.js";
import { Reject } from "./endings.js";
import { type Failure, ON_FAILURE, readFailure } from "./failure.js";
import type { Flow } from "./flow.js";
import {
  JOB_OPTIONS,
  type JobOptions,
  LABEL,
  newEvent,
  newItem,
  type Outgoing,
  Parcel,
  type SendOptions,
  shortened,
  templateIn,
} from "./items.js";
import { type JobRef, type ResultOptions, resultOf, type Status, statusOf } from "./results.js";
import type { Sender } from "./sender.js";
import { prepared, refuseMistakes, store } from "./sending.js";
import { asSignal, bodyOf, type Signal, timeoutOf, type ValueOf, type WaitOptions } from "./signal.js";
import { stripped } from "./strip.js";
import { type Revive, revived } from "./values.js";

/** Runs one attempt. If it returns, the job is done. If it throws, the job gets another attempt. */
export type Handler<A, R> = (args: A, job: Job) => R | Promise<R>;

/**
 * Runs as a job of its own, so it is retried, and can have steps and follow-ups.
 * `args` is `undefined` if the dead job's arguments do not fit: `job.item.body` has them. Those of a batch have no `results`.
 */
export type FailureHandler<A> = (failure: Failure, args: A | undefined, job: Job) => unknown;

// biome-ignore lint/suspicious/noExplicitAny: no other type covers all tasks
export type AnyTask = Task<any, any>;

/** The inherited options are defaults for the task's jobs. */
export interface TaskOptions<A> extends JobOptions<A> {
  /** A job is dead after this many attempts. A limit that was set on the queue holds too. */
  maxAttempts?: number;
  /** The delay after its first failed attempt: 1 s to 12 h. It doubles with each further one. Default: its queue's. */
  retryDelay?: Duration;
  /** Where that doubling stops: 1 s to 12 h. If only one of both is set, the other is as in `app.queue`, or else 1 s or 10 minutes. */
  maxRetryDelay?: Duration;
  /** Tasks of one queue with the same scope share their deduplication keys. It cannot be empty. Default: the task's name. */
  keyScope?: string;
  /** Its keys also skip sends while their jobs run, and for this long after a success: up to 366 days. A queue's `keepKeys` or `keyWindow` wins. */
  keepKeys?: Duration;
  /** Its keys skip sends for this long after their own send, whatever becomes of the job. It wins over `keepKeys`. */
  keyWindow?: Duration;
  /** After this time, `job.signal` aborts and the attempt has failed. Default: none. */
  timeLimit?: Duration;
  /** Keeps the return value for `result`: up to 366 days. */
  keepResult?: Duration;
  /** It handles the events of these topics. A pattern is a name, or a prefix followed by `*`. The task can then have no `key`, `group`, `replace` or `onFailure`. */
  topics?: readonly string[];
  /** Its queue loses events while it is full. Otherwise their publishers are refused. */
  lossy?: boolean;
  /** Allows `after`: for jobs in the batch's queue, and for tasks that its worker handles, in their queues. */
  batch?: boolean;
  /** Further queues in which its batches can start any job, with the worker's permissions. */
  batchQueues?: readonly string[];
  /**
   * Checks the arguments at each send and before each attempt, such as a Zod schema's `parse`. Fields that it strips are not stored.
   * If it refuses unknown fields, a worker still ignores those that are empty.
   */
  parse?: (args: unknown) => A;
  /** For arguments and results from other languages: fields with these names always get these types, at any depth. A result itself is named `result`. */
  revive?: Revive;
  /** Runs once for each job of this task that dies, also by a crash, a cancel or an expiry. The task's name can then have 89 bytes. */
  onFailure?: FailureHandler<NoInfer<A>>;
  /**
   * Whether `onFailure` undoes the job's steps and children. Once it has begun, a retry starts the job again if this is true,
   * and resumes it if this is false. Without it, a job with saved work then stays dead, unless the retry chooses.
   */
  undoes?: boolean;
}

const TASK_OPTIONS = [
  "maxAttempts",
  "retryDelay",
  "maxRetryDelay",
  "keyScope",
  "keepKeys",
  "keyWindow",
  "timeLimit",
  "keepResult",
  "topics",
  "lossy",
  "batch",
  "batchQueues",
  "parse",
  "revive",
  "onFailure",
  "undoes",
];

/** What a task needs of its `App`. */
export interface Owner extends Sender {
  readonly schedules: ScheduleInput[];
  /** Throws or warns if this task cannot read the job, or without a task, one that handles the event. */
  checked(outgoing: Outgoing, by?: { task?: AnyTask; inJob?: boolean }): Outgoing;
  /** Throws if the app needs a name to declare this. */
  demandName(what: string): void;
}

/** A function with the arguments `A` and the result `R`, which workers run. `app.task` makes one. */
export class Task<A extends object, R = void> {
  /** @internal */
  handler?: Handler<A, R>;
  /** @internal */
  failureTask?: AnyTask;
  /** @internal */
  isFailureTask = false;
  readonly #app: Owner;
  /** Whose deduplication keys its jobs have. */
  readonly #scope: string;

  constructor(
    app: Owner,
    readonly name: string,
    readonly queue: string,
    readonly options: Readonly<TaskOptions<A>>,
  ) {
    checkOptions(options, [...JOB_OPTIONS, ...TASK_OPTIONS]);
    if (typeof options.topics === "string") throw new TypeError("topics must be an array");
    if (typeof options.batchQueues === "string") throw new TypeError("batchQueues must be an array");
    if (Object.values(options.revive ?? {}).some((kind) => kind !== "bigint" && kind !== "date")) {
      throw new TypeError('revive takes "bigint" or "date" for each name');
    }
    for (const name of ["timeLimit", "keepResult"] as const) millis(options[name] ?? 0, name);
    for (const name of ["retryDelay", "maxRetryDelay"] as const) {
      const time = millis(options[name] ?? 1000, name);
      if (time < 1000 || time > 12 * HOUR) throw new RangeError(`${name} is 1 s to 12 h`);
    }
    for (const name of ["keepKeys", "keyWindow"] as const) {
      const time = millis(options[name] ?? 0, name);
      if (time > LONGEST_DELAY) throw new RangeError(`${name} can be up to 366 days`);
      if (time && options.topics?.length)
        throw new TypeError(`the ${name} of the task '${this.name}' would not hold for its events: give it to app.queue`);
    }
    if (typeof (options.undoes ?? false) !== "boolean") throw new TypeError("undoes must be true or false");
    if (options.keyScope === "") throw new TypeError("keyScope cannot be empty: name one scope on the tasks that share keys");
    const ofJobs = options.topics?.length && (["key", "group", "replace"] as const).find((it) => options[it]);
    if (ofJobs)
      throw new TypeError(`the ${ofJobs} of the task '${name}' would not hold for its events: give it to publish or send`);
    this.#app = app;
    this.#scope = shortened(options.keyScope ?? name);
  }

  /** Sets the functions, so that senders need not import them. */
  handle(handler: Handler<A, R>, options: { onFailure?: FailureHandler<A> } = {}): this {
    checkOptions(options, ["onFailure"]);
    const { onFailure = this.options.onFailure } = options;
    if (this.handler) throw new TypeError(`the task '${this.name}' has a handler already`);
    // Its body would never run, and its jobs would count as done.
    if ([handler, onFailure].some((each) => /GeneratorFunction]$/.test(Object.prototype.toString.call(each))))
      throw new TypeError(`a handler of the task '${this.name}' cannot be a generator`);
    if (onFailure) {
      if (this.options.topics?.length) {
        const cure = "let it send a follow-up to a task that does the work and has the onFailure";
        throw new TypeError(`the onFailure of the task '${this.name}' would not run for its events: ${cure}`);
      }
      if (Buffer.byteLength(this.name + ON_FAILURE) > 100)
        throw new RangeError("with onFailure, a task's name can have 89 bytes");
      this.failureTask = new Task<Uint8Array, unknown>(this.#app, this.name + ON_FAILURE, this.queue, {
        timeLimit: this.options.timeLimit,
      });
      this.failureTask.isFailureTask = true;
      this.failureTask.handle(async (archive, job) => onFailure(...(await readFailure(job.item, archive, this.options)), job));
    }
    this.handler = handler;
    return this;
  }

  /** Returns the job's id once a majority has stored it, or `null` if its key is taken. Throws `CallError`. */
  async send(args: A, options: SendOptions<A> = {}): Promise<bigint | null> {
    return (await this.sendMany([args], options))[0] ?? null;
  }

  /** Sends any number of jobs in order, up to 100 in a request. After a failure, `CallError.ids` has those that are stored. */
  async sendMany(inputs: Iterable<A>, options: SendOptions<A> = {}): Promise<(bigint | null)[]> {
    return this.#push(options, (rest) => Array.from(inputs, (args) => this.outgoing(args, rest)));
  }

  /** A batch: runs `part` for each input, and then this task with their `results`. All inputs together can have 1 MiB. */
  after<P extends object>(
    part: Task<P, A extends { results: readonly (infer V)[] } ? V : unknown>,
    inputs: Iterable<NoInfer<P>>,
    { allowFailures = false, ...each }: JoinOptions & Omit<JobOptions<P>, "dueTime" | "replace" | "maxDelay"> = {},
  ): Pick<Task<Omit<A, "results">>, "send"> {
    if (!this.options.batch) throw new TypeError(`to follow other jobs, the task '${this.name}' needs { batch: true }`);
    const parts = Array.from(inputs, (args) => part.outgoing(args, each));
    for (const outgoing of parts) refuseMistakes(this.#app, outgoing);
    return {
      send: async (args, options = {}) => {
        const batch = (rest: JobOptions<A>) => [
          asBatch(this.outgoing({ ...args, results: [] } as A, rest), parts, allowFailures),
        ];
        return (await this.#push(options, batch))[0] ?? null;
      },
    };
  }

  /** Declares that the cluster sends this job at the times of `cron`, in UTC or `timeZone`, or `@every 10s`. `name` defaults to the task's. */
  schedule(
    cron: string,
    args: A,
    options: Omit<JobOptions<A>, "delay" | "dueTime" | "maxDelay"> & { name?: string; timeZone?: string } = {},
  ): void {
    const { name = this.name, timeZone, ...rest } = options;
    const { queue, item } = this.outgoing(args, rest);
    const { delay, dueTime, maxDelay, keepKey, keyWindow, onFailure, ...firing } = item;
    this.#app.demandName(`the schedule '${name}'`);
    if (this.#app.schedules.some((other) => other.queue === queue && other.name === name)) {
      throw new TypeError(`the queue '${queue}' has a schedule '${name}' already: give this one another name`);
    }
    this.#app.schedules.push({ queue, name, cron, timeZone, item: firing });
  }

  /** Waits for a job's kept result. Throws `JobFailed`, `NoResult`, `CallError`, or an error with the name `TimeoutError`. */
  async result(job: JobRef, { queue = this.queue, timeout = "60s", signal }: ResultOptions = {}): Promise<R> {
    const result = await resultOf(this.#app.client, this.#wanted(queue, job), millis(timeout), signal);
    return revived(result, this.options.revive, "result") as R;
  }

  /** A job's state and progress. Throws `CallError`. */
  async status(job: JobRef, { queue = this.queue, signal }: Omit<ResultOptions, "timeout"> = {}): Promise<Status> {
    return statusOf(await this.#app.client.call("GetJob", this.#wanted(queue, job), { signal }));
  }

  /**
   * Cancels a job, or all with a key, and their live descendants. Returns how many jobs those were.
   * A dead job or a dead letter that has failed becomes cancelled too. After a `CallError`, call it again.
   */
  async cancel(
    job: bigint | string | null | { key: string },
    options: {
      queue?: string;
      /** False is refused, because children always end with their parent. */
      children?: boolean;
    } = {},
  ): Promise<number> {
    checkOptions(options, ["queue", "children"]);
    if (options.children === false)
      throw new TypeError("children end with their parent: send work that must outlast a job as a follow-up");
    return changeFlow(this.#app.client, { ...this.#wanted(options.queue ?? this.queue, job), action: "ACTION_CANCEL" });
  }

  /**
   * Retries a dead job with its flow, or the failed descendants of a live one, and returns how many jobs those were.
   * It resumes after its saved steps, unless its `onFailure` has begun: then `undoes` decides. `resume` and `fromStart` choose instead.
   * A dead letter moves back, and gets a new id.
   * If a job stays dead, it throws a `CallError` with the reason `KEY_USED` or `LEFT_DEAD`, whose message names the cure.
   */
  async retry(
    job: bigint | string | null | { key: string },
    options: { queue?: string; resume?: boolean; fromStart?: boolean } = {},
  ): Promise<number> {
    checkOptions(options, ["queue", "resume", "fromStart"]);
    const { queue = this.queue, resume, fromStart } = options;
    if (resume && fromStart) throw new TypeError("a retry takes either resume or fromStart");
    const action = fromStart ? "ACTION_RESTART" : resume ? "ACTION_RESUME" : "ACTION_RETRY";
    return changeFlow(this.#app.client, { ...this.#wanted(queue, job), action });
  }

  /**
   * Sends a value of up to 16 KiB to a job's `waitFor`. Returns whether that has ended a wait; otherwise the job keeps it.
   * A key names its oldest live job, or else the failed one that a retry would take.
   * Throws `CallError`, with reasons such as `ITEM_NOT_FOUND`, `JOB_DEAD` and `SIGNALS_FULL`.
   */
  async signal<T = unknown>(
    job: JobRef,
    signal: Signal<T> | string,
    value: NoInfer<T>,
    options: CallOptions & { queue?: string; idempotencyKey?: string } = {},
  ): Promise<boolean> {
    checkOptions(options, ["queue", "idempotencyKey", "timeout", "signal"]);
    const { queue = this.queue, idempotencyKey = randomUUID(), ...limits } = options;
    if (!idempotencyKey) throw new TypeError("idempotencyKey cannot be empty");
    const typed = asSignal(signal);
    const oneTimeName = Buffer.byteLength(idempotencyKey) > 64 ? sha256(idempotencyKey) : idempotencyKey;
    const fields = { name: typed.name, body: bodyOf(typed, value), oneTimeName };
    return (await this.#app.client.call("SendSignal", { ...this.#wanted(queue, job), ...fields }, limits)).endedWait;
  }

  /** @internal */
  outgoing(args: A, options: JobOptions<A>, inJob = false): Outgoing {
    checkOptions(options, JOB_OPTIONS);
    const stored = this.options.parse ? stripped(args, this.options.parse) : args;
    const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
    const defaults = { ...this.options };
    if (options.dueTime) defaults.delay = undefined;
    if (options.replace === false) defaults.maxDelay = undefined;
    const all = { ...defaults, ...given, headers: { ...defaults.headers, ...options.headers } };
    const item = newItem(args, all, stored);
    item.headers.task = this.name;
    const queue = options.queue ?? this.queue;
    // A job carries these, so that they hold before any worker has declared them.
    if (item.key) Object.assign(item, { keyScope: this.#scope }, this.#keeping(queue));
    if (this.failureTask || this.options.onFailure) item.onFailure = true;
    return this.#app.checked({ queue, item, mistake: templateIn(all, args) }, { task: this, inJob });
  }

  /** @internal */
  handles(topic: string): boolean {
    return (this.options.topics ?? []).some((it) => (it.endsWith("*") ? topic.startsWith(it.slice(0, -1)) : topic === it));
  }

  /** @internal */
  covers(other: AnyTask): boolean {
    return (other.options.topics ?? []).some((pattern) => this.handles(pattern.replace(/\*$/, "")));
  }

  /** How long the keys of its jobs in this queue are kept: by its own options, or else by what the app declares there. */
  #keeping(queue: string): Pick<NewItemInput, "keepKey" | "keyWindow"> {
    const hasOwn = (this.options.keepKeys ?? this.options.keyWindow) !== undefined;
    const { keepKeys, keyWindow } = hasOwn ? this.options : (this.#app.settings.get(queue) ?? {});
    return { keepKey: millis(keepKeys ?? 0) || undefined, keyWindow: millis(keyWindow ?? 0) || undefined };
  }

  /** A job in a request. */
  #wanted(queue: string, job: JobRef) {
    if (job === null) throw new TypeError("the send was skipped because of its key, so name the job by { key }");
    const own = { queue, task: this.name, topics: [...(this.options.topics ?? [])] };
    if (typeof job !== "object") return { ...own, id: BigInt(job) };
    // An empty key would be no filter.
    if (!job.key) throw new TypeError("the key cannot be empty");
    return { ...own, key: shortened(job.key), keyScope: this.#scope };
  }

  async #push(options: SendOptions<A>, encode: (options: JobOptions<A>) => Outgoing[]): Promise<(bigint | null)[]> {
    const { idempotencyKey, timeout, signal, ...rest } = options;
    const parcels: Parcel[] = [];
    for (const job of encode(rest)) {
      prepared(this.#app, job, idempotencyKey);
      while (!parcels.at(-1)?.add(job)) parcels.push(new Parcel());
    }
    const ids: (bigint | null)[] = [];
    try {
      for (const [part, { queue, items }] of parcels.flatMap((parcel) => parcel.batches).entries()) {
        const request = chosenName(idempotencyKey, part);
        const pushed = await store(items, (items) =>
          this.#app.client.call("Push", { queue, items, request }, { timeout, signal }),
        );
        ids.push(...pushed.ids.map((id) => id || null));
      }
    } catch (error) {
      if (error instanceof CallError) error.ids = ids;
      throw error;
    }
    return ids;
  }
}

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

  /** Aborts at the time limit, a cancel, a lost lease or a forced stop, and once the job has left its worker, as for a wait. Pass it to all that you await. */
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
   * Runs the function and saves its value, so that later runs skip it. The value can have 1 MiB of JSON.
   *
   * If it throws, another call runs only once that error is final: a `Reject`, or in the last attempt. Until then, that call ends the attempt.
   * In a graceful shutdown, a job with a finished step leaves before its next one. Neither promise ever settles, and `signal` aborts.
   */
  step<T>(name: string, run: () => T | Promise<T>): Promise<T> {
    return this.#run.flow.step(name, run);
  }

  /** Sends a job now, exactly once, as a step with this name. It is no child: this job neither waits for it, nor ends it. */
  send<A extends object, R>(name: string, task: Task<A, R>, args: NoInfer<A>, options: JobOptions<A> = {}): Promise<void> {
    return this.#run.flow.send(name, () => task.outgoing(args, options, true));
  }

  /** Guards calls that a deploy inserts into a flow. It is false for exactly the jobs that had passed this point without it. */
  added(name: string): boolean {
    return this.#run.flow.added(name);
  }

  /**
   * Returns the value of the next signal with this name, also of one that came earlier. Throws `WaitTimeout`.
   * To wait, the job leaves its worker: the promise never settles, `signal` aborts, and the function later runs again.
   */
  waitFor<T = unknown>(signal: Signal<T> | string, options: WaitOptions = {}): Promise<T> {
    return this.#run.flow.waitFor("wait", [asSignal(signal)], timeoutOf(options));
  }

  /** Like `waitFor`, for the first of 1 to 8 signals. The others stay for later waits. The first name identifies the call. */
  waitForAny<S extends Signal<unknown> | string>(
    signals: readonly S[],
    options: WaitOptions = {},
  ): Promise<{ name: string; value: ValueOf<S> }> {
    return this.#run.flow.waitFor("any", signals.map(asSignal), timeoutOf(options));
  }

  /** The caller that sent the signal which a wait has last returned. Empty if the cluster has no callers file. */
  get signalSender(): string {
    return this.#run.hasFlow ? this.#run.flow.sender : "";
  }

  /** Waits for up to 366 days, like `waitFor`. */
  sleep(duration: Duration): Promise<void> {
    return this.#run.flow.sleep({ timeout: millisLeft(duration) });
  }

  /** Sleeps until this time, which can be past, or up to 366 days ahead. Throws `RangeError` for an invalid date. */
  sleepUntil(time: Date): Promise<void> {
    if (Number.isNaN(+time)) throw new RangeError("sleepUntil needs a valid Date");
    return this.#run.flow.sleep({ endTime: new Date(Math.max(+time, 1)) });
  }

  /** Starts a child for each input, exactly once. The inputs must be the same in each run that reads them. */
  spawn<A extends object, R>(
    name: string,
    task: Task<A, R>,
    inputs: Inputs<NoInfer<A>> | InputsOf<NoInfer<A>>,
    options: SpawnOptions<A> = {},
  ): Promise<void> {
    return this.#run.flow.children.spawn(name, this.#source(task, inputs, options));
  }

  /**
   * The results of the children since the last join, in order. It waits like `waitFor`.
   * Their task gives the type, and its `revive` applies. With `allowFailures`, a child that has no result leaves `null`.
   * Without it, the job is dead if it reads the result of a child that was acked plainly or skipped for its key.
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
    inputs: Inputs<NoInfer<A>> | InputsOf<NoInfer<A>>,
    initial: T,
    reduce: (value: T, result: R) => T,
    { allowFailures = false, ...options }: Omit<SpawnOptions<A>, "results"> & JoinOptions = {},
  ): Promise<T> {
    return this.#run.flow.children.fold(name, this.#source(task, inputs, options), initial, reduce, allowFailures);
  }

  #source<A extends object, R>(task: Task<A, R>, inputs: Inputs<A> | InputsOf<A>, options: SpawnOptions<A>): Source<A> {
    const { window, results, siblings, ...rest } = options;
    const encode = (args: A) => task.outgoing(args, rest, true);
    return { task: task.name, revive: task.options.revive, inputs, window, results, siblings, encode };
  }
}
