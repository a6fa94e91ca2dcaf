import { setMaxListeners } from "node:events";
import { hostname } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Caller, Client } from "../client/client.js";
import { CallError, is, isOutage, isWorkerOutage, lacksPlace } from "../client/errors.js";
import { checkOptions } from "../client/settings.js";
import { defaultQueues } from "../tasks/declare.js";
import { causes, Recovery, Reject, Retry, Wait } from "../tasks/endings.js";
import { chunks, MAX_JOBS, MAX_QUEUES, oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { after, type Duration, MINUTE, millis, onAbort, within } from "../time.js";
import { Attempt, GRACE, Stop } from "./attempt.js";
import { blocksOf, isSuspect } from "./blame.js";
import { Declarer } from "./declarer.js";
import { Keeper } from "./keeper.js";
import { Leftovers, outliveReaders } from "./leftovers.js";
import { claim, DONE, NOT_BEGUN, now, ONCE, RUNNING, runAs, STATE, withSubprocess } from "./marks.js";
import { isFault, judge, readable, STILL_RUNS, traceback } from "./outcome.js";
import { Pace } from "./pace.js";
import { Settler } from "./settler.js";
import { onSignals } from "./signals.js";
import { Tracebacks } from "./tracebacks.js";

// A stopping worker lets its Receive end, because a response that crosses a cancel would cost its jobs an attempt.
const WAIT = 2000;
const LAST_CALL = 3000;
// The wait of a Receive that does not name all queues.
const POLL = 500;
// How long a suspect waits for other jobs, and then how long they wait for it. Either may never end.
const CLEARING = 30_000;
// The delay of a job that this worker leaves to another.
const PASS_ON = 5000;
// Once receives have had places to wait for this long, a refusal is news again.
const WARN_AFTER = 5 * MINUTE;
// A worker carries this many hung functions for each slot but one. One job counts for no more, so its retries cannot end a worker.
const HANGS_PER_SLOT = 4;
// How long running jobs have to finish once too many functions hang. One may never end.
const STUCK_PATIENCE = 10 * MINUTE;

export interface WorkOptions {
  /** How many jobs run at once. Functions that hang do not count, but about four times as many end the worker. Default: 8. */
  concurrency?: number;
  /** Only these queues, and earlier ones first. Default: those of all tasks with handlers, in turns. */
  queues?: readonly string[];
  /** How soon another worker takes over if this one dies: 1 s to 12 h. Default: each queue's setting. */
  lease?: Duration;
  /** How operators see this worker. Default: `host:pid`. */
  name?: string;
  /** While all its jobs fail, the worker pauses for up to this long before each. Default: no pause. */
  maxBackoff?: Duration;
  /** Whether it stores what the app declares, and with the app's `name` undoes older releases. Default: true. */
  declare?: boolean;
  /** Returns once no job runs and none is ready. */
  untilEmpty?: boolean;
  /** Begins a graceful shutdown. With it, the worker leaves SIGTERM and SIGINT to you. */
  signal?: AbortSignal;
  /** Also stops the running jobs, as a second SIGTERM does. */
  force?: AbortSignal;
  /** How long jobs have to finish in a graceful shutdown. Then they are stopped, as by `force`. Default: no limit. */
  shutdownTimeout?: Duration;
  /** How long a job without a `timeLimit` can block the event loop before the process ends: from 1 s. Default, or 0: no limit. */
  maxBlock?: Duration;
  /** The `HOST:PORT` at which it answers `/livez` and `/readyz` over HTTP. By default it does not listen. */
  health?: string;
}

const OPTIONS = [
  "concurrency",
  "queues",
  "lease",
  "name",
  "maxBackoff",
  "declare",
  "untilEmpty",
  "signal",
  "force",
  "shutdownTimeout",
  "maxBlock",
  "health",
];

/** The app, with another client. */
export function withClient(app: Registry, client: Caller): Registry {
  // Its methods use private fields, so they need the app itself.
  const bound = (value: unknown) => (typeof value === "function" ? value.bind(app) : value);
  return new Proxy(app, { get: (_, name) => (name === "client" ? client : bound(Reflect.get(app, name))) });
}

/** The app, with calls that end at the signal. In an outage they would keep the process alive until their timeouts. */
function endingWith(app: Registry, signal: AbortSignal): Registry {
  return withClient(app, {
    call: (method, request, options) => app.client.call(method, request, { signal, ...options }),
    close() {},
  });
}

/** What the fake of tests adds to a worker. */
interface Fixture {
  /** Gets the error of each attempt that fails. */
  onError(error: unknown): void;
  /** Is asked when `untilEmpty` would end the worker. Returns whether it has made a job of these queues ready. */
  findsMore(queues: readonly string[]): boolean;
}

/** When to receive, and how to end. */
export class Worker {
  readonly #queues: string[];
  readonly #concurrency: number;
  readonly #name: string;
  readonly #shutdownTimeout: number;
  readonly #maxBlock: number;
  readonly #pace: Pace;
  readonly #settler: Settler;
  readonly #declarer: Declarer;
  readonly #tracebacks: Tracebacks;
  /** The fake has no leases to keep. */
  readonly #keeper?: Keeper;
  /** By lease, from the delivery until the ending is stored. */
  readonly #held = new Map<bigint, Attempt>();
  /** Functions that go on although their attempts are over. They take no slots. */
  readonly #stuck = new Set<Attempt>();
  readonly #draining = new AbortController();
  readonly #ended = new AbortController();
  #changed = Promise.withResolvers<void>();
  /** The latest suspect that has begun. */
  #suspect?: Attempt;
  #receiving?: Promise<unknown>;
  #cancelDeadline?: () => void;
  #isForced = false;
  /** Whether the shutdown can have ended subprocesses of jobs: Ctrl-C and systemd signal those too. */
  #isInterrupted = false;
  /** Until a Receive is answered, a refusal of the worker ends it: its deploy must fail. */
  #wasAccepted = false;
  /** When a Receive last found no place to wait. */
  #crowded = -Infinity;
  #failure?: unknown;

  constructor(
    private readonly app: Registry,
    private readonly options: WorkOptions,
    private readonly fixture?: Fixture,
  ) {
    checkOptions(options, OPTIONS);
    if (typeof options.queues === "string") throw new TypeError("queues must be an array");
    this.#queues = [...new Set(options.queues ?? defaultQueues(app))];
    this.#concurrency = options.concurrency ?? 8;
    this.#name = options.name ?? `${hostname().slice(0, 80)}:${process.pid}`;
    if (!app.handled().length || !this.#queues.length) throw new TypeError("a worker needs a task with a handler, and a queue");
    if (!Number.isInteger(this.#concurrency) || this.#concurrency < 1)
      throw new RangeError("concurrency is a whole number from 1");
    this.#shutdownTimeout = millis(options.shutdownTimeout ?? Infinity);
    this.#maxBlock = millis(options.maxBlock ?? 0) || Infinity;
    if (this.#maxBlock < 1000) throw new RangeError('maxBlock is at least "1s", or 0 for no limit');
    setMaxListeners(0, this.#ended.signal);
    this.#pace = new Pace(millis(options.maxBackoff ?? 0), app.logger);
    const bounded = endingWith(app, this.#ended.signal);
    this.#settler = new Settler(bounded, this.#draining.signal, this.#ended.signal, () => this.#wake());
    this.#declarer = new Declarer(bounded, [...this.#queues], options.declare ?? true);
    this.#tracebacks = new Tracebacks(app);
    if (!(app.client instanceof Client)) return;
    this.#keeper = new Keeper(app.client, {
      onStop: (lease, why) => this.stopJob(lease, why),
      onOverdue: (lease) => {
        const attempt = this.#held.get(lease);
        // It goes on, because no lease ends while the whole cluster is down.
        if (attempt?.running) attempt.warn("has had no renewal for two thirds of its lease: another worker may run it too");
      },
      onDenial: (error) => this.#settler.warn(error),
      onCrash: (error) => {
        this.#failure ??= error;
        this.#force();
      },
    });
  }

  async run(): Promise<void> {
    const { signal, force } = this.options;
    const leftovers = new Leftovers();
    const mindReaders = signal ? undefined : outliveReaders();
    let hasSignal = false;
    const onSignal = (name: unknown) => {
      hasSignal = true;
      // Those of execSync are not known.
      this.#isInterrupted = name === "SIGINT";
      this.app.logger.info("finishing the running jobs; another signal stops them");
      this.#drain();
    };
    const listeners = [
      signal ? onAbort(signal, () => this.#drain()) : onSignals(onSignal, () => this.#force()),
      onAbort(force, () => this.#force()),
      onAbort(this.#draining.signal, () => {
        this.#isInterrupted ||= leftovers.canBeHit;
      }),
    ];

    const work = this.#work()
      .catch((error) => {
        if (!isOutage(error) && error !== this.#draining.signal.reason) this.#failure ??= error;
      })
      .finally(() => this.#drain());
    await new Promise<void>((resolve) => onAbort(this.#draining.signal, resolve));
    const hopeless = this.#untilIdleAndCutOff();
    await within(WAIT + LAST_CALL, Promise.race([work, hopeless]));
    const leaving = within(LAST_CALL, Promise.race([this.#declarer.leave(), hopeless]));
    await this.#until(() => !this.#held.size || this.#isForced);
    await this.#until(() => !this.#held.size, GRACE + LAST_CALL);
    await Promise.all([leaving, this.#tracebacks.close()]);

    this.#ended.abort(new CallError("the worker has ended", "CANCELED", "CLOSED", "unknown"));
    for (const forget of listeners) forget();
    this.#cancelDeadline?.();
    await this.#keeper?.close();
    leftovers.close();
    // The worker took the signal that would have ended the process.
    if (hasSignal) leftovers.letProcessEnd(this.app.logger);
    else mindReaders?.();
    if (this.#failure) throw this.#failure;
    if (this.#stuck.size) throw this.#stuckError();
  }

  /** Never returns if the cluster answers. A Receive that fails cannot show that: it is tried again until its timeout. */
  async #untilIdleAndCutOff(): Promise<void> {
    const { client } = this.app;
    if (!(client instanceof Client)) return new Promise(() => {});
    const asking = client.call("GetQueue", { queue: this.#queues[0] }, { signal: this.#ended.signal });
    const isAnswered = await within(client.settings.failoverAfter + POLL, asking).catch((error) => !isOutage(error));
    if (isAnswered || this.#held.size) return new Promise(() => {});
  }

  #stuckError(): Error {
    const tasks = [...new Set(Array.from(this.#stuck, ({ task }) => task?.name))].join(", ");
    return new Error(`functions ignore job.signal, in the tasks ${tasks}: only the end of the process stops them`);
  }

  /** The leases of the jobs that it holds. */
  get leases(): bigint[] {
    return [...this.#held.keys()];
  }

  /** Stops the job that has this lease, if this worker holds it. */
  stopJob(lease: bigint, why: "lost" | "cancelled"): void {
    this.#held.get(lease)?.stop(why);
  }

  get #isDraining(): boolean {
    return this.#draining.signal.aborted;
  }

  get #isStuck(): boolean {
    const byJob = Map.groupBy(this.#stuck, ({ item }) => `${item.id} ${item.queue}`);
    const count = [...byJob.values()].reduce((sum, { length }) => sum + Math.min(length, HANGS_PER_SLOT), 0);
    return count > HANGS_PER_SLOT * (this.#concurrency - 1);
  }

  /** How many slots are free. */
  get #spare(): number {
    return this.#concurrency - this.#held.size + this.#settler.acks.length;
  }

  #drain(): void {
    if (this.#isDraining) return;
    this.#draining.abort();
    this.#keeper?.tell({ isStopping: true, stopAt: now() + this.#shutdownTimeout });
    if (this.#shutdownTimeout < Infinity) this.#cancelDeadline = after(this.#shutdownTimeout, () => this.#force(true));
    this.#wake();
  }

  #force(isTimeout = false): void {
    if (isTimeout && !this.#isForced && this.#held.size)
      this.app.logger.warn("the shutdown timeout has passed: stopping the running jobs");
    this.#isForced = true;
    this.#drain();
    for (const attempt of this.#held.values()) attempt.stop("forced");
    this.#keeper?.tell({ stopAt: now() });
    this.#wake();
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async #until(holds: () => boolean, most = Infinity): Promise<void> {
    const end = performance.now() + most;
    while (!holds() && performance.now() < end) await within(end - performance.now(), this.#changed.promise);
  }

  async #work(): Promise<void> {
    const { acks, blocked } = this.#settler;
    this.#keeper?.watch(this.#maxBlock);
    if (this.#keeper && this.options.health)
      this.app.logger.info(`health probe at ${await this.#keeper.serveHealth(this.options.health)}`);
    const noteOutage = (error: unknown) => {
      this.#keeper?.tell({ cannotBegin: isOutage(error) });
      throw error;
    };
    const { signal } = this.#draining;
    await this.#settler.persist(() => this.#declarer.begin(signal).catch(noteOutage), signal, isOutage);
    this.#keeper?.tell({ cannotBegin: false });
    if (this.#keeper)
      this.app.logger.info(`worker ${this.#name} runs up to ${this.#concurrency} jobs of ${this.#queues.join(", ")}`);
    void this.#declarer.keep(signal, () => this.#wake());
    // The turn lets all jobs that end together share the next Receive.
    for (let suspect: Attempt | undefined; !this.#isDraining; await nextTurn()) {
      if (this.#isStuck) {
        await this.#awaitUnstuck();
        continue;
      }
      // A job that waits for space lends its slot to other queues: this can be the full one's only worker.
      const stalled = new Set(Array.from(blocked, ({ item }) => item.queue));
      const spare = this.#spare;
      const { held } = this.#declarer;
      const open = this.#queues.filter((it) => !held.includes(it));
      const [queues, free] = spare > 0 ? [open, spare] : [open.filter((it) => !stalled.has(it)), spare + blocked.size];
      if (free <= 0 || !queues.length || this.#pace.rest) {
        await within(this.#pace.rest || Infinity, this.#changed.promise);
        continue;
      }
      const wasIdle = !this.#held.size;
      // Suspects come in a row, and all but one of a Receive would go back.
      const receiving = this.#receive(queues, suspect || this.#pace.pause ? 1 : Math.min(free, MAX_JOBS));
      this.#receiving = receiving.catch(() => {});
      const received = await receiving;
      if (received) this.#wasAccepted = true;
      let attempts = received ?? [];
      this.#stopEarlier(attempts);
      for (const attempt of attempts) this.#held.set(attempt.item.lease, attempt);
      if (this.#hasSuspect) attempts = await this.#passOnFragile(attempts);
      suspect = attempts.find(({ item, isSpent }) => isSuspect(item) && !isSpent);
      if (suspect) await this.#isolate(suspect, attempts);
      else for (const attempt of attempts) void this.#start(attempt);
      if (received?.length === 0 && this.options.untilEmpty) {
        const isHeldBack = open.length < this.#queues.length;
        if (wasIdle && !isHeldBack && !this.fixture?.findsMore(this.#queues)) return;
        if ((this.#held.size || isHeldBack) && !acks.length) await within(POLL, this.#changed.promise);
      }
    }
  }

  /** Throws if the worker has to end. Until then this is no shutdown: its timeout would stop healthy jobs. */
  async #awaitUnstuck(): Promise<void> {
    const { logger } = this.app;
    const plan = "the worker takes no more jobs, and ends once its running jobs are done, or in 10 minutes";
    logger.error(oneLine(`${plan}: ${this.#stuckError().message}`));
    this.#keeper?.tell({ isStuck: true });
    // A job that waits for space gives up only at a shutdown.
    const isOver = () => !this.#isStuck || this.#isDraining || this.#held.size === this.#settler.blocked.size;
    await this.#until(isOver, STUCK_PATIENCE);
    // A stop would kill such a job, and its time limit bounds the wait.
    const isSpared = (it: Attempt) => it.isSingle && it.timeLimit < Infinity && !this.#settler.blocked.has(it);
    await this.#until(() => isOver() || ![...this.#held.values()].some(isSpared));
    if (this.#isDraining) return;
    if (this.#isStuck) {
      this.#force();
      throw this.#stuckError();
    }
    logger.info("a function that hung has ended, so the worker takes jobs again");
    this.#keeper?.tell({ isStuck: false });
  }

  /** Returns nothing in an outage, or while the cluster has no memory for more leases. */
  async #receive(all: string[], maxItems: number): Promise<Attempt[] | undefined> {
    const parts = [...chunks(all, MAX_QUEUES)];
    if (!this.options.queues) this.#queues.push(...this.#queues.splice(0, 1));
    try {
      for (const queues of parts) {
        const { items, marks } = await this.#settler.carry((acks) => {
          const isBrief = acks.length || this.options.untilEmpty || queues !== parts.at(-1);
          const wait = isBrief ? 0 : queues.length === this.#queues.length ? WAIT : POLL;
          const request = { queues, maxItems, acks, wait, leaseDuration: this.options.lease, worker: this.#name };
          return this.#keeper?.receive(request) ?? this.app.client.call("Receive", request);
        });
        if (items.length) return items.map((item, n) => new Attempt(this.app, item, this.#draining.signal, marks?.[n]));
      }
      return [];
    } catch (error) {
      // The replica has found no job, and the client has paused.
      if (lacksPlace(error, "waits")) {
        if (performance.now() > this.#crowded + WARN_AFTER)
          this.app.logger.warn(oneLine(`receives cannot wait, so they ask for jobs about once a second: ${error}`));
        this.#crowded = performance.now();
        return [];
      }
      if (!(this.#wasAccepted ? isWorkerOutage : isOutage)(error) && !is(error, "RESOURCE_EXHAUSTED")) throw error;
      this.#settler.warn(error);
      return void (await this.#until(() => this.#isDraining, POLL));
    }
  }

  /** A job has one lease at a time. After a cancel and a quick retry, nothing else shows the loss before the next renewal. */
  #stopEarlier(received: Attempt[]): void {
    const ids = new Set(received.map(({ item }) => item.id));
    for (const held of this.#held.values()) {
      const next = ids.has(held.item.id) && received.find(({ item }) => held.isOf(item));
      if (!next) continue;
      held.stop("lost");
      if (held.running) next.earlierLease = held.item.lease;
    }
  }

  /** A crash costs an attempt of each job that the process holds. So it holds no other, and asks for none. */
  async #isolate(suspect: Attempt, received: Attempt[]): Promise<void> {
    this.app.logger.warn(oneLine(`${suspect} may end its worker, so it runs alone`));
    await this.#giveBack(received.filter((attempt) => attempt !== suspect));
    await this.#until(() => this.#held.size === 1 || this.#isDraining, CLEARING);
    this.#suspect = suspect;
    void this.#start(suspect);
    const isOver = () => !this.#hasSuspect || this.#isDraining;
    // With `untilEmpty`, a job that is passed on would be left behind.
    await this.#until(isOver, this.options.untilEmpty ? Infinity : CLEARING);
    if (!isOver()) this.app.logger.warn(oneLine(`${suspect} still runs after 30 s, so other jobs go on beside it`));
  }

  get #hasSuspect(): boolean {
    const suspect = this.#suspect;
    return suspect !== undefined && this.#held.has(suspect.item.lease) && !this.#settler.blocked.has(suspect);
  }

  /** Returns the jobs that can run beside a suspect. Its crash must neither kill a job, nor cost one a third attempt in a row. */
  async #passOnFragile(received: Attempt[]): Promise<Attempt[]> {
    const fragile = received.filter(({ item, isLast }) => isLast || isSuspect(item) || blocksOf(item) > 0);
    await this.#giveBack(fragile, PASS_ON);
    // A backlog of such jobs must not keep the cluster busy.
    if (fragile.length && fragile.length === received.length) await this.#until(() => !this.#hasSuspect, POLL);
    return received.filter((attempt) => !fragile.includes(attempt));
  }

  async #giveBack(attempts: Attempt[], delay?: number): Promise<void> {
    await this.#settler.release(attempts, { ...NOT_BEGUN, delay });
    for (const attempt of attempts) this.#forget(attempt);
  }

  async #start(attempt: Attempt): Promise<void> {
    this.#pace.started();
    const { earlierLease, mark } = attempt;
    // Two attempts must not overlap. The earlier one is stopped, so this takes its grace period at most.
    if (earlierLease) await this.#until(() => !this.#held.has(earlierLease));
    // Each job begins in a turn of its own, so that a blocking one does not use up the time limit of the next.
    await nextTurn();
    if (this.#isDraining || this.#isStuck || attempt.stopped || (mark && !claim(mark))) return this.#giveBack([attempt]);
    try {
      await this.#finish(attempt);
    } catch (caught) {
      const thrown = readable(caught);
      const isLost = attempt.hasFlow && causes(thrown).some((cause) => is(cause, "LEASE_LOST"));
      const error = attempt.stopped ?? (isLost ? new Stop("lost") : await this.#excused(attempt, thrown));
      if (!(error instanceof Wait)) this.fixture?.onError(error);
      if (isFault(error)) this.#pace.failed(attempt.item);
      // With one slot, each attempt of such a job would end another worker.
      const hasHung = attempt.item.attempts > 1 && attempt.item.lastError.includes(STILL_RUNS);
      const hangsAgain = this.#concurrency === 1 && attempt.running && hasHung;
      const release = judge(
        attempt,
        hangsAgain && isFault(error) ? new Reject("it hung twice", { cause: error }) : error,
        this.app.logger,
      );
      // Otherwise this worker's last Receive would get the job again.
      if (this.#isDraining) await within(WAIT, this.#receiving);
      if (release) await this.#settler.release([attempt], release);
      // The stack of a stop is only that of a timer.
      if (release && !release.untried && !release.misfit && !(error instanceof Stop))
        this.#tracebacks.add(attempt.item, traceback(error));
    } finally {
      this.#forget(attempt);
    }
  }

  /** Turns a failure that the shutdown's signal can have caused into a stop, which costs no attempt. */
  async #excused(attempt: Attempt, error: unknown): Promise<unknown> {
    const isChosen = error instanceof Reject || error instanceof Retry;
    if (!attempt.mark || !(isChosen || isFault(error)) || !attempt.hasBegun || attempt.isSingle) return error;
    // A job can turn the end of its subprocess into a Reject or a Retry. The error of execSync names the signal.
    const hasSubprocess = withSubprocess.has(attempt.mark) || causes(error).some((it) => Object(it).signal === "SIGINT");
    if (isChosen && !hasSubprocess && this.#isDraining) return error;
    // After execSync the signal still waits. The event loop reads it between two turns.
    await nextTurn();
    await nextTurn();
    return this.#isInterrupted ? Object.assign(new Stop("forced"), { cause: error }) : error;
  }

  async #finish(attempt: Attempt): Promise<void> {
    try {
      const { mark } = attempt;
      const { attempts, lastError } = attempt.item;
      if (attempt.isSpent) {
        // The cluster counts the delivery of each job that a worker rejects, so the error must explain that number.
        const note = `attempt ${attempts} did not begin, because the task allows only ${attempt.task?.options.maxAttempts}`;
        throw new Reject(`${lastError || "no attempt is left"}; ${note}`);
      }
      if (mark) mark[STATE] = attempt.isSingle ? ONCE : RUNNING;
      // Jobs that begin in one turn of the event loop let no timer run between them.
      this.#keeper?.beat();
      await runAs(mark, () => attempt.run());
      if (mark && attempt.isPlain) mark[STATE] = DONE;
      this.#pace.succeeded();
      await this.#settler.succeed(attempt);
    } catch (error) {
      if (error instanceof Recovery) {
        // An error that the shutdown has caused is not final.
        const excuse = await this.#excused(attempt, error.cause);
        if (excuse !== error.cause) throw excuse;
        await attempt.flow.log.recover(error);
      }
      if (!(error instanceof Wait && error.until)) throw error;
      // Such a follow-up can be the very request for the signal.
      const name = error.until.waitFor?.name;
      if (name && attempt.followUps.count)
        attempt.warn(`waits for '${name}', and sends its follow-ups only when it is done: to send a job now, use job.send`);
      await attempt.flow.log.send("the wait", error.until);
    }
  }

  #forget(attempt: Attempt): void {
    this.#held.delete(attempt.item.lease);
    this.#keeper?.drop(attempt.item.lease, attempt.mark, attempt.running);
    // The fake has one slot, and no other worker takes over from it.
    if (attempt.running && this.#keeper) {
      this.app.logger.error(oneLine(`${attempt} ${STILL_RUNS}`));
      this.#stuck.add(attempt);
      void attempt.running.then(() => this.#stuck.delete(attempt) && this.#wake());
    }
    this.#wake();
  }
}
