// Runs on the keeper's thread, and ends a process whose event loop stays blocked.

import { writeSync } from "node:fs";
import type { Client } from "../client/client.js";
import type { Item, ReleaseRequest } from "../generated/api.js";
import { chunks, MAX_JOBS } from "../tasks/items.js";
import { sleep, within } from "../time.js";
import {
  ACTIVE,
  BLOCKED,
  claim,
  DONE,
  DOUBT,
  deadline,
  HELD_UP,
  isSuspect,
  type Mark,
  NOT_BEGUN,
  newMarks,
  now,
  ONCE,
  PATIENCE,
  RUNNING,
  STATE,
  WAITING,
} from "./marks.js";

const TICK = 100;
// After this time of a block, the liveness probe fails, and jobs that have not begun go back.
const NOT_LIVE = 5000;
const REMIND_EVERY = 60_000;
const LAST_CALL = 3000;
const LAST_WORDS = 1000;

export interface Watch {
  /** Changes while the event loop runs. */
  pulse: Float64Array;
  maxBlock: number;
  /** A debugger's breakpoint blocks the event loop too. */
  isDebugged: boolean;
  /** Set if the worker listens for signals itself. */
  shutdownTimeout?: number;
}

interface Watched {
  lease: bigint;
  title: string;
  isSuspect: boolean;
  mark: Mark;
}

export class Watchdog {
  /** When a worker that shuts down has to stop its jobs. */
  stopAt = Infinity;
  readonly #jobs = new Map<bigint, Watched>();
  /** It counts ticks, so a pause of the whole process is no block. */
  #blocked = 0;
  /** Whose code ran at the latest ticks of this block. */
  #samples: (Watched | undefined)[] = [];

  constructor(private readonly client: Client) {}

  get whyNotLive(): string {
    return this.#blocked < NOT_LIVE ? "" : `a job has blocked the event loop for ${Math.floor(this.#blocked / 1000)} s`;
  }

  add(items: Item[]): Mark[] {
    const marks = newMarks(items.length);
    for (const [n, item] of items.entries()) {
      const { lease, topic, headers, id, queue, attempts } = item;
      const title = `task ${topic ? `for ${topic}` : (headers.task ?? "(none)")}: item ${id} of ${queue}, attempt ${attempts}`;
      this.#jobs.set(lease, { lease, title, isSuspect: isSuspect(item), mark: marks[n] as Mark });
    }
    return marks;
  }

  drop(lease: bigint): void {
    this.#jobs.delete(lease);
  }

  /** Returns once the process has to end, with the job that is to blame, if that is known. */
  async watch({ pulse, maxBlock, isDebugged }: Watch): Promise<{ why: string; culprit?: Watched }> {
    for (let last = pulse[0]; ; await sleep(TICK)) {
      if (last !== pulse[0]) {
        [last, this.#blocked, this.#samples] = [pulse[0], 0, []];
        continue;
      }
      this.#blocked += TICK;
      const running = this.#withState(RUNNING, ONCE);
      const active = running.find(({ mark }) => mark[ACTIVE]);
      for (const { mark } of running.length > 1 ? running : []) {
        const cell = active && mark !== active.mark ? HELD_UP : DOUBT;
        mark[cell] = (mark[cell] as number) + TICK;
      }
      // Only a guess: one job can call the code of another, as in a limiter that they share.
      const likely = this.#sample(active);
      if (this.#blocked % REMIND_EVERY === NOT_LIVE)
        say(
          `the event loop has been blocked for ${this.#blocked / 1000} s, probably by ${likely?.title ?? "a callback"}: ` +
            "the other running jobs wait for it. A timeLimit or maxBlock ends such a block",
        );
      if (this.#blocked >= NOT_LIVE) {
        const waiting = this.#withState(WAITING).filter(({ mark }) => claim(mark));
        // If this fails, the main thread gives them back after the block.
        void Promise.allSettled(this.#release(waiting, NOT_BEGUN));
      }
      if (isDebugged) continue;

      if (this.#blocked >= NOT_LIVE && now() > this.stopAt + NOT_LIVE) return { why: "during a forced stop" };
      // If no job is known to block, any can be the one.
      const limits = (likely ? [likely] : running).map(({ mark }) => deadline(mark));
      const isOverdue = (limit: number) =>
        limit < Infinity ? this.#blocked >= PATIENCE && now() > limit + PATIENCE : this.#blocked >= maxBlock;
      if (!(limits.length ? limits : [Infinity]).every(isOverdue)) continue;
      const why = limits.length && !limits.includes(Infinity) ? "beyond its time limit" : `for ${maxBlock / 1000} s (maxBlock)`;
      // No single sign is certain: the code of other jobs, or of no job, can block too.
      const signs = (job: Watched) => [job === likely, running.length === 1, job.isSuspect].filter(Boolean).length;
      return { why, culprit: running.find((job) => signs(job) >= 2) };
    }
  }

  /** Settles the jobs, and ends the process. The caller must have stopped receiving. */
  async end(why: string, culprit?: Watched): Promise<void> {
    // Another attempt would end another worker.
    const error = `blocked the event loop ${why}, and ended its worker`;
    if (culprit) say(`${culprit.title} failed: ${error}; no attempt follows`);
    else say(`the event loop is blocked ${why}, so this worker ends`);

    const others = (state: number) => this.#withState(state).filter((job) => job !== culprit);
    const { suspects = [], rest = [] } = Object.groupBy(others(RUNNING), (job) => (job.isSuspect ? "suspects" : "rest"));
    const calls = [
      ...this.#release(culprit ? [culprit] : [], { error, dead: true }),
      ...leasesOf(others(DONE)).map((leases) => this.client.call("Ack", { leases })),
      ...this.#release(others(WAITING), NOT_BEGUN),
      ...this.#release(rest, { error: BLOCKED, untried: true }),
      // Otherwise a job that is never found out would end workers for ever.
      ...this.#release(suspects, { error: BLOCKED }),
      ...this.#release(others(ONCE), { error: "stopped, because its worker had to end: the event loop was blocked", dead: true }),
    ];
    await within(LAST_CALL, Promise.allSettled(calls));
    exitOnMainThread();
    await sleep(LAST_WORDS);
    // A native call, such as execSync, cannot be interrupted.
    process.kill(process.pid, "SIGKILL");
  }

  #release(jobs: Watched[], request: ReleaseRequest): Promise<unknown>[] {
    return leasesOf(jobs).map((leases) => this.client.call("Release", { ...request, leases }));
  }

  #withState(...states: number[]): Watched[] {
    return [...this.#jobs.values()].filter(({ mark }) => states.includes(mark[STATE] as number));
  }

  /** Returns the job that ran most. One sample is too few: jobs can block in turn, or in an endless chain of promises. */
  #sample(active: Watched | undefined): Watched | undefined {
    this.#samples = [...this.#samples.slice(1 - PATIENCE / TICK), active];
    const counts = [...Map.groupBy(this.#samples, (job) => job)].filter(([job]) => job);
    const [job, samples = []] = counts.sort(([, one], [, other]) => other.length - one.length)[0] ?? [];
    return samples.length >= this.#samples.length / 10 ? job : undefined;
  }
}

function leasesOf(jobs: Watched[]): bigint[][] {
  const leases = jobs.map((job) => job.lease);
  return [...chunks(leases, MAX_JOBS)];
}

/** The logger and `console` both need the blocked thread. */
function say(line: string): void {
  try {
    writeSync(2, `${line}\n`);
  } catch {
    // A full or closed pipe must not keep the worker from ending.
  }
}

/** Interrupts the blocking code, and prints its stack. Unlike SIGKILL, this also ends process 1 of a container. It opens no port. */
function exitOnMainThread(): void {
  const { Session } = inspector() ?? {};
  if (!Session) return;
  const session = Object(new Session());
  session.connectToMainThread();
  session.post("Runtime.evaluate", { expression: 'console.trace("the event loop is blocked here"); process.exit(1)' });
  session.disconnect();
}

/** Some builds of Node lack it, and Node's permission model forbids it. */
export function inspector(): typeof import("node:inspector") | undefined {
  if (process.features.inspector && !Object(process).permission) return Object(process).getBuiltinModule("node:inspector");
}
