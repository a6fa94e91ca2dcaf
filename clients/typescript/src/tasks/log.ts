// A job's function runs from the top at each delivery, and its log has one entry for each call that it has made.
// This file replays and extends that log, and decides how the run ends. See docs/reference/task-convention.md.

import { is } from "../client/errors.js";
import type { Item, SaveRequest } from "../generated/api.js";
import { MINUTE } from "../time.js";
import { Misfit, Mistake, NoRoom, OTHER_CODE, Recovery, Reject, refused, Snooze, Wait } from "./endings.js";
import { type Entry, title } from "./entry.js";
import { failedEntry, isReplayed } from "./failed.js";
import { MAX_SAVED } from "./items.js";
import { onRace } from "./race.js";
import { type Holder, Saver } from "./saver.js";
import { tooLate } from "./signal.js";
import { Stored } from "./stored.js";

const UNIQUE = ["step", "send", "spawn", "fold"];

/** What a flow needs of the worker's attempt. */
export interface Host extends Holder {
  readonly archive?: Uint8Array;
  /** The job has a single attempt. */
  readonly isSingle: boolean;
  readonly isLast: boolean;
  /** Its worker has begun a graceful shutdown. */
  readonly isStopping: boolean;
  warn(text: string): void;
  /** Ends the attempt without its function. The promise never settles, so no `catch` sees it. */
  leave(ending: unknown): Promise<never>;
  /** Keeps this error from ending the process, although the function has not awaited a promise that it rejects. */
  tolerate(error: unknown): void;
}

/** The outcome of a call that throws, and lets the function go on. */
export class Thrown {
  constructor(readonly error: unknown) {}
}

export class Log {
  readonly saver: Saver;
  readonly stored: Stored;
  /** The index of the next entry. During a call, that of its own. */
  cursor = 0;
  /** The latest call, if it is a step that has failed in this run. */
  failed?: { step: Entry; error: unknown };
  /** The index of the last saved entry with each title. */
  readonly #last: Map<string, number>;
  readonly #passed = new Set<string>();
  readonly #names = new Set<string>();
  #running?: Entry;
  /** How the run ends, even if the function catches it. The function does not see a hidden one, such as a wait. */
  #ending?: { error: unknown; isHidden?: boolean };
  /** How long a checkpoint was that an earlier run could not save. */
  #needed: number;

  constructor(readonly host: Host) {
    this.saver = new Saver(host);
    this.stored = new Stored(host.item.saved?.checkpoint, host.archive);
    const { entries } = this.stored;
    // A retry waits again. With the saved timeout, the job would only die again, and fire its failure handler twice.
    if (hasDiedOf(entries.at(-1), host.item)) this.stored.takeBack(entries.length - 1);
    this.#last = new Map(entries.map((entry, at) => [keyOf(entry), at]));
    this.#needed = Math.min(Number(/no space for a checkpoint of (\d+) bytes/.exec(host.item.lastError)?.[1] ?? 0), MAX_SAVED);
  }

  get isAtEnd(): boolean {
    return this.cursor >= this.stored.entries.length;
  }

  /** Makes one call of the job's function. `act` gets its saved entry, or else `wanted`. */
  call<T>(wanted: Entry, act: (entry: Entry, isNew: boolean) => Promise<T | Thrown>): Promise<T> {
    return this.exclusive(wanted, async () => {
      const entry = this.#take(wanted);
      const value = await act(entry, entry === wanted);
      if (this.stored.entries[this.cursor] === entry) this.cursor++;
      if (UNIQUE.includes(wanted.call) && !this.failed) this.#names.add(wanted.name);
      return value;
    });
  }

  /** The same without an entry. An error of `act` ends the run. */
  exclusive<T>(wanted: Entry, act: () => Promise<T | Thrown>): Promise<T> {
    const what = title(wanted);
    let isRaced = false;
    const run = async () => {
      let value: T | Thrown;
      try {
        if (this.#ending?.error instanceof Reject)
          this.host.warn(`has failed, so ${what} does not run: to act on a failure, use onFailure`);
        this.check(what);
        this.#afterFailure(what);
        this.#running = wanted;
        value = await act();
      } catch (error) {
        const cure = "give waitFor a timeout, or use waitForAny";
        if (isRaced && error instanceof Wait && error.until && wanted.call !== "spawn")
          this.#ending ??= {
            error: new Reject(`${what} cannot be in a race, because a wait ends the function: ${cure}`),
            isHidden: true,
          };
        this.#ending ??= { error, isHidden: [Wait, Misfit, Mistake].some((kind) => error instanceof kind) };
        if (this.#ending.isHidden) return this.host.leave(this.#ending.error);
        this.host.tolerate(this.#ending.error);
        throw this.#ending.error;
      } finally {
        if (this.#running === wanted) this.#running = undefined;
      }
      if (value instanceof Thrown) throw value.error;
      return value;
    };
    const promise = run();
    // A missing `await` must fail the job, and not end the process.
    promise.catch(() => {});
    return onRace(promise, () => {
      isRaced = true;
    });
  }

  /** Whether the job has not passed this point without the entry. */
  added(entry: Entry): boolean {
    if (this.#running) this.check(title(entry));
    // Code without the guard can have run the call that it is named after.
    if (!this.#seek(entry) && !this.isAtEnd)
      return UNIQUE.some((call) => (this.#last.get(`${call} '${entry.name}'`) ?? -1) >= this.cursor);
    // The entry of the failed step must come first. The next run asks again.
    if (this.failed) return true;
    if (this.isAtEnd) this.stored.append(entry);
    this.cursor++;
    return true;
  }

  /** Throws unless the function can go on to this. */
  check(what: string): void {
    if (this.#running) this.mistake(`${what} comes during ${title(this.#running)}: await these calls one at a time`);
    if (this.#ending) throw this.#ending.error;
    if (this.host.stopped) throw this.host.stopped;
  }

  /** Ends the run if a return here would lose a signal. */
  async checkReturn(): Promise<void> {
    const isSignalled = this.host.item.saved?.waitFor?.state === "STATE_SIGNALLED";
    const wait = this.stored.entries
      .slice(this.cursor)
      .find((it) => ["wait", "any"].includes(it.call) && (it.value !== undefined || (isSignalled && !it.timed_out)));
    if (!wait) return;
    const cure = `restore that call, with its guard or inside if (!job.added("without ${wait.name}"))`;
    await this.host.leave(new Misfit(`${OTHER_CODE}the function returns before ${title(wait)}, which has got a signal: ${cure}`));
  }

  checkFollowUp(): void {
    if (this.#running) this.mistake(`a later run would skip ${title(this.#running)}: note its follow-up outside the step`);
  }

  mistake(message: string): never {
    this.#ending ??= { error: new Reject(message) };
    throw this.#ending.error;
  }

  /** Takes back the entry at the cursor, and all later ones. */
  takeBack(): void {
    this.stored.takeBack(this.cursor);
    this.#last.clear();
  }

  /** Call it before a new step. It throws if the step must not run now. */
  async beginStep(entry: Entry): Promise<void> {
    const { isStopping, isSingle, item } = this.host;
    // It could be dead before another worker gets it.
    const expiresSoon = Number(item.expireTime) < Date.now() + 60 * MINUTE;
    if (isStopping && !isSingle && !expiresSoon && this.stored.entries.some(({ call }) => call === "step")) throw new Wait();
    if (!this.#needed) return;
    // The padding asks for the space first, so that the step does not run again and again until its value fits.
    const present = this.stored.checkpoint();
    const checkpoint = new Uint8Array(Math.max(this.#needed, present.length)).fill(0x20);
    checkpoint.set(present);
    this.#needed = 0;
    await this.send(title(entry), { checkpoint });
  }

  /** Saves the entry at the cursor. `fewer` makes the request for so many of its children. */
  async save(entry: Entry, request: SaveRequest = {}, fewer?: (count: number) => SaveRequest): Promise<void> {
    if (this.#ending && !request.recovers) throw this.#ending.error;
    for (const each of this.stored.requests(entry, request)) await this.send(title(entry), each, fewer);
  }

  /** Saves an entry after which the attempts begin again. */
  async finish(entry: Entry, request: SaveRequest = {}): Promise<void> {
    const { isSingle, item } = this.host;
    await this.save(entry, { ...request, finishedStep: !isSingle });
    if (!isSingle) item.attempts = 1;
  }

  /** Saves the final error that has ended the run. */
  recover({ step, cause }: Recovery): Promise<void> {
    return this.finish(failedEntry(step, cause), { recovers: true });
  }

  /** Without space it ends the run. That frees the worker, which may be the one that must make space. */
  async send(what: string, request: SaveRequest, fewer?: (count: number) => SaveRequest): Promise<void> {
    const { item, isSingle } = this.host;
    const refusal = await this.host.untimed(this.saver.save(request, fewer, isSingle)).catch((error) => {
      if (isSingle || !is(error, "RESOURCE_EXHAUSTED")) throw refused(what, error);
      const length = ((request.checkpoint ?? item.saved?.checkpoint)?.length ?? 0) + (request.archive?.length ?? 0);
      throw new NoRoom(`no space for a checkpoint of ${length} bytes: ${error.message}`);
    });
    if (!refusal) return;
    const { live } = this.saver.children;
    if (live) throw new Wait({ wait: Math.floor(live / 2) });
    throw new NoRoom(`no child fits into '${refusal.metadata.queue ?? request.children?.[0]?.queue}': ${refusal.message}`);
  }

  /** The function has thrown this. Returns what ends the run. */
  threw(error: unknown): unknown {
    if (this.#ending) return this.#ending.error;
    if (isReplayed(error) && !this.isAtEnd)
      return new Misfit(`${OTHER_CODE}a step's saved error is not caught, ${error}: restore its class, and catch it`);
    return isReplayed(error) ? new Reject("a step has failed for good", { cause: error }) : error;
  }

  /** Only the same step can follow one that has failed. Any other call could undo what the next attempt completes. */
  #afterFailure(what: string): void {
    if (!this.failed || title(this.failed.step) === what) return;
    const { step, error } = this.failed;
    const isFree = error instanceof Snooze || (error instanceof Mistake && !this.host.isSingle);
    if (error instanceof Reject || (this.host.isLast && !isFree)) throw new Recovery(step.name, error);
    this.host.warn(
      `skips ${what}, because ${title(step)} has failed and runs again: to go on at once, throw Reject inside the step`,
    );
    this.#ending = { error, isHidden: true };
    throw error;
  }

  /** Moves the cursor to the next entry of this call, if there is one. */
  #seek(wanted: Entry): Entry | undefined {
    const key = keyOf(wanted);
    for (const last = this.#last.get(key) ?? -1; this.cursor <= last; this.cursor++) {
      const entry = this.stored.entries[this.cursor] as Entry;
      if (keyOf(entry) === key) return entry;
      if (entry.name) this.#passed.add(keyOf(entry));
    }
  }

  #take(wanted: Entry): Entry {
    const { entries, spare } = this.stored;
    const [what, previous, next] = [title(wanted), entries[this.cursor - 1], entries[this.cursor]];
    // The function can try a step several times, and only the last error is saved.
    if (previous?.call === "failed" && title(previous) === what) return previous;
    if (UNIQUE.includes(wanted.call) && this.#names.has(wanted.name))
      this.mistake(`the name '${wanted.name}' is used twice: give each call its own, such as one with the loop's index`);
    const entry = this.#seek(wanted) ?? spare.get(what);
    if (entry) return entry;
    if (this.#passed.has(what))
      throw new Misfit(`${OTHER_CODE}code changed: the function calls ${what} later than an earlier run: restore the order`);
    if (!next) return wanted;
    const [name, old] = [wanted, next].map((it) => it.name || it.call);
    const cure =
      next.call === "added"
        ? "deploy code that has this guard again"
        : `put a new call inside if (job.added("${name}")), or a removed one inside if (!job.added("without ${old}"))`;
    throw new Misfit(`${OTHER_CODE}code changed: the function calls ${what} where an earlier run called ${title(next)}: ${cure}`);
  }
}

function keyOf(entry: Entry): string {
  return entry.call === "added" ? `${entry.value} ${title(entry)}` : title(entry);
}

/** Whether the job was retried after this wait's timeout. The error of a join can quote that of a child. */
function hasDiedOf(wait: Entry | undefined, { attempts, lastError }: Item): boolean {
  if (!wait?.timed_out || attempts !== 1) return false;
  return lastError.includes(tooLate(wait.name)) && !lastError.includes("of its children failed");
}
