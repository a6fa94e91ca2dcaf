// Failure handlers. The cluster makes one job of the task NAME.on_failure for each death.

import { Reject } from "./endings.js";
import { argumentsOf, BATCH } from "./items.js";
import type { Job } from "./job.js";
import type { TaskOptions } from "./task.js";
import { revived } from "./values.js";

export const ON_FAILURE = ".on_failure";
const CAUSES = { CAUSE_FAILED: "failed", CAUSE_EXPIRED: "expired", CAUSE_CANCELLED: "cancelled" } as const;

/** The death of a job. */
export interface Failure {
  id: bigint;
  queue: string;
  task: string;
  /** Empty if it had none. */
  key: string;
  cause: "failed" | "expired" | "cancelled";
  /** Its last error. */
  error: string;
  attempts: number;
}

/**
 * Runs as a job of its own, so it is retried, and can have steps and follow-ups.
 * `args` is `undefined` if the dead job's arguments do not fit: `job.item.body` has them. Those of a batch have no `results`.
 */
export type FailureHandler<A> = (failure: Failure, args: A | undefined, job: Job) => unknown;

export function runHandler<A>(handler: FailureHandler<A>, { parse, revive }: TaskOptions<A>, job: Job): unknown {
  const { failure, headers } = job.item;
  if (!failure) throw new Reject("only the cluster can start a failure handler");
  let args: unknown = argumentsOf(job.item);
  try {
    if (args && headers[BATCH]) args = { ...args, results: [] };
    args = revived(args, revive);
    if (args && parse) args = parse(args);
  } catch {
    args = undefined;
  }
  return handler({ ...failure, cause: CAUSES[failure.cause ?? "CAUSE_FAILED"] ?? "failed" }, args as A | undefined, job);
}
