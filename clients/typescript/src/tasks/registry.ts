import type { Caller } from "../client/client.js";
import type { Item, ScheduleInput } from "../generated/api.js";
import type { Outgoing } from "./items.js";
import type { Job } from "./job.js";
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
  /** Can add headers to each job, follow-up, child and event. With an `idempotencyKey` they are left out. */
  onSend?(send: Send): void;
  /** Encloses each attempt, and must call `next`. It can throw another error than the job's, but cannot hide it. */
  aroundJob?(job: Job, next: () => Promise<void>): Promise<unknown>;
}

/** Something that an app stores in the cluster. */
export interface Declaration {
  readonly queue: string;
  /** Its name, with its queue. */
  readonly what: string;
  /** Whether jobs could run too fast or too often without it. */
  readonly isLimit?: boolean;
  store(): Promise<unknown>;
}

/** What tasks and workers need of their `App`, which imports them. */
export interface Registry {
  readonly client: Caller;
  readonly logger: Logger;
  readonly hooks: readonly Hook[];
  readonly schedules: ScheduleInput[];
  /** All of `declare` but the failure handlers. */
  declarations(): Declaration[];
  handled(): AnyTask[];
  taskOf(item: Item): AnyTask | undefined;
  hooked(outgoing: Outgoing, idempotencyKey?: string): Outgoing;
}
