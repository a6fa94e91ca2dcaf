// Runs on the keeper's thread, and ends a process whose event loop stays blocked.

import { writeSync } from "node:fs";
import type { Client } from "../client/client.js";
import type { Item, ReleaseRequest } from "../generated/api.js";
import { chunks, MAX_JOBS } from "../tasks/items.js";
import { sleep, within } from "../time.js";
import { blocksOf, interrupted, isSuspect } from "./blame.js";
import {
  ACTIVE,
  claim,
  DONE,
  DOUBT,
  deadline,
  HELD_UP,
  HUNG,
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
}

interface Watched {
  lease: bigint;
  title: string;
  isSuspect: boolean;
  /** How many blocks in a row have ended its earlier workers. */
  blocks: number;
  mark: Mark;
  /** Set by a cancel or a lost lease. It counts as a `LIMIT`. */
  stopped?: number;
}

/** Why the process has to end. */
interface Finding {
  why: string;
  /** The job whose code ran, if any did. */
  likely?: Watched;
  /** The job to which a second sign points too. */
  guilty?: Watched;
  /** Then no job has broken a limit. */
  isShutdown?: boolean;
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
      const title = `task ${topic ? `for ${topic}` : (headers.task ?? "(none)")}: job ${id} of ${queue}, attempt ${attempts}`;
      this.#jobs.set(lease, { lease, title, isSuspect: isSuspect(item), blocks: blocksOf(item), mark: marks[n] as Mark });
    }
    return marks;
  }

  /** A function that hangs can still block, and no other job must be blamed for that. It is dropped again at its end. */
  drop(lease: bigint): void {
    if (this.#jobs.get(lease)?.mark[STATE] !== HUNG) this.#jobs.delete(lease);
  }

  /** The job is cancelled, or has lost its lease. If it blocks, its signal cannot tell it. */
  stop(lease: bigint): void {
    const job = this.#jobs.get(lease);
    if (job) job.stopped = now() - (job.mark[HELD_UP] as number);
  }

  /** Returns once the process has to end. */
  async watch({ pulse, maxBlock, isDebugged }: Watch): Promise<Finding> {
    for (let last = pulse[0]; ; await sleep(TICK)) {
      if (last !== pulse[0]) {
        [last, this.#blocked, this.#samples] = [pulse[0], 0, []];
        continue;
      }
      this.#blocked += TICK;
      const running = this.#withState(RUNNING, ONCE);
      const active = this.#withState(RUNNING, ONCE, HUNG).find(({ mark }) => mark[ACTIVE]);
      for (const { mark } of running) {
        const cell = active && mark !== active.mark ? HELD_UP : DOUBT;
        if (cell === HELD_UP || running.length > 1) mark[cell] = (mark[cell] as number) + TICK;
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

      if (this.#blocked >= NOT_LIVE && now() > this.stopAt + NOT_LIVE)
        return { why: "during a forced stop", likely, guilty: guiltyOf(running, likely), isShutdown: true };
      // If no job is known to block, any can be the one.
      const jobs = likely ? [likely] : running;
      const limits = jobs.map(({ mark, stopped = Infinity }) => Math.min(deadline(mark), stopped + (mark[HELD_UP] as number)));
      const isOverdue = (limit: number) =>
        limit < Infinity ? this.#blocked >= PATIENCE && now() > limit + PATIENCE : this.#blocked >= maxBlock;
      if (!(limits.length ? limits : [Infinity]).every(isOverdue)) continue;
      const beyond = jobs.some((job) => job.stopped) ? "after a cancel or a lost lease" : "beyond its time limit";
      const why = limits.length && !limits.includes(Infinity) ? beyond : `for ${maxBlock / 1000} s (maxBlock)`;
      return { why, likely, guilty: guiltyOf(running, likely) };
    }
  }

  /** Settles the jobs, and ends the process. The caller must have stopped receiving. */
  async end({ why, likely, guilty, isShutdown }: Finding): Promise<void> {
    const culprit = isShutdown ? undefined : guilty;
    // Another attempt would end another worker.
    const error = `blocked the event loop ${why}, and ended its worker`;
    if (culprit) say(`${culprit.title} failed: ${error}${culprit.stopped ? "" : "; no attempt follows"}`);
    else say(`the event loop is blocked ${why}, probably by ${likely?.title ?? "a callback"}, so this worker ends`);

    const others = (state: number) => this.#withState(state).filter((job) => job !== culprit);
    const stopped = "stopped, because its worker had to end: the event loop was blocked";
    const releaseOf = (job: Watched): ReleaseRequest => {
      if (guilty && job !== guilty) return { error: stopped, untried: true };
      return interrupted(job.blocks + 1, job.isSuspect || job === (likely ?? job), job === guilty && job.isSuspect);
    };
    const alike = Map.groupBy(others(RUNNING), (job) => JSON.stringify(releaseOf(job)));
    const calls = [
      ...this.#release(culprit ? [culprit] : [], { error, dead: true }),
      ...leasesOf(others(DONE)).map((leases) => this.client.call("Ack", { leases })),
      ...this.#release(others(WAITING), NOT_BEGUN),
      ...[...alike].flatMap(([release, jobs]) => this.#release(jobs, JSON.parse(release))),
      ...this.#release(others(ONCE), { error: stopped, dead: true }),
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

/** No single sign is certain: the code of other jobs, or of no job, can block too. */
function guiltyOf(running: Watched[], likely?: Watched): Watched | undefined {
  const isAlone = (job: Watched) => running.length === 1 && job === (likely ?? job);
  return running.find((job) => [job === likely, isAlone(job), job.isSuspect].filter(Boolean).length >= 2);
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
  // After the last listener, Node would print that it waits for a debugger, which is this session.
  const mute = 'process.on("exit", () => process.getBuiltinModule("node:fs").closeSync(2))';
  session.post("Runtime.evaluate", { expression: `console.trace("the event loop is blocked here"); ${mute}; process.exit(1)` });
  session.disconnect();
}

/** Some builds of Node lack it, and Node's permission model forbids it. */
export function inspector(): typeof import("node:inspector") | undefined {
  if (process.features.inspector && !Object(process).permission) return Object(process).getBuiltinModule("node:inspector");
}
