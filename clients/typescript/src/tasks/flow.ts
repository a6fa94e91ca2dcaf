// Steps, children and joins, by docs/reference/task-convention.md. A parent's function runs from the top at each delivery,
// and the checkpoint has one entry for each call that it has made.

import { sha256 } from "../client/names.js";
import type { ChildResult, Item, SaveRequest } from "../generated/api.js";
import { clamp } from "../time.js";
import { isWait, nextOffer, Reject, refused, Snooze, storable, Wait } from "./endings.js";
import { type JobOptions, LABEL, MAX_BYTES, MAX_SAVED, type Outgoing, Parcel } from "./items.js";
import { isPlain, read, readObject, write } from "./json.js";
import type { Registry } from "./registry.js";
import { Saver } from "./saver.js";
import { type Fields, pack, unwrap, wrap } from "./values.js";

export type Inputs<A> = Iterable<A> | AsyncIterable<A>;

export interface SpawnOptions<A> extends JobOptions<A> {
  /** The most children that are live at once. Default: 10,000. */
  window?: number;
  /** False for children whose workers only ack, such as those of SQS. */
  results?: boolean;
  /** Lets the children call `job.sibling`. */
  siblings?: boolean;
}

export interface JoinOptions {
  /** Goes on if children have failed, with `null` for their results. By default the parent is then dead. */
  allowFailures?: boolean;
}

/** Results in order, and how many children have failed. */
export type Joined<R> = (R | null)[] & { readonly failed: number };

export interface Source<A> extends Pick<SpawnOptions<A>, "window" | "results" | "siblings"> {
  inputs: Inputs<A>;
  encode(input: A): Outgoing;
}

interface Entry {
  call: "step" | "spawn" | "join" | "fold";
  name: string;
  value?: unknown;
  typed?: string;
  sent?: number;
  checked?: number;
  head?: string;
  last?: string;
  ended?: boolean;
  through?: number;
  got?: number;
  bad?: number;
  failed?: number;
}

/** A child, and the entry once it is sent. */
interface Taken {
  child: Outgoing;
  entry: Entry;
}

export class Flow {
  readonly saver: Saver;
  readonly #log: Entry[];
  readonly #names = new Set<string>();
  #cursor = 0;
  #nextLabel = 0;
  /** Where the previous join or fold has ended. */
  #joined = { label: 0, through: 0, bad: 0 };
  #hasUnjoined = false;
  #mustKeepResults = false;
  #running?: Entry;
  #failedStep?: Entry;
  /** How the run ends, even if the function catches it. */
  #ending?: unknown;

  constructor(
    private readonly app: Registry,
    private readonly item: Item,
    private readonly signal: AbortSignal,
  ) {
    this.saver = new Saver(app.client, item, signal);
    const { flow, log } = item.saved?.checkpoint.length ? (readObject(item.saved.checkpoint) ?? {}) : { flow: 1, log: [] };
    if (flow !== 1 || !Array.isArray(log) || !log.every(isPlain))
      throw new Reject("code changed: the checkpoint has another format");
    this.#log = log as unknown as Entry[];
  }

  progress(done: number, total: number): void {
    // A report such as 0 / 0 must not fail the job.
    if (!Number.isFinite(done) || !Number.isFinite(total) || this.#cursor < this.#log.length) return;
    // The cluster stores whole numbers, so 0.5 of 1 becomes 50 of 100.
    const isWhole = Number.isInteger(done) && Number.isInteger(total);
    const scale = isWhole || total <= 0 || total >= 100 ? 1 : 100 / total;
    const whole = (count: number) => clamp(Math.floor(count * scale + 1e-9) || 0, 0, Number.MAX_SAFE_INTEGER);
    this.saver.report({ done: whole(done), total: whole(total) });
  }

  step<T>(name: string, run: () => T | Promise<T>): Promise<T> {
    return this.#call({ call: "step", name }, async (entry) => {
      if (this.#cursor === this.#log.length) {
        this.#failedStep = entry;
        const value = await run();
        this.#failedStep = undefined;
        keep(entry, value);
        await this.#save(entry);
      }
      return kept(entry) as T;
    });
  }

  spawn<A>(name: string, source: Source<A>): Promise<void> {
    return this.#call({ call: "spawn", name }, (entry) => this.#send(entry, source));
  }

  join(allowFailures: boolean): Promise<unknown[]> {
    return this.#call({ call: "join", name: "" }, async (entry) => {
      const isNew = entry.failed === undefined;
      if (isNew && this.saver.children.live) throw new Wait(0);
      const values: unknown[] = new Array(this.#nextLabel - this.#joined.label).fill(null);
      let [missing, through] = [values.length, this.#joined.through];
      for await (const page of this.saver.results(through)) {
        const own = page.filter(({ number }) => number <= (entry.through ?? Infinity));
        for (const { index, value, siblings } of this.#covered(own, this.#nextLabel)) {
          values[index ?? values.length] = value;
          missing += siblings - 1;
        }
        through = Number(own.at(-1)?.number ?? through);
        if (own.length < page.length) break;
      }
      if (isNew) await this.#judge(Object.assign(entry, { through }), missing, allowFailures);
      if (missing > (entry.failed ?? 0))
        this.#mistake("results that an earlier run has joined are lost: see `ftqueue check-bodies`");
      this.#mustKeepResults ||= values.length > 0;
      this.#pass(entry);
      return Object.defineProperty(values, "failed", { value: entry.failed });
    });
  }

  fold<A, R, T>(
    name: string,
    source: Source<A>,
    initial: T,
    reduce: (value: T, result: R) => T,
    allowFailures: boolean,
  ): Promise<T> {
    return this.#call({ call: "fold", name }, async (entry) => {
      if (this.#hasUnjoined) throw new Reject(`join the earlier children before ${title(entry)}`);
      if (entry.through === undefined) {
        keep(entry, initial);
        entry.through = this.#joined.through;
        if (this.#mustKeepResults) this.app.logger.warn(`${title(entry)} follows a join, so its results stay until the job ends`);
      }
      const { sent = 0, through = 0, failed } = entry;
      for await (const page of failed === undefined ? this.saver.results(through) : []) {
        let folded = kept(entry) as T;
        for (const { value, siblings } of this.#covered(page, this.#nextLabel + sent)) {
          folded = reduce(folded, value as R);
          entry.got = (entry.got ?? 0) + 1 - siblings;
        }
        keep(entry, folded);
        entry.through = Number(page.at(-1)?.number ?? entry.through);
        if (page.length) await this.#save(entry, { dropResultsThrough: this.#mustKeepResults ? 0 : entry.through });
      }
      await this.#send(entry, source);
      if (entry.sent !== sent) throw new Wait(0);
      if (failed === undefined) await this.#judge(entry, sent - (entry.got ?? 0), allowFailures);
      this.#pass(entry);
      return kept(entry) as T;
    });
  }

  checkFollowUp(): void {
    if (this.#running) this.#mistake(`a later run would skip ${title(this.#running)}: note its follow-up outside the step`);
  }

  /** The function has returned. Throws unless the job is done. */
  async returned(): Promise<void> {
    this.#check("the return");
    if (this.#hasUnjoined) await this.join(false);
    const next = this.#log[this.#cursor];
    if (next) throw new Reject(`code changed: the function returns where an earlier run called ${title(next)}`);
  }

  /** The function has thrown this. Returns what ends the run. */
  threw(error: unknown): unknown {
    if (this.#ending instanceof Wait && !isWait(error))
      return new Reject("the function caught the wait, and failed", { cause: error });
    return this.#ending ?? error;
  }

  #check(what: string): void {
    if (this.#ending instanceof Wait) {
      this.#ending = new Reject(
        `the function caught the wait, and went on to ${what}: await each call, and rethrow if isWait(error)`,
      );
    }
    if (this.#running) this.#mistake(`${what} comes during ${title(this.#running)}: await these calls one at a time`);
    if (this.#ending) throw this.#ending;
    this.signal.throwIfAborted();
  }

  #mistake(message: string): never {
    this.#ending ??= new Reject(message);
    throw this.#ending;
  }

  #call<T>(wanted: Entry, act: (entry: Entry) => Promise<T>): Promise<T> {
    const call = async () => {
      const entry = this.#entry(wanted);
      this.#running = entry;
      try {
        const value = await act(entry);
        this.#cursor++;
        if (entry.call !== "join") this.#names.add(entry.name);
        return value;
      } catch (error) {
        if (!this.#failedStep) this.#ending ??= error;
        throw error;
      } finally {
        this.#running = undefined;
      }
    };
    const promise = call();
    // A missing `await` must fail the job, and not end the process.
    promise.catch(() => {});
    return promise;
  }

  #entry(wanted: Entry): Entry {
    const [what, entry] = [title(wanted), this.#log[this.#cursor] ?? wanted];
    this.#check(what);
    if (this.#failedStep && title(this.#failedStep) !== what) {
      this.#mistake(`${what} follows a failure of ${title(this.#failedStep)}: catch that error inside the step`);
    }
    if (wanted.call !== "join" && this.#names.has(wanted.name)) this.#mistake(`the name '${wanted.name}' is used twice`);
    if (title(entry) !== what)
      this.#mistake(`code changed: the function calls ${what} where an earlier run called ${title(entry)}`);
    return entry;
  }

  async #save(entry: Entry, request: SaveRequest = {}, smaller?: Iterator<SaveRequest>): Promise<void> {
    if (this.#ending) throw this.#ending;
    const refusal = await this.saver.save({ ...request, checkpoint: this.#checkpoint(entry) }, smaller).catch((error) => {
      throw refused(title(entry), error);
    });
    if (!refusal) return;
    // This frees the worker, which may be the one that must empty the children's queue.
    const [{ live }, delay] = [this.saver.children, nextOffer(this.item)];
    if (live) throw new Wait(Math.floor(live / 2));
    const why = `no child fits into '${refusal.metadata.queue}': ${refusal.message}`;
    throw delay ? new Snooze(delay, why) : new Error(why);
  }

  #checkpoint(entry: Entry): Uint8Array {
    this.#log[this.#cursor] = { ...entry };
    const checkpoint = write({ flow: 1, log: this.#log });
    if (checkpoint.length > MAX_SAVED) this.#mistake(`with ${title(entry)}, the checkpoint has over 64 KiB`);
    return checkpoint;
  }

  /** Saves with the first half of these children, with the first quarter, and so on. */
  *#halves(taken: Taken[], allowSiblings?: boolean): Generator<SaveRequest> {
    for (let count = taken.length >> 1; count; count >>= 1) {
      const parcel = new Parcel();
      for (const { child } of taken.slice(0, count)) parcel.add(child);
      yield { checkpoint: this.#checkpoint((taken[count - 1] as Taken).entry), children: parcel.batches, allowSiblings };
    }
  }

  /** Checks the inputs that earlier runs have sent, and sends as many more as the window allows. */
  async #send<A>(entry: Entry, { inputs, encode, window = 10_000, results = true, siblings }: Source<A>): Promise<void> {
    if (!Number.isSafeInteger(window) || window < 1) this.#mistake(`the window of ${title(entry)} must be a whole number from 1`);
    const { sent = 0, checked = Math.max(window, 1000) } = entry;
    const end = sent + Math.max(window - this.saver.children.live, 0);
    const differs = () => this.#mistake(`the input differs from that of an earlier run of ${title(entry)}: compute it in a step`);
    const now = { sent: 0, checked, head: "", last: "" };
    let parcel = new Parcel(MAX_BYTES - MAX_SAVED);
    const taken: Taken[] = [];
    const flush = async (ended: boolean) => {
      const smaller = this.#halves(taken.splice(0), siblings);
      await this.#save(Object.assign(entry, now, { ended }), { children: parcel.batches, allowSiblings: siblings }, smaller);
      parcel = new Parcel(MAX_BYTES - MAX_SAVED);
    };

    for await (const [index, input] of numbered(inputs, checked, sent - 1)) {
      if (index >= sent && entry.ended) differs();
      if (index === end) {
        if (parcel.count) await flush(false);
        throw new Wait(Math.floor(window / 2));
      }
      const child = storable(`input ${index} of ${title(entry)}`, () => encode(input));
      if (index >= sent) {
        this.app.hooked(child);
        if (results) child.item.headers[LABEL] = String(this.#nextLabel + index);
        while (!parcel.add(child)) await flush(false);
      }
      now.sent = index + 1;
      now.last = hash(`${child.item.headers.task} ${Buffer.from(identity(child))}`);
      if (index < checked) now.head = hash(now.head + now.last);
      if (index >= sent) taken.push({ child, entry: { ...entry, ...now } });
      if (now.sent === sent && (now.head !== entry.head || now.last !== entry.last)) differs();
    }
    if (now.sent < sent) differs();
    if (!entry.ended) await flush(true);
    if (results) this.#nextLabel += now.sent;
    this.#hasUnjoined = true;
  }

  /** The results whose labels lie between the previous join and `end`. That of a sibling has no index. */
  *#covered(page: ChildResult[], end: number): Generator<{ index?: number; value: unknown; siblings: number }> {
    for (const { body } of page) {
      const { child, value = null, typed, siblings = 0 } = readObject(body) ?? {};
      const [, digits, isSibling] = (typeof child === "string" && /^(\d+)(\+?)$/.exec(child)) || [];
      const label = Number(digits);
      if (label >= this.#joined.label && label < end && typeof siblings === "number") {
        yield { index: isSibling ? undefined : label - this.#joined.label, value: unwrap({ value, typed }), siblings };
      }
    }
  }

  async #judge(entry: Entry, missing: number, allowFailures: boolean): Promise<void> {
    const { live, dead, removed, skipped } = this.saver.listed;
    if (live) throw new Wait(0);
    const bad = dead + removed + skipped;
    const failed = Math.max(missing, bad - this.#joined.bad, 0);
    if (failed && !allowFailures) {
      const silent = failed - Math.max(bad - this.#joined.bad, 0);
      throw new Reject(
        `${failed} of its children failed: ${dead} dead, ${removed} removed, ${skipped} skipped, ${silent} without a result`,
      );
    }
    await this.#save(Object.assign(entry, { bad, failed }));
  }

  #pass({ through = 0, bad = 0 }: Entry): void {
    this.#joined = { label: this.#nextLabel, through, bad };
    this.#hasUnjoined = false;
  }
}

function title({ call, name }: Entry): string {
  return call === "join" ? call : `${call} '${name}'`;
}

function keep(entry: Entry, value: unknown): void {
  // An entry without a value reads as `undefined`, and is shorter.
  const wrapped = value === undefined ? { value, typed: undefined } : storable(title(entry), () => wrap(value));
  Object.assign(entry, wrapped);
}

/** A copy, because the function can go on to change it. */
function kept({ value, typed }: Entry): unknown {
  return unwrap(read(write({ value, typed })) as Entry);
}

/** Release 0.5.0 stored the fields that `parse` strips, so the hashes in its checkpoints cover them. */
function identity({ item, unstripped }: Outgoing): Uint8Array {
  try {
    return unstripped ? write(pack(unstripped as Fields).plain) : item.body;
  } catch {
    return item.body;
  }
}

function hash(text: string): string {
  return sha256(text).slice(0, 16);
}

/** The inputs with their indexes, except those from `skipFrom` to before `skipTo`. Skipping costs no promise if it can. */
async function* numbered<A>(inputs: Inputs<A>, skipFrom: number, skipTo: number): AsyncGenerator<[number, A]> {
  let index = -1;
  const isWanted = () => ++index < skipFrom || index >= skipTo;
  if (Symbol.iterator in inputs) {
    for (const input of inputs) if (isWanted()) yield [index, input];
  } else {
    for await (const input of inputs) if (isWanted()) yield [index, input];
  }
}
