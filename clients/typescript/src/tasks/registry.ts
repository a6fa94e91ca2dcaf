import type { Caller } from "../client/client.js";
import type { Item, ScheduleInput } from "../generated/api.js";
import type { Outgoing } from "./items.js";
import type { Job } from "./job.js";
import type { QueueSettings } from "./settings.js";
import type { AnyTask } from "./task.js";

/** `console`, pino and winston all fit. */
export type Logger = Record<"info" | "warn" | "error", (message: string) => void>;

/** A job or an event that is about to be sent. */
export interface Send {
  readonly task?: string;
  readonly queue?: string;
  readonly topic?: string;
  readonly headers: Record<string, string>;
}

export interface Hook {
  /** Can add headers to each job, follow-up, child and event. The repeat of an `idempotencyKey` must get the same, so those of traces are left out there. */
  onSend?(send: Send): void;
  /** Encloses each attempt, and must call `next`. It can throw another error than the job's, but cannot hide it. */
  aroundJob?(job: Job, next: () => Promise<void>): Promise<unknown>;
}

/** What tasks and workers need of their `App`, which imports them. */
export interface Registry {
  readonly client: Caller;
  readonly logger: Logger;
  /** Empty if it has none. */
  readonly name: string;
  readonly hooks: readonly Hook[];
  readonly settings: ReadonlyMap<string, QueueSettings>;
  readonly schedules: ScheduleInput[];
  tasks(): AnyTask[];
  handled(): AnyTask[];
  taskOf(item: Item): AnyTask | undefined;
  /** Throws or warns if this task cannot read the job, or without a task, one that handles the event. */
  checked(outgoing: Outgoing, by?: { task?: AnyTask; inJob?: boolean }): Outgoing;
  /** Throws if the app needs a name to declare this. */
  demandName(what: string): void;
  /** Warns if a job's function waits for a result of this task. */
  noteWait(task: string): void;
}
