// The calls that a job's function can make: steps, progress and waits here, and the others in children.ts.

import type { Signal as Sent } from "../generated/api.js";
import { clamp, LONGEST_DELAY } from "../time.js";
import { type Entry, keep, kept, OTHER_CODE, title } from "./checkpoint.js";
import { Children } from "./children.js";
import { Misfit, nextOfferOfSignal, Wait } from "./endings.js";
import { type Host, Log } from "./log.js";
import type { Sender } from "./sender.js";
import { plainValue, type Signal, tooLate, typedValue, WaitTimeout } from "./signal.js";

export class Flow {
  readonly log: Log;
  readonly children: Children;
  /** Of the signal that the latest wait has returned. */
  sender = "";
  readonly #unread: Set<Sent>;

  constructor(
    app: Sender,
    private readonly host: Host,
  ) {
    this.log = new Log(app, host);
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

  step<T>(name: string, run: () => T | Promise<T>): Promise<T> {
    const { log } = this;
    return log.call({ call: "step", name }, async (entry) => {
      if (!log.isAtEnd) return kept(entry) as T;
      log.failedStep = undefined;
      const spare = log.takeSpare(name);
      if (spare) {
        await log.save(spare);
        return kept(spare) as T;
      }
      await log.beginStep(entry);
      log.failedStep = entry;
      const value = await run();
      log.failedStep = undefined;
      keep(entry, value);
      await log.finish(entry);
      return kept(entry) as T;
    });
  }

  waitFor<T>(signal: Signal<T>, timeout?: number): Promise<T> {
    const waiting = this.log.call({ call: "wait", name: signal.name }, async (entry) => {
      await this.#await(entry, timeout, (plain) => typedValue(signal, plain));
      this.sender = entry.sender ?? "";
      try {
        return entry.timed_out ? undefined : { value: typedValue(signal, kept(entry)) };
      } catch (error) {
        this.log.mismatch(`code changed: the value of ${title(entry)} no longer fits: ${error}`);
      }
    });
    // The timeout is thrown after the call, so that the function can go on.
    const outcome = waiting.then((got) => {
      if (!got) throw new WaitTimeout(tooLate(signal.name));
      return got.value;
    });
    outcome.catch((error) => this.host.tolerate(error));
    return outcome;
  }

  sleep(duration: number): Promise<void> {
    return this.log.call({ call: "sleep", name: "" }, (entry) => this.#await(entry, duration));
  }

  /** The function has returned. Throws unless the job is done. */
  async returned(): Promise<void> {
    this.log.check("the return");
    if (this.children.hasUnjoined) await this.children.join(false, undefined, false);
    const [next] = this.log.ahead;
    if (next) this.log.mismatch(`code changed: the function returns where an earlier run called ${title(next)}`);
  }

  /** Returns once the entry has its outcome. `check` throws if a value does not fit. */
  async #await(entry: Entry, timeout?: number, check?: (plain: unknown) => unknown): Promise<void> {
    const { log } = this;
    const { name, until } = entry;
    if (entry.timed_out || entry.value !== undefined) return;
    if (timeout && timeout > LONGEST_DELAY) log.mistake(`${title(entry)} can take up to 366 days`);
    const begun = this.host.item.saved?.waitFor;
    if (!log.isAtEnd && begun?.name === name && begun.state === "STATE_TIMED_OUT") {
      return log.finish(Object.assign(entry, { timed_out: true }));
    }
    const misfits = new Map<Sent, string>();
    for (const sent of [...this.#unread].filter((each) => each.name === name)) {
      const { body, sender, number: readSignal } = sent;
      try {
        check?.(plainValue(body));
      } catch (error) {
        misfits.set(sent, `'${name}'${sender && ` from ${sender}`} does not fit: ${error}`);
        continue;
      }
      this.#unread.delete(sent);
      return log.finish(Object.assign(entry, { value: plainValue(body), sender }), { readSignal });
    }
    // The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
    if (!log.isAtEnd && begun) await this.#holdOrDrop(entry, misfits, begun.endTime);
    if (log.isAtEnd) await log.save(entry);
    throw new Wait({ waitFor: { name, timeout: until ? clamp(until - Date.now(), 0, LONGEST_DELAY) : timeout } });
  }

  /** Ends the run if a worker of another deploy can still come for one of these signals. */
  async #holdOrDrop(entry: Entry, misfits: Map<Sent, string>, deadline?: Date): Promise<void> {
    let held: Misfit | undefined;
    for (const [{ number: readSignal, sendTime }, why] of misfits) {
      const delay = nextOfferOfSignal(sendTime, deadline);
      if (delay) {
        held = new Misfit(`${OTHER_CODE}the signal ${why}`, { delay });
        continue;
      }
      this.host.warn(`drops a signal: ${why}`);
      // Without a checkpoint, the wait keeps its deadline.
      await this.log.send(title(entry), { readSignal });
    }
    if (held) throw held;
  }
}
