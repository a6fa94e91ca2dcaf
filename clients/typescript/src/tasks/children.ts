// Spawns, joins and folds, by docs/reference/task-convention.md.

import type { ChildResult, JoinInput, SaveRequest } from "../generated/api.js";
import { type Entry, keep, kept, skippedAt, title } from "./checkpoint.js";
import { Reject, storable, Wait } from "./endings.js";
import { differingField, InputCheck, numbered } from "./inputs.js";
import { type JobOptions, LABEL, MAX_BYTES, MAX_SAVED, type Outgoing, Parcel } from "./items.js";
import { readObject } from "./json.js";
import type { Log } from "./log.js";
import type { Sender } from "./sender.js";
import { prepared } from "./sending.js";
import { type Revive, revived, unwrap } from "./values.js";

const NO_RESULT =
  "that child was acked plainly, or skipped without a kept result: use allowFailures, or spawn with results: false";
/** No result has a higher number. So a verdict after it needs no permission on the children's queues. */
const AFTER_ALL = Number.MAX_SAFE_INTEGER;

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

/** Results in order. Each `null` is a child that has failed, was acked plainly, or was skipped without a kept result. */
export type Joined<R> = (R | null)[] & { readonly failed: number; readonly skipped: number };

export interface Source<A> extends Pick<SpawnOptions<A>, "window" | "results" | "siblings"> {
  /** The children's task, if they have one in common. */
  task?: string;
  revive?: Revive;
  inputs: Inputs<A>;
  encode(input: A): Outgoing;
}

/** A child, and what changes in the entry once it is sent. */
interface Taken {
  child: Outgoing;
  sent(): Partial<Entry>;
}

interface Spawned extends Pick<Source<unknown>, "task" | "revive"> {
  end: number;
}

/** The children of one run. */
export class Children {
  #nextLabel = 0;
  /** Where the previous join or fold has ended. */
  #joined: { label: number; through: number; bad: number; skipped?: number } = { label: 0, through: 0, bad: 0 };
  /** The spawns since then. Their labels come before `end`. */
  #unjoined: Spawned[] = [];
  #mustKeepResults = false;

  constructor(
    private readonly app: Sender,
    private readonly log: Log,
  ) {}

  get hasUnjoined(): boolean {
    return this.#unjoined.length > 0;
  }

  spawn<A>(name: string, source: Source<A>): Promise<void> {
    return this.log.call({ call: "spawn", name }, (entry) => this.#send(entry, source));
  }

  /** With `task`, all children must be of that task. Without `needsResults`, it only judges by their counts. */
  join(allowFailures: boolean, task?: string, needsResults = true): Promise<unknown[]> {
    const { log } = this;
    return log.call({ call: "join", name: "" }, async (entry) => {
      const other = task && this.#unjoined.find((it) => it.task !== task)?.task;
      if (other) log.mistake(`the join of '${task}' also covers children of '${other}': join those first`);
      if (this.#forgetsVerdict(entry)) entry.through = undefined;
      const isNew = entry.failed === undefined;
      if (isNew && log.saver.children.live) throw new Wait({ wait: 0 });
      if (isNew && this.#unjoined.some(({ revive }) => revive)) entry.revived = true;
      const values: unknown[] = new Array(needsResults ? this.#nextLabel - this.#joined.label : 0);
      let [missing, through] = [values.length, this.#joined.through];
      const lists = values.length > 0;
      entry.lost = undefined;
      for await (const page of lists ? log.saver.results(through) : []) {
        const own = page.filter(({ number }) => number <= (entry.through ?? Infinity));
        for (const { index, value, siblings } of this.#covered(entry, own, this.#unjoined)) {
          values[index ?? values.length] = value;
          missing += siblings - 1;
        }
        through = Number(own.at(-1)?.number ?? through);
        if (own.length < page.length) break;
      }
      if (isNew && needsResults) entry.through = through;
      if (isNew) await this.#judge(entry, lists ? through : AFTER_ALL, { missing: Math.max(missing, 0), allowFailures });
      const { failed = 0, excused = 0 } = entry;
      const skipped = this.#newlySkipped(entry.skipped);
      if (missing > failed) log.mistake("results that an earlier run has joined are lost: see `ftqueue check-bodies`");
      // Types are gone at run time. Only a read shows that the function relies on a result that is missing.
      for (const index of values.keys()) {
        if (index in values) continue;
        const get = () => log.mistake(`result ${index} of its children was read, but ${NO_RESULT}`);
        if (excused && !allowFailures) Object.defineProperty(values, index, { get, enumerable: true, configurable: true });
        else values[index] = null;
      }
      this.#mustKeepResults ||= values.length > 0;
      this.#pass(entry);
      return Object.defineProperties(values, { failed: { value: failed - excused }, skipped: { value: skipped } });
    });
  }

  fold<A, R, T>(
    name: string,
    source: Source<A>,
    initial: T,
    reduce: (value: T, result: R) => T,
    allowFailures: boolean,
  ): Promise<T> {
    const { log } = this;
    return log.call({ call: "fold", name }, async (entry) => {
      if (this.hasUnjoined) throw new Reject(`join the earlier children before ${title(entry)}`);
      if (entry.through === undefined) {
        keep(entry, initial);
        entry.through = this.#joined.through;
        if (this.#mustKeepResults) this.app.logger.warn(`${title(entry)} follows a join, so its results stay until the job ends`);
      }
      this.#forgetsVerdict(entry);
      const { sent = 0, through = 0, failed } = entry;
      if (source.revive && entry.got === undefined) entry.revived = true;
      const spawned = [{ revive: source.revive, end: this.#nextLabel + sent }];
      // The check of the inputs comes first. Code that does not fit must not save, or the checkpoint would pass for its own.
      await this.#send(entry, source, async () => {
        for await (const page of failed === undefined ? log.saver.results(through) : []) {
          let folded = kept(entry) as T;
          for (const { value, siblings } of this.#covered(entry, page, spawned)) {
            folded = reduce(folded, value as R);
            entry.got = (entry.got ?? 0) + 1 - siblings;
          }
          keep(entry, folded);
          entry.through = Number(page.at(-1)?.number ?? entry.through);
          if (page.length) await log.save(entry, { dropResultsThrough: this.#mustKeepResults ? 0 : entry.through });
        }
      });
      if (entry.sent !== sent) throw new Wait({ wait: 0 });
      const missing = Math.max(sent - (entry.got ?? 0), 0);
      const join = { missing, needed: allowFailures ? 0 : missing, allowFailures, hasSiblings: source.siblings };
      if (failed === undefined) await this.#judge(entry, entry.through ?? 0, join);
      this.#pass(entry);
      return kept(entry) as T;
    });
  }

  /** Saves with the first half of these children, with the first quarter, and so on. */
  *#halves(entry: Entry, taken: Taken[], allowSiblings?: boolean): Generator<SaveRequest> {
    for (let count = taken.length >> 1; count; count >>= 1) {
      const parcel = new Parcel();
      for (const { child } of taken.slice(0, count)) parcel.add(child);
      const checkpoint = this.log.checkpointWith({ ...entry, ...taken[count - 1]?.sent(), ended: false });
      yield { checkpoint, children: parcel.batches, allowSiblings };
    }
  }

  /** Checks the inputs that earlier runs have sent, and sends as many more as the window allows. */
  async #send<A>(entry: Entry, source: Source<A>, onceChecked?: () => Promise<void>): Promise<void> {
    const { log } = this;
    const { inputs, encode, window = 10_000, results = true, siblings } = source;
    if (!Number.isSafeInteger(window) || window < 1) log.mistake(`the window of ${title(entry)} must be a whole number from 1`);
    const { sent = 0, checked = Math.max(window, 1000) } = entry;
    const differs = (how: string) =>
      log.mismatch(`the input differs from that of an earlier run of ${title(entry)}, in ${how}: compute it in a step`);
    const check = new InputCheck(checked, entry.fields);
    let [count, end] = [0, Infinity];
    let latest = (): Partial<Entry> => ({ sent: 0 });
    let parcel = new Parcel(MAX_BYTES - MAX_SAVED);
    const taken: Taken[] = [];
    const begin = async () => {
      await onceChecked?.();
      end = sent + Math.max(window - log.saver.children.live, 0);
    };
    const flush = async (ended: boolean) => {
      Object.assign(entry, latest(), { checked, ended });
      const smaller = this.#halves(entry, taken.splice(0), siblings);
      await log.save(entry, { children: parcel.batches, allowSiblings: siblings }, smaller);
      parcel = new Parcel(MAX_BYTES - MAX_SAVED);
    };

    for await (const [index, input] of numbered(inputs, checked, sent - 1)) {
      if (index >= sent && entry.ended) differs(`its length, which was ${sent}`);
      if (index === sent) await begin();
      if (index === end) {
        if (parcel.count) await flush(false);
        throw new Wait({ wait: Math.floor(window / 2) });
      }
      const child = storable(`input ${index} of ${title(entry)}`, () => encode(input));
      if (index >= sent) {
        prepared(this.app, child);
        if (results) child.item.headers[LABEL] = String(this.#nextLabel + index);
        while (!parcel.add(child)) await flush(false);
      }
      [count, latest] = [index + 1, check.add(index, child)];
      if (index >= sent) taken.push({ child, sent: latest });
      const field = count === sent && differingField(entry, latest());
      if (field) differs(`the field '${field}'`);
    }
    if (count < sent) differs(`its length, which was at least ${sent}`);
    if (count === sent) await begin();
    if (!entry.ended) await flush(true);
    if (results) this.#nextLabel += count;
    this.#unjoined.push({ task: source.task, revive: source.revive, end: this.#nextLabel });
  }

  /** The results of these spawns. That of a sibling has no index. */
  *#covered(
    entry: Entry,
    page: ChildResult[],
    spawns: Spawned[],
  ): Generator<{ index?: number; value: unknown; siblings: number }> {
    for (const { body } of page) {
      if (!body.length) entry.lost = (entry.lost ?? 0) + 1;
      const { child, value = null, typed, siblings = 0 } = readObject(body) ?? {};
      const [, digits, isSibling] = (typeof child === "string" && /^(\d+)(\+?)$/.exec(child)) || [];
      const label = Number(digits);
      const spawn = label >= this.#joined.label && spawns.find(({ end }) => label < end);
      if (!spawn || typeof siblings !== "number") continue;
      const result = revived(unwrap({ value, typed }), entry.revived && spawn.revive, "result");
      yield { index: isSibling ? undefined : label - this.#joined.label, value: result, siblings };
    }
  }

  /** Failed children were retried since the verdict, and no later children depend on it. */
  #forgetsVerdict(entry: Entry): boolean {
    const { live, dead, removed, skipped } = this.log.saver.children;
    const hasChanged = live > 0 || dead + removed + skipped < (entry.bad ?? 0);
    const { failed = 0, excused = 0 } = entry;
    if (failed === excused || !hasChanged || this.log.ahead.slice(1).some(({ call }) => call !== "step")) return false;
    this.log.setAside();
    entry.failed = entry.excused = entry.bad = entry.skipped = undefined;
    return true;
  }

  /** The cluster judges. This run has read the results through the number `after`. */
  async #judge(entry: Entry, after: number, found: JoinInput): Promise<void> {
    const { saver } = this.log;
    const { live, dead, removed, skipped: now } = saver.children;
    const join = { ...found, lost: entry.lost, badBefore: this.#joined.bad, skippedBefore: skippedAt(this.#joined, now) };
    const isClean = after < AFTER_ALL && !(live || dead || removed || now || found.missing);
    const verdict = isClean ? { bad: 0, skipped: 0, failed: 0, excused: 0, error: "" } : await saver.verdict(after, join);
    if (!verdict) throw new Wait({ wait: 0 });
    if (verdict.error) throw new Reject(verdict.error);
    const [bad, skipped, failed, excused] = [verdict.bad, verdict.skipped, verdict.failed, verdict.excused].map(Number);
    await this.log.save(Object.assign(entry, { bad, skipped, failed, excused: excused || undefined }));
  }

  #newlySkipped(skipped = 0): number {
    return Math.max(skipped - skippedAt(this.#joined, skipped), 0);
  }

  #pass({ through = 0, bad = 0, skipped }: Entry): void {
    this.#joined = { label: this.#nextLabel, through, bad, skipped };
    this.#unjoined = [];
  }
}
