import type { Item, NewResultInput } from "../generated/api.js";
import { partsOf } from "../tasks/batch.js";
import { Misfit, OTHER_CODE, Reject, storable, Wait } from "../tasks/endings.js";
import { fitted } from "../tasks/fit.js";
import { Flow } from "../tasks/flow.js";
import {
  argumentsOf,
  BATCH,
  LABEL,
  MAX_BYTES,
  MAX_SAVED,
  type Outgoing,
  oneLine,
  Parcel,
  TOO_LARGE,
  TYPED,
} from "../tasks/items.js";
import { readObject, write } from "../tasks/json.js";
import type { Registry } from "../tasks/registry.js";
import { keptResult } from "../tasks/results.js";
import { readArchive } from "../tasks/saver.js";
import { prepared } from "../tasks/sending.js";
import { type AnyTask, Job } from "../tasks/task.js";
import { wrap } from "../tasks/values.js";
import { after, millis } from "../time.js";
import { quietPipes } from "./leftovers.js";
import { abortTime, LIMIT, type Mark, now } from "./marks.js";
import { tolerate } from "./rejections.js";

/** How long a function has to end after its signal has aborted. */
export const GRACE = 5000;
const STOPS = {
  forced: "stopped, because its worker had to end",
  lost: "stopped, because its lease was lost",
  cancelled: "stopped, because it was cancelled",
  limit: "stopped at its time limit",
  left: "stopped, because the job has left its worker, and runs again later",
};

/** The reason of `job.signal`. */
export class Stop extends Error {
  override name = "AbortError";

  constructor(readonly why: keyof typeof STOPS) {
    super(STOPS[why]);
  }
}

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
  /** The early part of its flow's log. */
  archive?: Uint8Array;
  readonly #abort = new AbortController();
  #flow?: Flow;
  #siblings = 0;
  #hasEnded = false;
  #onStop?: () => void;
  /** One for each hook that runs, and then for the function. Each stops the wait for that code. */
  readonly #abandons = new Set<(ending: unknown) => void>();
  #left?: { ending: unknown };
  /** Set while the time limit runs. */
  #timer?: { due: number; cancel(): void };

  constructor(
    readonly app: Registry,
    readonly item: Item,
    private readonly draining: AbortSignal,
    /** What it shares with the watchdog. The fake has none. */
    readonly mark?: Mark,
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

  leave(ending: unknown): Promise<never> {
    this.#warnIfWaiting();
    this.#left = { ending };
    [...this.#abandons].at(-1)?.(ending);
    // Nothing else refers to this promise, so the garbage collector takes the function that awaits it.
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
      if (this.mark) this.mark[LIMIT] = (this.mark[LIMIT] as number) + performance.now() - began;
      if (!this.#hasEnded) this.#stopAfter(Math.max(timer.due - began, this.#timeLeft));
    }
  }

  /** Returns if the job is done. Throws `Stop`, `Wait`, or the job's error. */
  async run(): Promise<void> {
    const ended = Promise.withResolvers<void>();
    const timers: (() => void)[] = [];
    if (this.mark) this.mark[LIMIT] = now() + this.timeLimit;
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
      if (this.#left) this.#abortWith(new Stop("left"));
    }
    // A function that returns because of its signal has not done its work.
    if (this.stopped) throw this.stopped;
  }

  #abortWith(reason: Stop): void {
    this.tolerate(reason);
    quietPipes(() => this.#abort.abort(reason));
  }

  /** The rest of its time limit, as the watchdog sees it. The blocks of other jobs put that off too. */
  get #timeLeft(): number {
    return this.mark ? abortTime(this.mark, this.timeLimit) - now() : 0;
  }

  #stopAfter(ms: number): void {
    this.#timer = undefined;
    if (ms > 0) this.#timer = { due: performance.now() + ms, cancel: after(ms, () => this.#stopAfter(this.#timeLeft)) };
    else this.stop("limit");
  }

  async #withHooks(): Promise<void> {
    const { task, item } = this;
    if (!task?.handler) {
      const what = item.topic ? `for the topic '${item.topic}'` : `'${item.headers.task ?? ""}'`;
      const cure = item.topic ? "or unsubscribe" : "and keep a renamed task's old name until its jobs are done";
      throw new Misfit(`this worker has no task ${what}: start a worker that has it, ${cure}`);
    }
    if (item.saved?.archiveBytes) this.archive = await readArchive(this);
    const job = new Job(this);
    let inner: Promise<void> | undefined;
    const enter = async (depth: number): Promise<void> => {
      const [hook, next] = [this.app.hooks[depth], () => enter(depth + 1)];
      if (!hook) inner ??= this.#untilLeft(() => this.#handle(task, job));
      await (hook ? this.#untilLeft(async () => (hook.aroundJob ? hook.aroundJob(job, next) : next())) : inner)?.catch(
        (error) => {
          // The job goes on later, so this is no failure for the hooks.
          if (!this.#left || !(error instanceof Wait || error instanceof Misfit)) throw error;
        },
      );
    };
    await enter(0);
    if (this.#left) throw this.#left.ending;
    if (!inner) throw new Error("a hook has not called next()");
    await inner;
  }

  /** Ends with this code, or once a call in it leaves. */
  #untilLeft(run: () => Promise<unknown>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#abandons.add(reject);
    run().then(() => resolve(), reject);
    return promise.finally(() => this.#abandons.delete(reject));
  }

  /** A race that `onRace` cannot see shows only now. */
  #warnIfWaiting(): void {
    if (this.#left?.ending instanceof Wait && this.#left.ending.until)
      this.warn("went on during a wait, which does not count: await each call, and give waitFor a timeout in place of a timer");
  }

  async #handle(task: AnyTask, job: Job): Promise<void> {
    // A checkpoint must be checked even if today's code makes no call of a flow. That of a dead letter can be another task's.
    if (this.item.saved && !this.item.source) this.#flow = this.flow;
    try {
      // A failure handler reads the arguments itself, because it runs even if they do not fit.
      const args = await (task.isFailureTask ? readArchive(this, true) : this.#arguments(task));
      this.hasBegun = true;
      const value = await (async () => task.handler?.(args, job))().finally(() => this.#warnIfWaiting());
      await this.#flow?.returned();
      if (this.stopped) throw this.stopped;
      storable("the result", () => this.#keep(task, value));
    } catch (error) {
      throw this.#flow ? this.#flow.log.threw(error) : error;
    }
  }

  async #arguments({ options }: AnyTask): Promise<object> {
    const { body, headers } = this.item;
    const args = argumentsOf(this.item);
    if (!args) throw new Reject("the body is not a JSON object");
    if (headers[BATCH] && !this.item.topic) {
      if (!options.batch) throw new Misfit(`${OTHER_CODE}the job is a batch, but its task lacks { batch: true }`);
      // The worker pushes with its own permissions. The sender can already push to this queue, and have it run any task.
      const queues = [(this.item.source ?? this.item).queue, ...(options.batchQueues ?? [])];
      const allows = (queue = "", name?: string) =>
        queues.includes(queue) || this.app.handled().some((task) => task.name === name && task.queue === queue);
      const parts = partsOf(body, allows);
      const revive = this.app.tasks().find(({ name }) => name === parts.task)?.options.revive;
      await this.flow.children.spawn(BATCH, { ...parts, revive });
      args.results = await this.flow.children.join(readObject(body)?.allow_failures === true);
    }
    try {
      return fitted(args, options, headers[TYPED]);
    } catch (cause) {
      throw new Misfit(`${OTHER_CODE}the arguments do not fit`, { cause });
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
