// A worker's calls of `Declare`: at its start, while it runs, and when it stops.

import { randomUUID } from "node:crypto";
import { CallError } from "../client/errors.js";
import type { DeclareRequest, DeclareResponse } from "../generated/api.js";
import { declarationOf, declare } from "../tasks/declare.js";
import { oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { sleep, within } from "../time.js";

// How long a stopping worker waits for a call in flight.
const PATIENCE = 1500;

export class Declarer {
  readonly #request: DeclareRequest;
  /** The reasons for which calls have failed since the last response. */
  readonly #reasons = new Set<string>();
  #response?: DeclareResponse;
  /** The latest call. It never rejects. */
  #calling?: Promise<unknown>;

  constructor(
    private readonly app: Registry,
    queues: string[],
    declares: boolean,
  ) {
    this.#request = { ...declarationOf(app, queues), mode: declares ? "MODE_WORK" : "MODE_WATCH", worker: randomUUID() };
  }

  /** The queues whose jobs must wait for their limits. */
  get held(): readonly string[] {
    return this.#response?.held ?? [];
  }

  /** The first call. After an outage, call it again. */
  async begin(signal: AbortSignal): Promise<void> {
    // A release that is stopping must not undo the one that runs.
    signal.throwIfAborted();
    await this.#call();
  }

  /** Repeats the call until the signal aborts, or the cluster asks for no more. `onChange` is told when `held` can have changed. */
  async keep(signal: AbortSignal, onChange: () => void): Promise<void> {
    while (this.#response?.renewAfter !== undefined) {
      await sleep(this.#response.renewAfter, signal).catch(() => {});
      if (signal.aborted) return;
      try {
        await this.#call();
        if (this.#reasons.size) this.app.logger.info("the app's declarations are renewed again");
        this.#reasons.clear();
        onChange();
      } catch (error) {
        if (!signal.aborted) this.#warn(error);
      }
    }
  }

  /** Lets an older release take over without waiting for this worker's silence. Call it once that signal has aborted. */
  async leave(): Promise<void> {
    if (!this.#calling || !this.app.name || this.#request.mode !== "MODE_WORK") return;
    // A call that arrived later would count as a running worker.
    await within(PATIENCE, this.#calling);
    // If this fails, the worker counts as gone after a minute.
    await declare(this.app, { ...this.#request, mode: "MODE_LEAVE" }).catch(() => {});
  }

  async #call(): Promise<void> {
    const calling = declare(this.app, { ...this.#request, renewal: this.#response?.renewal });
    this.#calling = calling.catch(() => {});
    this.#response = await calling;
  }

  #warn(error: unknown): void {
    const reason = error instanceof CallError ? error.reason : `${error}`;
    if (this.#reasons.has(reason)) return;
    this.#reasons.add(reason);
    this.app.logger.warn(oneLine(`cannot renew the app's declarations: ${error}; trying again`));
  }
}
