import type { Item } from "../generated/api.js";
import type { Send } from "./sender.js";
import type { AnyTask, Job, Owner } from "./task.js";

export interface Hook {
  /** Can add headers to each job, follow-up, child and event. The repeat of an `idempotencyKey` must get the same, so those of traces are left out there. */
  onSend?(send: Send): void;
  /** Encloses each attempt, and must call `next`. It can throw another error than the job's, but cannot hide it. */
  aroundJob?(job: Job, next: () => Promise<void>): Promise<unknown>;
}

/** What workers and declarations need of their `App`, which imports them. */
export interface Registry extends Owner {
  /** Empty if it has none. */
  readonly name: string;
  readonly hooks: readonly Hook[];
  tasks(): AnyTask[];
  handled(): AnyTask[];
  taskOf(item: Item): AnyTask | undefined;
}
