// What a worker stores when it starts, and keeps stored.

import { ignore, isOutage } from "../client/errors.js";
import { DEFAULT_ATTEMPTS, declarationsOf, declareTasks, ownAttempts } from "../tasks/declared.js";
import { oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import type { AnyTask } from "../tasks/task.js";
import { sleep } from "../time.js";
import { Missing } from "./missing.js";
import { tellShared } from "./neighbours.js";
import { Release } from "./release.js";
import { noteRenames } from "./renames.js";

const ROUND = 10_000;
const DECLARE_EVERY = 30_000;

export class Declarer {
  readonly #missing: Missing;
  readonly #tasks: AnyTask[];
  readonly #release?: Release;
  #rounds?: Promise<void>;
  /** Why the failure handlers or max attempts are not declared, if they are not. */
  #undeclared = "";

  constructor(
    private readonly app: Registry,
    private readonly queues: readonly string[],
    private readonly declares: boolean,
  ) {
    this.#missing = new Missing(app);
    this.#tasks = declares ? app.handled().filter((task) => task.failureTask || ownAttempts(task)) : [];
    if (declares && app.name) this.#release = new Release(app, queues, this.#missing);
  }

  /** The queues whose jobs must wait for their limits. */
  get held(): string[] {
    return this.#missing.held;
  }

  /** After an outage, call it again. */
  async begin(signal: AbortSignal): Promise<void> {
    const ofRelease = this.declares ? declarationsOf(this.app) : [];
    const own = this.app.handled().filter(({ queue }) => this.queues.includes(queue));
    // What can refuse the worker comes first: a release that cannot start must not undo the one that runs.
    if (this.#release || ofRelease.length) await this.#checkPermission(signal);
    await (this.#release?.begin() ?? this.#missing.declare(ofRelease));
    await this.#declareTasks();
    if (this.declares && !this.#release?.hasFailed) {
      await noteRenames(this.app, this.queues);
      await tellShared(this.app);
    }
    for (const task of own) await this.#warnIfCapped(task);
  }

  /** Goes on in the background until the signal aborts. `onChange` is told when `held` can have changed. */
  keep(signal: AbortSignal, onChange: () => void): void {
    const retry = () => {
      this.#missing.keep(signal, onChange).catch(() => {});
      onChange();
    };
    retry();
    if (this.declares) this.#rounds = this.#doRounds(signal, retry);
    if (this.#tasks.length) this.#keepTasks(signal).catch(() => {});
  }

  /** Call it once that signal has aborted. */
  async leave(): Promise<void> {
    // A note that arrived later would count as a running worker.
    await this.#rounds;
    await this.#release?.leave();
  }

  async #doRounds(signal: AbortSignal, onRound: () => void): Promise<void> {
    for (;;) {
      await sleep(ROUND, signal).catch(() => {});
      if (signal.aborted) return;
      await this.#release?.round();
      // Right after that, which has shown which queues a newer release has taken over.
      await this.#missing.renew(signal);
      onRound();
    }
  }

  /** Throws what a Receive would for a lack of `work`. No job has this id, so the calls change nothing. */
  async #checkPermission(signal: AbortSignal): Promise<void> {
    for (const queue of this.queues)
      await this.app.client.call("Renew", { queue, ids: [2n ** 63n] }, { signal }).catch(ignore("NOT_FOUND"));
  }

  /** A queue can be deleted, or another release declared. */
  async #keepTasks(signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleep(DECLARE_EVERY, signal);
      await this.#declareTasks().catch(() => {});
    }
  }

  /** Jobs must run even if this fails. */
  async #declareTasks(): Promise<void> {
    if (!this.#tasks.length) return;
    const { app } = this;
    const kinds = this.#tasks.flatMap((it) => [it.failureTask && "failure handlers", ownAttempts(it) && "max attempts of tasks"]);
    const what = `the ${[...new Set(kinds)].filter(Boolean).join(" and ")}`;
    try {
      await declareTasks(app, this.#tasks, this.queues);
      if (this.#undeclared) app.logger.info(`now in force: ${what}`);
      this.#undeclared = "";
    } catch (error) {
      if (isOutage(error)) throw error;
      const line = oneLine(`cannot declare ${what}, so jobs can die without them; trying again: ${error}`);
      if (line !== this.#undeclared) app.logger.error(line);
      this.#undeclared = line;
    }
  }

  async #warnIfCapped({ name, queue, options: { maxAttempts, topics } }: AnyTask): Promise<void> {
    if (!maxAttempts) return;
    const stored = (await this.app.client.call("GetQueue", { queue }).catch(ignore("NOT_FOUND")))?.queue;
    // The cluster finds a task's own limit by the job's header, and events have none.
    const canWin = (stored?.defaultAttempts ?? true) && !topics?.length;
    const most = (canWin && Number(stored?.taskAttempts[name])) || (stored?.maxAttempts ?? DEFAULT_ATTEMPTS);
    if (!most || most >= maxAttempts) return;
    this.app.logger.warn(`task ${name} gets only ${most} attempts of its ${maxAttempts}: raise maxAttempts of ${queue}`);
  }
}
