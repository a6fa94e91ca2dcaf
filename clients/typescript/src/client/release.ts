// Replicas are upgraded first. So a client asks once whether its cluster is new enough, and no other call has to.

import { setImmediate as nextTurn } from "node:timers/promises";
import { within } from "../time.js";
import { CallError, is } from "./errors.js";

/** The version in package.json, which a bundle cannot read. */
export const RELEASE = "0.7.0";

export class ReleaseCheck {
  hasPassed = false;
  /** The latest check in flight. It never rejects. */
  #asking?: Promise<void>;

  constructor(private readonly ask: (timeout: number, signal?: AbortSignal) => Promise<unknown>) {}

  /** Returns how many of the milliseconds are left for the call that follows. Its `CallError` is about that call. */
  async pass(timeout: number, signal?: AbortSignal): Promise<number> {
    // No check can move while the caller's own code, such as a burst of sends, blocks the event loop.
    await nextTurn();
    const end = performance.now() + timeout;
    // A shorter call would usually fail.
    const left = () => Math.max(end - performance.now(), timeout / 4);
    // Calls that begin together share a check. But its caller can be more patient than this one, or give up.
    if (this.#asking) await within(timeout / 2, this.#asking, signal);
    if (this.hasPassed) return left();
    const asking = this.#check(left(), signal);
    this.#asking = asking.catch(() => {});
    await asking;
    return left();
  }

  async #check(timeout: number, signal?: AbortSignal): Promise<void> {
    try {
      await this.ask(timeout, signal);
      this.hasPassed = true;
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      if (!is(error, "UNIMPLEMENTED", "UPGRADE_UNDER_WAY")) throw Object.assign(error, { outcome: "not_executed" });
      const need = `this library needs a cluster that has finished its upgrade to ${RELEASE}: upgrade the replicas first`;
      throw new CallError(`${need} (${error.message})`, "UNIMPLEMENTED", "REPLICA_TOO_OLD", "not_executed", error.metadata);
    } finally {
      this.#asking = undefined;
    }
  }
}
