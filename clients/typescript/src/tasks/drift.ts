import type { Difference } from "../generated/api.js";

const KINDS = {
  KIND_MISSING: "missing",
  KIND_DIFFERS: "differs",
  KIND_OVERRIDDEN: "overridden",
  KIND_UNDECLARED: "undeclared",
} as const;

/** One difference between the code and the cluster. */
export interface Drift {
  queue: string;
  /** `app.declare()` mends what is `missing` or `differs`. An `undeclared` schedule or subscription can be an operator's. */
  kind: "missing" | "differs" | "overridden" | "undeclared";
  /** One line for people. */
  message: string;
}

export function driftOf({ queue, kind, text }: Difference): Drift {
  // A later release of the cluster can have more kinds.
  return { queue, kind: KINDS[kind] ?? "differs", message: text };
}
