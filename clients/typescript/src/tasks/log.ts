// A job's function runs from the top at each delivery, and its checkpoint has one entry for each call that it has made.
// This file replays and extends that log, and decides how the run ends. See docs/reference/task-convention.md.

import { is } from "../client/errors.js";
import type { Item, SaveRequest } from "../generated/api.js";
import { MINUTE } from "../time.js";
import { type Checkpoint, type Entry, OTHER_CODE, readCheckpoint, title, writeCheckpoint } from "./checkpoint.js";
import { codeVersion } from "./code.js";
import { firstDue, isWait, Misfit, nextOffer, nextTurn, offerAfter, Reject, refused, Snooze, Wait } from "./endings.js";
import { MAX_SAVED } from "./items.js";
import { Saver } from "./saver.js";
import type { Sender } from "./sender.js";
import { tooLate } from "./signal.js";

const LONGEST_SNOOZE = 10_000;
const NAMED = ["step", "spawn", "fold"];

/** What a flow needs of the worker's attempt. */
export interface Host {
  readonly item: Item;
  readonly signal: AbortSignal;
  readonly task?: { handler?: unknown };
  /** The job has a single attempt. */
  readonly isSingle: boolean;
  /** Its worker has begun a graceful shutdown. */
  readonly isStopping: boolean;
  warn(text: string): void;
  /** Ends the attempt without its function. The promise never settles, so no `catch` takes this for a failed step. */
  leave(wait: Wait): Promise<never>;
  /** Keeps this error from ending the process, although the function has not awaited a promise that it rejects. */
  tolerate(error: unknown): void;
  /** The wait for this call to the cluster does not count against the job's time limit. */
  untimed<T>(call: Promise<T>): Promise<T>;
}

/** The function does not fit a log that other code has written. */
class Mismatch extends Error {}

/** Refuses a call after a failed step, whose error ends the attempt. A loop could catch that error itself for ever. */
class AfterFailure extends Reject {}

export class Log {
  readonly saver: Saver;
  /** Set while a step's function runs, and after it has failed. */
  failedStep?: Entry;
  #stepError?: unknown;
  readonly #saved: Checkpoint;
  readonly #names = new Set<string>();
  #cursor = 0;
  #running?: Entry;
  /** How the run ends, even if the function catches it. */
  #ending?: unknown;
  #code?: string;
  /** How long a checkpoint was that an earlier run could not save. */
  #needed: number;
  /** When the run began, or finished its latest new step. */
  #since = performance.now();

  constructor(
    app: Sender,
    readonly host: Host,
  ) {
    this.saver = new Saver(app.client, host.item, host.signal, (call) => host.untimed(call));
    this.#saved = readCheckpoint(host.item.saved?.checkpoint, offerAfter(firstDue(host.item)));
    // A retry waits again. With the saved timeout, the job would only die again, and fire its failure handler twice.
    if (hasDiedOf(this.#saved.log.at(-1), host.item)) this.#saved.log.pop();
    this.#needed = Math.min(Number(/no space for a checkpoint of (\d+) bytes/.exec(host.item.lastError)?.[1] ?? 0), MAX_SAVED);
  }

  /** The entries from the cursor on. */
  get ahead(): Entry[] {
    return this.#saved.log.slice(this.#cursor);
  }

  get isAtEnd(): boolean {
    return this.#cursor >= this.#saved.log.length;
  }

  /** Makes one call of the job's function. `act` gets its entry, which is new at the end of the log. */
  call<T>(wanted: Entry, act: (entry: Entry) => Promise<T>): Promise<T> {
    const call = async () => {
      const entry = this.#entry(wanted);
      this.#running = entry;
      try {
        const value = await act(entry);
        this.#cursor++;
        if (NAMED.includes(entry.call)) this.#names.add(entry.name);
        return value;
      } catch (error) {
        if (this.failedStep) this.#stepError = error;
        else this.#ending ??= error;
        throw error;
      } finally {
        this.#running = undefined;
      }
    };
    const promise = call();
    // A missing `await` must fail the job, and not end the process.
    promise.catch((error) => {
      if (error === this.#ending || !this.failedStep) this.host.tolerate(error);
    });
    return promise;
  }

  /** Throws unless the function can go on to this. */
  check(what: string): void {
    if (this.#ending instanceof Wait && this.#ending.until) {
      this.#ending = new Reject(
        `the function caught the wait, and went on to ${what}: await each call, and rethrow if isWait(error)`,
      );
    }
    if (this.#running) this.mistake(`${what} comes during ${title(this.#running)}: await these calls one at a time`);
    if (this.#ending) throw this.#ending;
    this.host.signal.throwIfAborted();
  }

  checkFollowUp(): void {
    if (this.#running) this.mistake(`a later run would skip ${title(this.#running)}: note its follow-up outside the step`);
  }

  mistake(message: string): never {
    this.#ending ??= new Reject(message);
    throw this.#ending;
  }

  /** It is a mistake only if this very code has written the log. */
  mismatch(message: string): never {
    if (this.#saved.code !== this.#ownCode) this.#ending ??= new Mismatch(message);
    this.mistake(message);
  }

  /** Takes the entries after the cursor out of the log. `spare` still finds them. */
  setAside(): void {
    const later = this.#saved.log.splice(this.#cursor + 1);
    if (later.length) this.#saved.spare = [...(this.#saved.spare ?? []), ...later];
  }

  takeSpare(name: string): Entry | undefined {
    const { spare = [] } = this.#saved;
    const at = spare.findIndex((entry) => entry.name === name);
    return at < 0 ? undefined : spare.splice(at, 1)[0];
  }

  /** Call it before a new step. If the step must not run now, it throws or never settles. */
  async beginStep(entry: Entry): Promise<void> {
    const { isStopping, isSingle, item } = this.host;
    // It could be dead before another worker gets it.
    const expiresSoon = Number(item.expireTime) < Date.now() + 60 * MINUTE;
    if (isStopping && !isSingle && !expiresSoon && this.#saved.log.some(({ call }) => call === "step")) {
      const wait = new Wait();
      this.#ending = wait;
      return this.host.leave(wait);
    }
    const needed = this.#needed;
    this.#needed = 0;
    if (!needed && this.#saved.mismatch === undefined) return;
    // The padding asks for the space first, so that the step does not run again and again until its value fits.
    const checkpoint = this.#written();
    await this.send(title(entry), { checkpoint: checkpoint.length < needed ? pad(checkpoint, needed) : checkpoint });
  }

  /** Saves the entry at the cursor. */
  async save(entry: Entry, request: SaveRequest = {}, smaller?: Iterator<SaveRequest>): Promise<void> {
    await this.send(title(entry), { ...request, checkpoint: this.checkpointWith(entry) }, smaller);
  }

  /** Saves an entry after which the attempts begin again. */
  async finish(entry: Entry, request: SaveRequest = {}): Promise<void> {
    const { isSingle, item } = this.host;
    await this.save(entry, { ...request, finishedStep: !isSingle });
    if (!isSingle) item.attempts = 1;
    this.#since = performance.now();
  }

  checkpointWith(entry: Entry): Uint8Array {
    if (this.#ending) throw this.#ending;
    this.#saved.log[this.#cursor] = { ...entry };
    const checkpoint = this.#written();
    if (checkpoint.length > MAX_SAVED)
      this.mistake(
        `with ${title(entry)}, the checkpoint has over 64 KiB: make a step for each chunk and save ids, or use job.spawn`,
      );
    return checkpoint;
  }

  /** Without space it ends the run. That frees the worker, which may be the one that must make space. */
  async send(what: string, request: SaveRequest, smaller?: Iterator<SaveRequest>): Promise<void> {
    const { item, isSingle } = this.host;
    const soon = Math.min(nextOffer(item) ?? Infinity, LONGEST_SNOOZE);
    const refusal = await this.host.untimed(this.saver.save(request, smaller, isSingle)).catch((error) => {
      if (isSingle || !is(error, "RESOURCE_EXHAUSTED")) throw refused(what, error);
      const { length = 0 } = request.checkpoint ?? item.saved?.checkpoint ?? {};
      throw new Snooze(soon, `no space for a checkpoint of ${length} bytes: ${error.message}`);
    });
    if (!refusal) return;
    const { live } = this.saver.children;
    if (live) throw new Wait({ wait: Math.floor(live / 2) });
    const { queue = request.children?.[0]?.queue, setting } = refusal.metadata;
    const delay = is(refusal, "QUEUE_AT_LIMIT") && setting !== "flows" ? nextOffer(item) : Math.max(soon, nextTurn(this.#since));
    const why = `no child fits into '${queue}': ${refusal.message}`;
    throw delay ? new Snooze(delay, why) : new Error(why);
  }

  /** The function has ended with this wait. Throws how to release the job if it cannot wait. */
  async wait(until: NonNullable<Wait["until"]>): Promise<void> {
    const checkpoint = this.#saved.mismatch === undefined ? undefined : this.#written();
    await this.send("the wait", { ...until, checkpoint });
  }

  /** The function has thrown this. Returns what ends the run. */
  async threw(error: unknown): Promise<unknown> {
    if (this.#ending instanceof AfterFailure) return this.#stepError;
    if (this.#ending instanceof Wait && this.#ending.until && !isWait(error))
      return new Reject("the function caught the wait, and failed", { cause: error });
    return this.#ending instanceof Mismatch ? this.#awaitOtherCode(this.#ending.message) : (this.#ending ?? error);
  }

  async #awaitOtherCode(difference: string): Promise<Error> {
    const saved = this.#saved;
    if (saved.mismatch === undefined) {
      saved.mismatch = Math.floor(Date.now() / 1000);
      // A checkpoint makes the cluster forget the wait.
      const { state, endTime } = this.host.item.saved?.waitFor ?? {};
      if (state)
        Object.assign(saved.log.at(-1) ?? {}, state === "STATE_TIMED_OUT" ? { timed_out: true } : { until: endTime?.getTime() });
      // If this fails, the day begins at a later run.
      await this.saver.save({ checkpoint: writeCheckpoint(saved) }).catch(() => {});
    }
    const delay = offerAfter(saved.mismatch * 1000);
    if (delay) return new Misfit(OTHER_CODE + difference, { delay });
    return new Reject(`no worker with other code has come in a day: ${difference}`);
  }

  get #ownCode(): string {
    this.#code ??= codeVersion(this.host.task?.handler);
    return this.#code;
  }

  /** The checkpoint of a run that fits the whole log. */
  #written(): Uint8Array {
    return writeCheckpoint(Object.assign(this.#saved, { code: this.#ownCode, mismatch: undefined }));
  }

  #entry(wanted: Entry): Entry {
    const [what, entry] = [title(wanted), this.#saved.log[this.#cursor] ?? wanted];
    if (this.#ending instanceof Reject) this.host.warn(`has failed, so ${what} does not run: to act on a failure, use onFailure`);
    this.check(what);
    if (this.failedStep && title(this.failedStep) !== what) {
      const why = `skips ${what}, because ${title(this.failedStep)} has failed: catch that error inside the step, or use onFailure`;
      this.host.warn(why);
      this.#ending = new AfterFailure(`the job ${why}`);
      throw this.#ending;
    }
    if (NAMED.includes(wanted.call) && this.#names.has(wanted.name))
      this.mistake(`the name '${wanted.name}' is used twice: give each call its own, such as one with the loop's index`);
    if (title(entry) !== what)
      this.mismatch(`code changed: the function calls ${what} where an earlier run called ${title(entry)}`);
    return entry;
  }
}

/** Whether the job was retried after this wait's timeout. The error of a join can quote that of a child. */
function hasDiedOf(wait: Entry | undefined, { attempts, lastError }: Item): boolean {
  if (!wait?.timed_out || attempts !== 1) return false;
  return lastError.includes(tooLate(wait.name)) && !lastError.includes("of its children failed");
}

function pad(data: Uint8Array, length: number): Uint8Array {
  const padded = new Uint8Array(length).fill(0x20);
  padded.set(data);
  return padded;
}
