// What a flow saves, by docs/reference/task-convention.md.

import { Misfit, storable } from "./endings.js";
import { MAX_SAVED } from "./items.js";
import { isPlain, read, readObject, write } from "./json.js";
import { unwrap, wrap } from "./values.js";

export const OTHER_CODE = "waits for a worker with other code: ";

/** One call of the job's function. */
export interface Entry {
  call: "step" | "spawn" | "join" | "fold" | "wait" | "sleep";
  name: string;
  value?: unknown;
  typed?: string;
  sent?: number;
  checked?: number;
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

export interface Checkpoint {
  log: Entry[];
  /** The steps that followed a join which was judged again. */
  spare?: Entry[];
  /** The version of the code that wrote the log. */
  code?: string;
  /** When the job first met code that does not fit, in seconds since 1970. */
  mismatch?: number;
}

/** If it has another format, its job is offered again after `delay`. Without one, the attempt counts. */
export function readCheckpoint(data?: Uint8Array, delay = 0): Checkpoint {
  if (!data?.length) return { log: [] };
  const { flow, log, spare, code, mismatch } = readObject(data) ?? {};
  if (flow !== 1 || !isLog(log)) throw new Misfit(`${OTHER_CODE}code changed: the checkpoint has another format`, { delay });
  return {
    log,
    spare: isLog(spare) ? spare : undefined,
    code: typeof code === "string" ? code : undefined,
    mismatch: typeof mismatch === "number" ? mismatch : undefined,
  };
}

export function writeCheckpoint(checkpoint: Checkpoint): Uint8Array {
  const whole = write({ flow: 1, ...checkpoint });
  if (whole.length <= MAX_SAVED) return whole;
  // A check must not be what makes it too long.
  return write({ flow: 1, ...checkpoint, log: checkpoint.log.map(({ fields: _, hashed: __, ...rest }) => rest) });
}

function isLog(value: unknown): value is Entry[] {
  return Array.isArray(value) && value.every(isPlain);
}

export function title({ call, name }: Entry): string {
  return call === "join" || call === "sleep" ? call : `${call} '${name}'`;
}

export function keep(entry: Entry, value: unknown): void {
  // An entry without a value reads as `undefined`, and is shorter.
  const wrapped = value === undefined ? { value, typed: undefined } : storable(title(entry), () => wrap(value));
  Object.assign(entry, wrapped);
}

/** A copy, because the function can go on to change it. */
export function kept({ value, typed }: Entry): unknown {
  return unwrap(read(write({ value, typed })) as Entry);
}

/** The values of the finished steps, by name. There are none if the checkpoint has another format. */
export function savedSteps(data: Uint8Array): Map<string, unknown> {
  const { flow, log, spare } = readObject(data) ?? {};
  const entries = flow === 1 ? [log, spare].filter(isLog).flat() : [];
  return new Map(entries.filter(({ call }) => call === "step").map((entry) => [entry.name, kept(entry)]));
}

/** How many children were skipped up to this join, if `skipped` are by now. A stored entry can lack that count. */
export function skippedAt(entry: Pick<Entry, "bad" | "skipped">, skipped: number): number {
  return entry.skipped ?? Math.min(skipped, entry.bad ?? 0);
}
