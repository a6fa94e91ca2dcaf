// Failure handlers. The cluster makes one job of the task NAME.on_failure for each death.

import type { Item } from "../generated/api.js";
import { savedSteps } from "./checkpoint.js";
import { Reject } from "./endings.js";
import { argumentsOf, BATCH } from "./items.js";
import { type Revive, revived } from "./values.js";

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
  /** The values of its finished steps, by name, in order. A step that was running at its death is not there, but can have had its effect. */
  steps: ReadonlyMap<string, unknown>;
}

/** The death that the job of a handler reports, and the dead job's arguments if they fit. */
export async function readFailure<A>(
  item: Item,
  { parse, revive }: { parse?(args: unknown): A; revive?: Revive },
): Promise<[Failure, A | undefined]> {
  const { failure, headers } = item;
  if (!failure) throw new Reject("only the cluster can start a failure handler");
  let args: unknown = argumentsOf(item);
  try {
    if (args && headers[BATCH]) args = { ...args, results: [] };
    args = revived(args, revive);
    if (args && parse) args = await parse(args);
  } catch {
    args = undefined;
  }
  const { checkpoint, cause = "CAUSE_FAILED", ...death } = failure;
  return [{ ...death, cause: CAUSES[cause] ?? "failed", steps: savedSteps(checkpoint) }, args as A | undefined];
}
