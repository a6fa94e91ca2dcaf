import type { Item, NewResultInput } from "../generated/api.js";
import { partsOf } from "../tasks/batch.js";
import { OTHER_CODE } from "../tasks/checkpoint.js";
import { Misfit, Reject, storable, Wait } from "../tasks/endings.js";
import { Flow } from "../tasks/flow.js";
import { argumentsOf, BATCH, LABEL, MAX_BYTES, MAX_SAVED, type Outgoing, oneLine, Parcel, TOO_LARGE } from "../tasks/items.js";
import { readObject, write } from "../tasks/json.js";
import type { Registry } from "../tasks/registry.js";
import { keptResult } from "../tasks/results.js";
import { prepared } from "../tasks/sending.js";
import { type AnyTask, Job } from "../tasks/task.js";
import { revived, wrap } from "../tasks/values.js";
import { after, millis } from "../time.js";
import { quietPipes } from "./leftovers.js";
import { tolerate } from "./rejections.js";

/** How long a function has to end after its signal has aborted. */
export const GRACE = 5000;
const STOPS = {
  forced: "stopped, because its worker had to end",
  lost: "stopped, because its lease was lost",
  cancelled: "stopped, because it was cancelled",
  limit: "stopped at its time limit",
};

/** The reason of `job.signal`. */
export class Stop extends Error {
  override name = "AbortError";

  constructor(readonly why: keyof typeof STOPS) {
    super(STOPS[why]);
  }
}

/** A time limit as the watchdog sees it, in milliseconds. The blocks of other jobs put it off too. */
export interface Limit {
  left(): number;
  putOff(ms: number): void;
}

const UNWATCHED: Limit = { left: () => 0, putOff() {} };

/** One delivery of a job: it runs the hooks and the function, and collects what must be stored with the ack. */
export class Attempt {
  readonly task?: AnyTask;
  /** Set if a parent wants its result. */
  readonly label?: string;
  readonly timeLimit: number;
  readonly followUps = new Parcel();
  result?: Uint8Array;
  /** What the cluster keeps for other callers. */
  kept?: NewResultInput;
  /** Ends with the function, which can ignore its signal. */
  running?: Promise<void>;
  stopped?: Stop;
  /** That of the job's previous attempt, if its function still ran in this worker at the delivery. */
  earlierLease?: bigint;
  /** Whether the job's function was called. */
  hasBegun = false;
  readonly #abort = new AbortController();
  #flow?: Flow;
  #siblings = 0;
  #hasEnded = false;
  #onStop?: () => void;
  /** Set while the job's function runs. */
  #abandon?: (wait: Wait) => void;
  #left?: Wait;
  #limit = UNWATCHED;
  /** Set while the time limit runs. */
  #timer?: { due: number; cancel(): void };

  constructor(
    readonly app: Registry,
    readonly item: Item,
    private readonly draining: AbortSignal,
  ) {
    this.task = app.taskOf(item);
    this.label = item.child ? item.headers[LABEL] : undefined;
    this.timeLimit = millis(this.task?.options.timeLimit ?? 0) || Infinity;
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get flow(): Flow {
    this.#flow ??= new Flow(this.app, this);
    return this.#flow;
  }

  get hasFlow(): boolean {
    return this.#flow !== undefined;
  }

  get isStopping(): boolean {
    return this.draining.aborted;
  }

  get isSingle(): boolean {
    return this.task?.options.maxAttempts === 1 || this.item.maxAttempts === 1;
  }

  get isLast(): boolean {
    return this.item.attempts >= Math.min(this.task?.options.maxAttempts || Infinity, this.item.maxAttempts || Infinity);
  }

  /** The task's last attempt ended without a release, as in a crash. The cluster knows only the queue's limit. */
  get isSpent(): boolean {
    return this.item.attempts > (this.task?.options.maxAttempts || Infinity);
  }

  /** Whether its success stores nothing but the ack. */
  get isPlain(): boolean {
    return !this.followUps.count && !this.hasFlow && !this.result && !this.kept;
  }

  isOf({ id, queue }: Item): boolean {
    return this.item.id === id && this.item.queue === queue;
  }

  toString(): string {
    const { headers, id, queue, attempts } = this.item;
    return `task ${this.task?.name ?? headers.task ?? "(none)"}: job ${id} of ${queue}, attempt ${attempts}`;
  }

  warn(text: string): void {
    this.app.logger.warn(oneLine(`${this} ${text}`));
  }

  tolerate(error: unknown): void {
    if (error instanceof Error) tolerate(error, GRACE);
  }

  stop(why: Stop["why"]): void {
    // Once the function has ended, its own ack or wait can be what ended the lease.
    if (this.stopped || (this.#hasEnded && why !== "forced")) return;
    this.stopped = new Stop(why);
    this.#abortWith(this.stopped);
    if (!this.#hasEnded) this.#onStop?.();
  }

  leave(wait: Wait): Promise<never> {
    // The attempt cannot end without a hook that makes a step.
    if (!this.#abandon) throw wait;
    this.#left = wait;
    this.#abandon(wait);
    return new Promise(() => {});
  }

  follow(encode: () => Outgoing): void {
    if (this.#hasEnded) throw new Error(`${this} has ended, so it can have no further follow-up`);
    this.#flow?.log.checkFollowUp();
    this.#add(prepared(this.app, storable("a follow-up", encode)));
  }

  /** Pauses the time limit. A stop would lose a finished step, only because the cluster is away. */
  async untimed<T>(call: Promise<T>): Promise<T> {
    const [timer, began] = [this.#timer, performance.now()];
    if (!timer) return call;
    timer.cancel();
    this.#timer = undefined;
    try {
      return await call;
    } finally {
      this.#limit.putOff(performance.now() - began);
      if (!this.#hasEnded) this.#stopAfter(Math.max(timer.due - began, this.#limit.left()));
    }
  }

  /** Returns if the job is done. Throws `Stop`, `Wait`, or the job's error. */
  async run(limit = UNWATCHED): Promise<void> {
    const ended = Promise.withResolvers<void>();
    const timers: (() => void)[] = [];
    this.#limit = limit;
    if (this.timeLimit < Infinity) this.#stopAfter(this.timeLimit);
    this.#onStop = () => timers.push(after(GRACE, ended.resolve));
    this.running = this.#withHooks()
      .finally(() => {
        this.running = undefined;
      })
      .then(ended.resolve, ended.reject);
    try {
      await ended.promise;
    } catch (error) {
      // Jobs can share a call that has the signal of one. For the others, its abort is an ordinary failure.
      if (!this.stopped)
        throw error instanceof Stop ? new Error("it awaited a call with another job's signal", { cause: error }) : error;
    } finally {
      this.#hasEnded = true;
      this.#flow?.log.saver.close();
      this.#timer?.cancel();
      for (const cancel of timers) cancel();
      // Its `finally` blocks never run, so this is its chance to clean up.
      if (this.#left) this.#abortWith(Object.assign(new Stop("forced"), { cause: this.#left }));
    }
    // A function that returns because of its signal has not done its work.
    if (this.stopped) throw this.stopped;
  }

  #abortWith(reason: Stop): void {
    this.tolerate(reason);
    quietPipes(() => this.#abort.abort(reason));
  }

  #stopAfter(ms: number): void {
    this.#timer = undefined;
    if (ms > 0) this.#timer = { due: performance.now() + ms, cancel: after(ms, () => this.#stopAfter(this.#limit.left())) };
    else this.stop("limit");
  }

  async #withHooks(): Promise<void> {
    const { task, item } = this;
    if (!task?.handler) {
      const what = item.topic ? `for the topic '${item.topic}'` : `'${item.headers.task ?? ""}'`;
      const cure = item.topic ? "or unsubscribe" : "and keep a renamed task's old name until its jobs are done";
      throw new Misfit(`this worker has no task ${what}: start a worker that has it, ${cure}`);
    }
    const job = new Job(this);
    let inner: Promise<void> | undefined;
    const enter = async (depth: number): Promise<void> => {
      const hook = this.app.hooks[depth];
      if (hook) return void (await (hook.aroundJob ? hook.aroundJob(job, () => enter(depth + 1)) : enter(depth + 1)));
      inner ??= this.#handle(task, job);
      await inner.catch((error) => {
        if (!(error instanceof Wait)) throw error;
      });
    };
    await enter(0);
    if (!inner) throw new Error("a hook has not called next()");
    await inner;
  }

  async #handle(task: AnyTask, job: Job): Promise<void> {
    // A checkpoint must be checked even if today's code makes no call of a flow. That of a dead letter can be another task's.
    if (this.item.saved && !this.item.source) this.#flow = this.flow;
    try {
      // A failure handler reads the arguments itself, because it runs even if they do not fit.
      const args = task.isFailureTask ? {} : await this.#arguments(task);
      this.hasBegun = true;
      const value = await new Promise((resolve, reject) => {
        this.#abandon = reject;
        Promise.resolve(task.handler?.(args, job)).then(resolve, reject);
      }).finally(() => {
        this.#abandon = undefined;
      });
      await this.#flow?.returned();
      if (this.stopped) throw this.stopped;
      storable("the result", () => this.#keep(task, value));
    } catch (error) {
      throw this.#flow ? await this.#flow.log.threw(error) : error;
    }
  }

  async #arguments({ options }: AnyTask): Promise<object> {
    const { body, headers } = this.item;
    let args = argumentsOf(this.item);
    if (!args) throw new Reject("the body is not a JSON object");
    if (headers[BATCH] && !this.item.topic) {
      if (!options.batch) throw new Misfit("the job is a batch, but its task lacks { batch: true }", { lead: OTHER_CODE });
      // The worker pushes with its own permissions. The sender can already push to this queue, and have it run any task.
      const queues = [(this.item.source ?? this.item).queue, ...(options.batchQueues ?? [])];
      const allows = (queue = "", name?: string) =>
        queues.includes(queue) || this.app.handled().some((task) => task.name === name && task.queue === queue);
      const parts = partsOf(body, allows);
      const revive = this.app.tasks().find(({ name }) => name === parts.task)?.options.revive;
      await this.flow.children.spawn(BATCH, { ...parts, revive });
      args.results = await this.flow.children.join(readObject(body)?.allow_failures === true);
    }
    args = revived(args, options.revive) as typeof args;
    try {
      return options.parse ? options.parse(args) : args;
    } catch (cause) {
      throw new Misfit("the arguments do not fit", { cause, lead: OTHER_CODE });
    }
  }

  #keep({ name, options }: AnyTask, value: unknown): void {
    if (options.keepResult) this.kept = keptResult(name, value, millis(options.keepResult), this.#flow?.log.saver.reported);
    if (this.label === undefined) return;
    this.result = write({ child: this.label, ...wrap(value), siblings: this.#siblings || undefined });
    if (this.result.length > MAX_SAVED) throw new RangeError(`a child's result can have 64 KiB: ${TOO_LARGE}`);
  }

  #add(outgoing: Outgoing): void {
    if (outgoing.item.body.length > MAX_BYTES) throw new Reject(`a follow-up can have 1 MiB: ${TOO_LARGE}`);
    if (!this.followUps.add(outgoing))
      throw new Reject("a job can have 100 follow-ups with 1 MiB in all, to 8 queues and topics: for more, use job.spawn");
    if (outgoing.siblings) this.#siblings++;
  }
}
