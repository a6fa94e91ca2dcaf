// The calls that a job's function can make: steps, sends, progress and waits here, and the others in children.ts.

import type { Signal as Sent, SignalWaitInput } from "../generated/api.js";
import { clamp, LONGEST_DELAY, MINUTE } from "../time.js";
import { Children } from "./children.js";
import { Misfit, OTHER_CODE, storable, Wait } from "./endings.js";
import { type Entry, keep, kept, title } from "./entry.js";
import { errorOf } from "./failed.js";
import type { Outgoing } from "./items.js";
import { type Host, Log, Thrown } from "./log.js";
import type { Sender } from "./sender.js";
import { prepared } from "./sending.js";
import { plainValue, type Signal, tooLate, typedValue, WaitTimeout } from "./signal.js";

/** How long a signal that does not fit waits for other code. */
const SIGNAL_PATIENCE = 60 * MINUTE;
const MOST_SIGNALS = 8;

export class Flow {
  readonly log: Log;
  readonly children: Children;
  /** Of the signal that the latest wait has returned. */
  sender = "";
  readonly #unread: Set<Sent>;
  /** How often this run has asked `added`, by name. */
  readonly #asked = new Map<string, number>();

  constructor(
    private readonly app: Sender,
    private readonly host: Host,
  ) {
    this.log = new Log(host);
    this.children = new Children(app, this.log);
    this.#unread = new Set(host.item.saved?.signals);
  }

  progress(done: number, total: number): void {
    // A report such as 0 / 0 must not fail the job.
    if (!Number.isFinite(done) || !Number.isFinite(total) || !this.log.isAtEnd) return;
    // The cluster stores whole numbers, so 0.5 of 1 becomes 50 of 100.
    const isWhole = Number.isInteger(done) && Number.isInteger(total);
    const scale = isWhole || total <= 0 || total >= 100 ? 1 : 100 / total;
    const whole = (count: number) => clamp(Math.floor(count * scale + 1e-9) || 0, 0, Number.MAX_SAFE_INTEGER);
    this.log.saver.report({ done: whole(done), total: whole(total) });
  }

  added(name: string): boolean {
    this.#asked.set(name, (this.#asked.get(name) ?? 0) + 1);
    return this.log.added({ call: "added", name, value: this.#asked.get(name) });
  }

  step<T>(name: string, run: () => T | Promise<T>): Promise<T> {
    const { log } = this;
    return log.call({ call: "step", name }, async (step, isNew) => {
      if (!isNew) return step.call === "failed" ? new Thrown(errorOf(step)) : (kept(step) as T);
      log.failed = undefined;
      await log.beginStep(step);
      let value: T;
      try {
        value = await run();
      } catch (error) {
        log.failed = { step, error };
        return new Thrown(error);
      }
      keep(step, value);
      await log.finish(step);
      return kept(step) as T;
    });
  }

  send(name: string, encode: () => Outgoing): Promise<void> {
    return this.log.call({ call: "send", name, value: null }, async (entry, isNew) => {
      if (!isNew) return;
      const { queue, item } = prepared(this.app, storable(title(entry), encode));
      await this.log.finish(entry, { children: [{ queue, items: [item] }], detached: true });
    });
  }

  /** The entry of a `wait` has only the value, and that of `any` also the signal's name. */
  waitFor<T>(call: "wait" | "any", signals: Signal<unknown>[], timeout?: number): Promise<T> {
    const [name = "", ...otherNames] = signals.map((signal) => signal.name);
    return this.log.call({ call, name }, async (entry, isNew) => {
      if (!name || signals.length > MOST_SIGNALS) this.log.mistake(`waitForAny takes 1 to ${MOST_SIGNALS} signals`);
      await this.#await(entry, isNew, { otherNames, timeout }, signals);
      this.sender = entry.sender ?? "";
      if (entry.timed_out) {
        const late = new WaitTimeout(tooLate(name) + otherNames.map((other) => `, nor has '${other}'`).join(""));
        this.host.tolerate(late);
        return new Thrown(late);
      }
      const got = call === "any" ? Object(kept(entry)) : { signal: name, value: kept(entry) };
      try {
        const signal = signals.find((each) => each.name === got.signal);
        if (!signal) throw new Error(`the function does not wait for '${got.signal}'`);
        const value = typedValue(signal, got.value);
        return (call === "any" ? { name: signal.name, value } : value) as T;
      } catch (error) {
        throw new Misfit(`${OTHER_CODE}code changed: the value of ${title(entry)} no longer fits: ${error}`);
      }
    });
  }

  sleep(end: Pick<SignalWaitInput, "timeout" | "endTime">): Promise<void> {
    return this.log.call({ call: "sleep", name: "" }, (entry, isNew) => this.#await(entry, isNew, end));
  }

  /** The function has returned. Throws unless the job is done. */
  async returned(): Promise<void> {
    this.log.check("the return");
    // The log of a dead letter can be another task's.
    if (!this.log.cursor && this.host.item.source) return;
    await this.log.checkReturn();
    await this.children.joinRest();
  }

  /** Returns once the entry has its outcome. */
  async #await(entry: Entry, isNew: boolean, wait: SignalWaitInput, signals: Signal<unknown>[] = []): Promise<void> {
    const { log } = this;
    const { name, until } = entry;
    if (entry.timed_out || entry.value !== undefined) return;
    if (Number(wait.timeout) > LONGEST_DELAY) log.mistake(`${title(entry)} can take up to 366 days`);
    const begun = isNew ? undefined : this.host.item.saved?.waitFor;
    if (begun?.name === name && begun.state === "STATE_TIMED_OUT") return log.finish(Object.assign(entry, { timed_out: true }));
    const misfits = new Map<Sent, string>();
    for (const sent of this.#unread) {
      const { body, sender, number: readSignal } = sent;
      const signal = signals.find((each) => each.name === sent.name);
      if (!signal) continue;
      try {
        typedValue(signal, plainValue(body));
      } catch (error) {
        misfits.set(sent, `'${sent.name}'${sender && ` from ${sender}`} does not fit: ${error}`);
        continue;
      }
      this.#unread.delete(sent);
      const value = entry.call === "any" ? { signal: sent.name, value: plainValue(body) } : plainValue(body);
      return log.finish(Object.assign(entry, { value, sender }), { readSignal });
    }
    // The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
    if (begun) await this.#holdOrDrop(entry, misfits, begun.endTime);
    if (isNew) await log.save(entry);
    throw new Wait({ waitFor: { ...wait, name, ...(until && { timeout: undefined, endTime: new Date(until) }) } });
  }

  /** Ends the run if a worker of another deploy can still come for one of these signals. */
  async #holdOrDrop(entry: Entry, misfits: Map<Sent, string>, deadline?: Date): Promise<void> {
    let held: string | undefined;
    for (const [{ number: readSignal, sendTime }, why] of misfits) {
      if (Date.now() < Math.min(Number(sendTime) + SIGNAL_PATIENCE, Number(deadline ?? Infinity))) {
        held = why;
        continue;
      }
      this.host.warn(`drops a signal: ${why}`);
      // Without a checkpoint, the wait keeps its deadline.
      await this.log.send(title(entry), { readSignal });
    }
    if (held) throw new Misfit(`${OTHER_CODE}the signal ${held}`);
  }
}
