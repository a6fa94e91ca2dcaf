import { Worker as Thread } from "node:worker_threads";
import type { Client } from "../client/client.js";
import { CallError } from "../client/errors.js";
import type { ReceiveRequest, ReceiveResponse } from "../generated/api.js";
import { followPromises, GONE, HUNG, type Mark, STATE } from "./marks.js";
import { THREAD_CODE } from "./thread-code.js";
import { inspector, type Watch } from "./watchdog.js";

/** What the probe and the watchdog know of the worker. `stopAt` is a time by `now`. */
export type Condition = {
  isStopping?: boolean;
  isStuck?: boolean;
  /** The calls before its first Receive get no response. The thread does not see those. */
  cannotBegin?: boolean;
  stopAt?: number;
};
export type Order = { watch?: Watch; health?: string; condition?: Condition; receive?: ReceiveRequest; drop?: bigint[] };
/** It has a mark for each job, unless it comes from the fake. */
export type Received = ReceiveResponse & { marks?: Mark[] };
export type Report =
  | { received: Received }
  | { error: CallError }
  | { overdue: bigint }
  | { denial: string }
  | { accepted: string }
  | { stop: bigint[]; why: "lost" | "cancelled" }
  | { probe: string }
  | { noProbe: string };

interface Listener {
  onStop(lease: bigint, why: "lost" | "cancelled"): void;
  onOverdue(lease: bigint): void;
  onDenial(error: string): void;
  onCrash(error: Error): void;
}

const PULSE_EVERY = 100;

/**
 * Renews leases on a thread, where no job can block it. That thread also receives: otherwise a response could wait
 * behind a blocking job until its leases have ended.
 */
export class Keeper {
  readonly #thread: Thread;
  #receiving?: PromiseWithResolvers<Received>;
  #dropped: bigint[] = [];
  #serving?: PromiseWithResolvers<string>;
  readonly #pulse = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
  #unwatch?: () => void;

  constructor(client: Client, { onStop, onOverdue, onDenial, onCrash }: Listener) {
    // The process's flags can preload instrumentation or a test runner. A second copy could fail, as at a port that the first holds.
    const { NODE_OPTIONS: _, ...env } = process.env;
    this.#thread = new Thread(THREAD_CODE, { eval: true, workerData: client.settings, execArgv: [], env });
    this.#thread.on("error", (cause) => {
      onCrash(new Error("the thread that renews leases has failed", { cause }));
    });
    this.#thread.on("message", (report: Report) => {
      if ("stop" in report) for (const lease of report.stop) onStop(lease, report.why);
      else if ("overdue" in report) onOverdue(report.overdue);
      else if ("denial" in report) onDenial(report.denial);
      else if ("accepted" in report) client.prefer(report.accepted);
      else if ("received" in report) this.#receiving?.resolve(report.received);
      else if ("probe" in report) this.#serving?.resolve(report.probe);
      else if ("noProbe" in report) this.#serving?.reject(new Error(report.noProbe));
      else this.#receiving?.reject(Object.assign(new CallError(report.error.message, "", ""), report.error));
    });
  }

  /** From now on, the thread ends the process if the event loop stays blocked. */
  watch(maxBlock: number): void {
    const timer = setInterval(() => this.beat(), PULSE_EVERY).unref();
    const unfollow = followPromises();
    this.#unwatch = () => {
      clearInterval(timer);
      unfollow();
    };
    const isDebugged = Boolean(inspector()?.url());
    this.#order({ watch: { pulse: this.#pulse, maxBlock, isDebugged } });
  }

  /** Returns the probe's URL. */
  serveHealth(address: string): Promise<string> {
    this.#serving = Promise.withResolvers();
    this.#order({ health: address });
    return this.#serving.promise;
  }

  tell(condition: Condition): void {
    this.#order({ condition });
  }

  /** One at a time. The leases are renewed until they are dropped. */
  receive(request: ReceiveRequest): Promise<Received> {
    this.#receiving = Promise.withResolvers();
    this.#order({ receive: request });
    return this.#receiving.promise;
  }

  /** `hung` ends with a function that goes on. The watchdog knows it until then. */
  drop(lease: bigint, mark?: Mark, hung?: Promise<void>): void {
    if (mark && hung) {
      mark[STATE] = HUNG;
      void hung.then(() => {
        mark[STATE] = GONE;
        this.drop(lease);
      });
    }
    if (this.#dropped.push(lease) === 1) setTimeout(() => this.#dropped.length && this.#order({}), 50).unref();
  }

  async close(): Promise<void> {
    this.#unwatch?.();
    await this.#thread.terminate();
  }

  /** Tells the watchdog that the event loop runs. */
  beat(): void {
    this.#pulse[0] = performance.now();
  }

  #order(order: Order): void {
    this.#thread.postMessage({ ...order, drop: this.#dropped.splice(0) });
  }
}
