import type { Caller } from "../client/client.js";
import { type CallError, is, isOutage } from "../client/errors.js";
import type { ChildResult, Item, ProgressInput, SaveRequest } from "../generated/api.js";
import { MINUTE, sleep } from "../time.js";
import { counts } from "./results.js";

const PAUSE = 500;
const PROGRESS_EVERY = 1000;

/** The calls of a flow on one lease. One `Save` is in flight at a time, and none overtakes one that has not succeeded. */
export class Saver {
  /** From the latest response. */
  children;
  /** From the latest page of results. A join judges by these, because newer counts would show results as missing. */
  listed = counts();
  #version: bigint;
  #pending?: SaveRequest;
  #last: Promise<unknown> = Promise.resolve();
  #progress?: ProgressInput;
  #timer?: NodeJS.Timeout;
  #isReporting = false;
  #isClosed = false;

  constructor(
    private readonly client: Caller,
    private readonly item: Item,
    private readonly signal: AbortSignal,
  ) {
    this.children = counts(item.saved?.children);
    this.#version = item.saved?.version ?? 0n;
  }

  /**
   * While the children's queue is at its limit, the next of `smaller` replaces the request, and at last an empty one does.
   * It then returns the refusal. A late try of any of them can be the one that counts, so the run must end.
   */
  save(request: SaveRequest, smaller?: Iterator<SaveRequest>): Promise<CallError | undefined> {
    const saving = this.#last.then(async () => {
      await this.#sendPending();
      const shared = { progress: this.#progress, lease: this.item.lease, version: this.#version + 1n };
      this.#progress = undefined;
      for (let refusal: CallError | undefined; ; request = smaller?.next().value ?? {}) {
        this.#pending = { ...request, ...shared };
        try {
          await this.#sendPending();
          return refusal;
        } catch (error) {
          if (!is(error, "QUEUE_AT_LIMIT") || !request.children) throw error;
          refusal = error as CallError;
        }
      }
    });
    this.#last = saving.catch(() => {});
    return saving;
  }

  report(progress: ProgressInput): void {
    this.#progress = progress;
    if (!this.#isReporting) void this.#report();
  }

  /** Ends the reports in the background. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async *results(after: number): AsyncGenerator<ChildResult[]> {
    for (let more = true; more; ) {
      const page = await this.#persist(() => this.client.call("ListResults", { lease: this.item.lease, after, pageSize: 1000 }));
      more = page.more;
      after = Number(page.results.at(-1)?.number ?? after);
      this.children = this.listed = counts(page.children);
      yield page.results;
    }
  }

  async #report(): Promise<void> {
    this.#isReporting = Boolean(this.#progress) && !this.#isClosed;
    if (!this.#isReporting) return;
    await this.save({}).catch(() => {});
    this.#timer = setTimeout(() => this.#report(), PROGRESS_EVERY).unref();
  }

  async #sendPending(): Promise<void> {
    const request = this.#pending;
    if (!request) return;
    this.children = counts((await this.#persist(() => this.client.call("Save", request))).children);
    this.#pending = undefined;
    this.#version++;
  }

  /** It gives up on a full cluster, because parents can hold the very space that their children need. */
  async #persist<T>(call: () => Promise<T>): Promise<T> {
    for (let refusals = 0; ; await sleep(PAUSE)) {
      this.signal.throwIfAborted();
      try {
        return await call();
      } catch (error) {
        if (is(error, "UPGRADE_UNDER_WAY", "QUEUE_AT_LIMIT")) throw error;
        if (!isOutage(error) && !(is(error, "RESOURCE_EXHAUSTED") && ++refusals < MINUTE / PAUSE)) throw error;
      }
    }
  }
}
