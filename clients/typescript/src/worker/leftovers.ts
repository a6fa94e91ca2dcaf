// What jobs leave behind, such as a cached browser, keeps Node's event loop alive after the worker has ended.

import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Logger } from "../tasks/sender.js";
import { noteSubprocess } from "./marks.js";

const CHANNEL = "child_process";
// How long the application has to close its own helpers, and then how long those have after SIGTERM.
const CLEANUP = 5000;
const LAST_WORDS = 2000;

/** The subprocesses of each worker that runs. */
const watched = new Set<Set<ChildProcess>>();

/** A subprocess that `abort` kills can leave input unread. Node would end the process for that EPIPE, if nobody listens. */
export function quietPipes(abort: () => void): void {
  const alive = [...watched].flatMap((children) => [...children]).filter((child) => !child.killed);
  abort();
  for (const child of alive) if (child.killed) child.stdin?.on("error", () => {});
}

/** Ctrl-C also ends the `tee` that reads the output. The next line of the log would then end the process, and all its jobs. */
export function outliveReaders(): () => void {
  const [streams, ignore] = [[process.stdout, process.stderr], () => {}];
  for (const stream of streams) stream.on("error", ignore);
  return () => {
    for (const stream of streams) stream.off("error", ignore);
  };
}

/** The subprocesses that start between its construction and `close`. */
export class Leftovers {
  readonly #children = new Set<ChildProcess>();
  #terminatedAt = Number.NEGATIVE_INFINITY;
  readonly #note = (message: unknown) => {
    const child = (message as { process: ChildProcess }).process;
    this.#children.add(child);
    noteSubprocess();
    // After its `exit`, its descendants can still keep its pipes open.
    child.once("close", (_, signal) => {
      this.#children.delete(child);
      if (signal === "SIGTERM") this.#terminatedAt = performance.now();
    });
  };

  constructor() {
    subscribe(CHANNEL, this.#note);
    watched.add(this.#children);
  }

  /** Whether a signal to all processes can have hit one. The event loop can see its end before that signal. */
  get canBeHit(): boolean {
    return this.#children.size > 0 || performance.now() - this.#terminatedAt < 1000;
  }

  close(): void {
    unsubscribe(CHANNEL, this.#note);
    watched.delete(this.#children);
  }

  /** Ends the subprocesses once nothing else keeps the process alive. So it never cuts short the code that follows `app.run`. */
  letProcessEnd(logger: Logger): void {
    setTimeout(() => {
      // One that the application has unreferenced is meant to outlive it.
      const awaited = [...this.#children].filter((child) => Object(child)._handle?.hasRef());
      for (const child of this.#children)
        for (const part of [child, child.channel, ...(child.stdio ?? [])]) Object(part).unref?.();
      const warning = setTimeout(() => {
        const open = [...new Set(Object(process).getActiveResourcesInfo())].join(", ");
        logger.warn(`the worker has ended, but its process has not: close what is still open after app.run (${open})`);
      }, CLEANUP).unref();
      process.once("beforeExit", () => {
        clearTimeout(warning);
        const ended = awaited.filter((child) => child.kill());
        for (const { pid, spawnfile } of ended) logger.warn(`ending subprocess ${pid} (${spawnfile}), which outlasts the worker`);
        if (!ended.length) return;
        setTimeout(() => {
          for (const child of ended) child.kill("SIGKILL");
        }, LAST_WORDS);
      });
    }, CLEANUP).unref();
  }
}
