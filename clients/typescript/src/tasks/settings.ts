import type { PolicyInput } from "../generated/api.js";
import { MESSAGES } from "../generated/tables.js";
import type { Duration } from "../time.js";

/** A setting that is left out stays as it is. `Policy` in queues.proto explains the inherited ones. */
export interface QueueSettings extends PolicyInput {
  /** How soon another worker takes over from a dead one: 1 s to 12 h; 60 s in a new queue. */
  lease?: Duration;
  /** After how many failed attempts a job is dead; 0 for never; 20 in a new queue. */
  maxAttempts?: number;
  paused?: boolean;
}

export const SETTINGS = ["lease", "maxAttempts", "paused", ...Object.keys(MESSAGES.Policy ?? {})];
