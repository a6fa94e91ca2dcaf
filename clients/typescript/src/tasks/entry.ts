// The entries of a flow's log, by docs/reference/task-convention.md.

import { Reject, storable } from "./endings.js";
import { MAX_BYTES, TOO_LARGE } from "./items.js";
import { read, write } from "./json.js";
import { unwrap, wrap } from "./values.js";

/** One call of the job's function. */
export interface Entry {
  call: "step" | "failed" | "send" | "spawn" | "join" | "fold" | "wait" | "any" | "sleep" | "added" | "again" | "archive";
  name: string;
  value?: unknown;
  typed?: string;
  sent?: number;
  checked?: number;
  /** The label of its first child. Entries of 0.6.0 lack it, and `unlabelled` too. */
  first?: number;
  unlabelled?: true;
  /** See inputs.ts. They count only if `hashed` equals `sent`: a stored entry can have gone on without them. */
  fields?: Record<string, string>;
  hashed?: number;
  ended?: boolean;
  through?: number;
  got?: number;
  /** How many results had no body. */
  lost?: number;
  bad?: number;
  skipped?: number;
  /** How many gaps the results have, also for skipped children. Any further gap is a lost result. */
  failed?: number;
  /** How many of `failed` are no failure: those that were skipped or acked plainly. An entry without it has counted them as failed. */
  excused?: number;
  /** Whether `revive` applies to the results. Each run must see the values that the first one saw. */
  revived?: true;
  sender?: string;
  timed_out?: boolean;
  /** The end of a wait that the cluster has forgotten, in milliseconds since 1970. */
  until?: number;
}

/** The call that has made the entry. */
export function title({ call, name }: Entry): string {
  return call === "join" || call === "sleep" ? call : `${call === "failed" ? "step" : call} '${name}'`;
}

export function keep(entry: Entry, value: unknown): void {
  // An entry without a value reads as `undefined`, and is shorter.
  const wrapped = value === undefined ? { value, typed: undefined } : storable(title(entry), () => wrap(value));
  if (write(wrapped.value ?? null).length > MAX_BYTES)
    throw new Reject(`the value of ${title(entry)} has over 1 MiB: ${TOO_LARGE}`);
  Object.assign(entry, wrapped);
}

/** A copy, because the function can go on to change it. */
export function kept({ value, typed }: Entry): unknown {
  return unwrap(read(write({ value, typed })) as Entry);
}

/** How many children were skipped up to this join, if `skipped` are by now. A stored entry can lack that count. */
export function skippedAt(entry: Pick<Entry, "bad" | "skipped">, skipped: number): number {
  return entry.skipped ?? Math.min(skipped, entry.bad ?? 0);
}
