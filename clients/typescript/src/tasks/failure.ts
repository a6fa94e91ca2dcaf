// Failure handlers. The cluster makes one job of the task NAME.on_failure for each death.

import type { Item } from "../generated/api.js";
import { Reject } from "./endings.js";
import { fitted } from "./fit.js";
import { argumentsOf, BATCH, TYPED } from "./items.js";
import { savedSteps } from "./stored.js";
import type { Revive } from "./values.js";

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
  archive: Uint8Array,
  options: { parse?(args: unknown): A; revive?: Revive },
): Promise<[Failure, A | undefined]> {
  const { failure, headers } = item;
  if (!failure) throw new Reject("only the cluster can start a failure handler");
  let args: unknown = argumentsOf(item);
  try {
    if (args && headers[BATCH]) args = { ...args, results: [] };
    args &&= await fitted(args, options, headers[TYPED]);
  } catch {
    args = undefined;
  }
  const { checkpoint, archiveBytes: _, cause = "CAUSE_FAILED", ...death } = failure;
  return [{ ...death, cause: CAUSES[cause] ?? "failed", steps: savedSteps(checkpoint, archive) }, args as A | undefined];
}
