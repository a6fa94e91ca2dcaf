import { Worker as Thread } from "node:worker_threads";
import { CallError } from "../client/errors.js";
import type { Settings } from "../client/settings.js";
import type { ReceiveRequest, ReceiveResponse } from "../generated/api.js";

export type Order = { receive?: ReceiveRequest; drop?: bigint[]; giveUpIn?: number };
export type Report = { received: ReceiveResponse } | { error: CallError } | { stop: bigint[]; why: "lost" | "cancelled" };

/**
 * Renews leases on a thread, where no job can block it. That thread also receives: otherwise a response could wait
 * behind a blocking job until its leases have ended.
 */
export class Keeper {
  readonly #thread: Thread;
  #receiving?: PromiseWithResolvers<ReceiveResponse>;
  #dropped: bigint[] = [];
  #giveUpAt = Infinity;

  constructor(settings: Settings, onStop: (lease: bigint, why: "lost" | "cancelled") => void, onCrash: (error: Error) => void) {
    // The process's flags can load instrumentation or a test runner, which the thread has no use for.
    this.#thread = new Thread(new URL("./thread.js", import.meta.url), { workerData: settings, execArgv: [] });
    this.#thread.on("error", (cause) => {
      onCrash(new Error("the thread that renews leases has failed; a bundler must leave 'ftqueue' external", { cause }));
    });
    this.#thread.on("message", (report: Report) => {
      if ("stop" in report) for (const lease of report.stop) onStop(lease, report.why);
      else if ("received" in report) this.#receiving?.resolve(report.received);
      else this.#receiving?.reject(Object.assign(new CallError(report.error.message, "", ""), report.error));
    });
  }

  /** One at a time. The leases are renewed until they are dropped. */
  receive(request: ReceiveRequest): Promise<ReceiveResponse> {
    this.#receiving = Promise.withResolvers();
    this.#order({ receive: request });
    return this.#receiving.promise;
  }

  drop(lease: bigint): void {
    if (this.#dropped.push(lease) === 1) setTimeout(() => this.#dropped.length && this.#order({}), 50).unref();
  }

  /** Unless this is called again by then, the thread takes the process for hung, and lets all its leases end. */
  giveUpAt(time: number): void {
    if (time !== this.#giveUpAt) this.#order({ giveUpIn: time - performance.now() });
    this.#giveUpAt = time;
  }

  async close(): Promise<void> {
    await this.#thread.terminate();
  }

  #order(order: Order): void {
    this.#thread.postMessage({ ...order, drop: this.#dropped.splice(0) });
  }
}
