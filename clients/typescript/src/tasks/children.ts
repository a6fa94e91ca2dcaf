// Spawns, joins and folds, by docs/reference/task-convention.md.

import type { ChildResult, JoinInput } from "../generated/api.js";
import { Misfit, OTHER_CODE, Reject, storable, Wait } from "./endings.js";
import { type Entry, keep, kept, skippedAt, title } from "./entry.js";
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
/** Once all children are sent, a later run compares only an array. It calls no function, and reads no iterator. */
export type InputsOf<A> = () => Inputs<A> | Promise<Inputs<A>>;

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
  inputs: Inputs<A> | InputsOf<A>;
  encode(input: A): Outgoing;
}

/** A child, and what changes in the entry once it is sent. */
interface Taken {
  child: Outgoing;
  sent(): Partial<Entry>;
}

/** A spawn of this run. Its labels go from `first` to before `end`, and its results in a join begin at `index`. */
interface Spawned extends Pick<Source<unknown>, "task" | "revive"> {
  first: number;
  end: number;
  index: number;
}

const JOIN: Entry = { call: "join", name: "" };

/** The children of one run. */
export class Children {
  /** How many entries the next four fields follow from. Those that the run has passed over count too. */
  #seen = 0;
  #nextLabel = 0;
  /** False after a spawn of 0.6.0 was passed over: its entry does not tell whether it had labels. */
  #knowsLabels = true;
  #mustKeepResults = false;
  /** The previous join or fold. */
  #joined = JOIN;
  /** What the next join covers: this run's spawns since its last one, the join before them, and the joins between them. */
  #open?: { spawns: Spawned[]; before: Entry; passed: Entry[] };

  constructor(
    private readonly app: Sender,
    private readonly log: Log,
  ) {}

  spawn<A>(name: string, source: Source<A>): Promise<void> {
    return this.log.call({ call: "spawn", name }, async (entry) => {
      const first = this.#label(entry, source);
      await this.#send(entry, source);
      this.#open ??= { spawns: [], before: this.#joined, passed: [] };
      const [index, end] = [countOf(this.#open.spawns), first + labelsOf(entry)];
      this.#open.spawns.push({ task: source.task, revive: source.revive, first, end, index });
    });
  }

  /** With `task`, all children must be of that task. */
  join(allowFailures: boolean, task?: string): Promise<unknown[]> {
    const { log } = this;
    return log.call({ ...JOIN }, async (entry) => {
      this.#catchUp();
      const { spawns = [], before = this.#joined, passed = [] } = this.#open ?? {};
      this.#open = undefined;
      const other = task && spawns.find((it) => it.task !== task)?.task;
      if (other) log.mistake(`the join of '${task}' also covers children of '${other}': join those first`);
      if (this.#forgetsVerdict(entry)) entry.through = undefined;
      const isNew = entry.failed === undefined;
      if (isNew && log.saver.children.live) throw new Wait({ wait: 0 });
      if (isNew && spawns.some(({ revive }) => revive)) entry.revived = true;
      const values: unknown[] = new Array(countOf(spawns));
      let [missing, through] = [values.length, before.through ?? 0];
      const lists = values.length > 0;
      entry.lost = undefined;
      for await (const page of lists ? log.saver.results(through) : []) {
        const own = page.filter(({ number }) => number <= (entry.through ?? Infinity));
        for (const { index, value, siblings } of this.#covered(entry, own, spawns)) {
          values[index ?? values.length] = value;
          missing += siblings - 1;
        }
        through = Number(own.at(-1)?.number ?? through);
        if (own.length < page.length) break;
      }
      const sum = (field: "failed" | "excused") => [...passed, entry].reduce((sum, it) => sum + (it[field] ?? 0), 0);
      if (isNew) {
        const found = { missing: Math.max(missing - sum("failed"), 0), allowFailures, lost: entry.lost };
        await log.save(Object.assign(entry, { through }, await this.#judge(lists ? through : AFTER_ALL, found)));
      }
      const [failed, excused, { skipped = 0 }] = [sum("failed"), sum("excused"), entry];
      if (missing > failed) log.mistake("results that an earlier run has joined are lost: see `ftqueue check-bodies`");
      // Types are gone at run time. Only a read shows that the function relies on a result that is missing.
      for (const index of values.keys()) {
        if (index in values) continue;
        const get = () => log.mistake(`result ${index} of its children was read, but ${NO_RESULT}`);
        if (excused && !allowFailures) Object.defineProperty(values, index, { get, enumerable: true, configurable: true });
        else values[index] = null;
      }
      const newlySkipped = Math.max(skipped - skippedAt(before, skipped), 0);
      return Object.defineProperties(values, { failed: { value: failed - excused }, skipped: { value: newlySkipped } });
    });
  }

  /** At the function's end, joins the children that no join of the log covers. It saves nothing, because nothing follows. */
  async joinRest(): Promise<void> {
    const { entries } = this.log.stored;
    const joined = entries.findLastIndex(({ failed }) => failed !== undefined);
    if (entries.findLastIndex(({ sent }) => sent !== undefined) <= joined) return;
    await this.log.exclusive(JOIN, async () => {
      if (this.log.saver.children.live) throw new Wait({ wait: 0 });
      await this.#judge(AFTER_ALL, {}, entries[joined] ?? JOIN);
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
      if (this.#open) throw new Reject(`join the earlier children before ${title(entry)}`);
      const first = this.#label(entry, source);
      if (entry.through === undefined) {
        keep(entry, initial);
        entry.through = this.#joined.through ?? 0;
        if (this.#mustKeepResults) this.app.logger.warn(`${title(entry)} follows a join, so its results stay until the job ends`);
      }
      if (this.#forgetsVerdict(entry)) log.stored.append(entry);
      const { sent = 0, through = 0, failed } = entry;
      if (source.revive && entry.got === undefined) entry.revived = true;
      const spawned = [{ revive: source.revive, first, end: first + sent, index: 0 }];
      // The check of the inputs comes first. Code that does not fit must not save.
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
      const join = {
        missing,
        needed: allowFailures ? 0 : missing,
        allowFailures,
        hasSiblings: source.siblings,
        lost: entry.lost,
      };
      if (failed === undefined) await log.save(Object.assign(entry, await this.#judge(entry.through ?? 0, join)));
      return kept(entry) as T;
    });
  }

  /** Follows the entries in front of the cursor. */
  #catchUp(): void {
    for (; this.#seen < this.log.cursor; this.#seen++) {
      const entry = this.log.stored.entries[this.#seen] as Entry;
      if (entry.call === "spawn" && entry.first === undefined && entry.sent) this.#knowsLabels = false;
      this.#nextLabel = (entry.first ?? this.#nextLabel) + labelsOf(entry);
      if (entry.call === "join") {
        this.#mustKeepResults ||= (entry.through ?? 0) > (this.#joined.through ?? 0);
        this.#open?.passed.push(entry);
      }
      if (entry.call === "join" || entry.call === "fold") this.#joined = entry;
    }
  }

  /** Returns the label of the entry's first child. */
  #label(entry: Entry, { results = true }: Pick<Source<unknown>, "results">): number {
    this.#catchUp();
    if (entry.first !== undefined) return entry.first;
    if (entry.sent && results && !this.#knowsLabels)
      throw new Misfit(`${OTHER_CODE}code changed: release 0.6.0 stored a spawn before ${title(entry)}: keep it for this job`);
    return Object.assign(entry, { first: this.#nextLabel, unlabelled: results ? undefined : true }).first;
  }

  /** Checks the inputs that earlier runs have sent, and sends as many more as the window allows. */
  async #send<A>(entry: Entry, source: Source<A>, onceChecked?: () => Promise<void>): Promise<void> {
    const { log } = this;
    const { inputs, encode, window = 10_000, siblings: allowSiblings } = source;
    if (!Number.isSafeInteger(window) || window < 1) log.mistake(`the window of ${title(entry)} must be a whole number from 1`);
    if (entry.ended && !Array.isArray(inputs)) return onceChecked?.();
    const { sent = 0, first = 0, checked = Math.max(window, 1000) } = entry;
    const differs = (how: string) => {
      const what = `the input differs from that of an earlier run of ${title(entry)}, in ${how}`;
      throw new Misfit(`${OTHER_CODE}${what}: compute it in a step`);
    };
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
      await log.save(entry, { children: parcel.batches, allowSiblings }, (count) => {
        const [fewer, part] = [new Parcel(), taken.slice(0, count)];
        for (const { child } of part) fewer.add(child);
        const checkpoint = log.stored.checkpoint({ ...entry, ...part.at(-1)?.sent(), ended: false });
        return { checkpoint, children: fewer.batches, allowSiblings };
      });
      taken.length = 0;
      parcel = new Parcel(MAX_BYTES - MAX_SAVED);
    };

    for await (const [index, input] of numbered(typeof inputs === "function" ? await inputs() : inputs, checked, sent - 1)) {
      if (index >= sent && entry.ended) differs(`its length, which was ${sent}`);
      if (index === sent) await begin();
      if (index === end) {
        if (parcel.count) await flush(false);
        throw new Wait({ wait: Math.floor(window / 2) });
      }
      const child = storable(`input ${index} of ${title(entry)}`, () => encode(input));
      if (index >= sent) {
        prepared(this.app, child);
        if (!entry.unlabelled) child.item.headers[LABEL] = String(first + index);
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
      const spawn = spawns.find(({ first, end }) => label >= first && label < end);
      if (!spawn || typeof siblings !== "number") continue;
      const result = revived(unwrap({ value, typed }), entry.revived && spawn.revive, "result");
      yield { index: isSibling ? undefined : spawn.index + label - spawn.first, value: result, siblings };
    }
  }

  /** Failed children were retried since the verdict, and no later children depend on it. */
  #forgetsVerdict(entry: Entry): boolean {
    const { live, dead, removed, skipped } = this.log.saver.children;
    const hasChanged = live > 0 || dead + removed + skipped < (entry.bad ?? 0);
    const { failed = 0, excused = 0 } = entry;
    if (failed === excused || !hasChanged) return false;
    if (this.log.stored.entries.slice(this.log.cursor + 1).some(({ call }) => !["step", "send", "added"].includes(call)))
      return false;
    this.log.takeBack();
    entry.failed = entry.excused = entry.bad = entry.skipped = undefined;
    return true;
  }

  /** The cluster judges. This run has read the results through the number `after`. Returns the counts for the entry. */
  async #judge(after: number, found: JoinInput, before = this.#joined): Promise<Partial<Entry>> {
    const { saver } = this.log;
    const { live, dead, removed, skipped: now } = saver.children;
    const join = { ...found, badBefore: before.bad, skippedBefore: skippedAt(before, now) };
    const isClean = after < AFTER_ALL && !(live || dead || removed || now || found.missing);
    const verdict = isClean ? { bad: 0, skipped: 0, failed: 0, excused: 0, error: "" } : await saver.verdict(after, join);
    if (!verdict) throw new Wait({ wait: 0 });
    if (verdict.error) throw new Reject(verdict.error);
    const [bad, skipped, failed, excused] = [verdict.bad, verdict.skipped, verdict.failed, verdict.excused].map(Number);
    return { bad, skipped, failed, excused: excused || undefined };
  }
}

function labelsOf({ sent = 0, unlabelled }: Entry): number {
  return unlabelled ? 0 : sent;
}

/** How many labels these spawns have. */
function countOf(spawns: Spawned[]): number {
  const { index = 0, first = 0, end = 0 } = spawns.at(-1) ?? {};
  return index + end - first;
}
