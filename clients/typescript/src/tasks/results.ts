// Keeps a job's result, and asks the cluster what has become of a job.

import type { Caller } from "../client/client.js";
import { isOutage } from "../client/errors.js";
import type { Children, GetJobRequest, GetJobResponse, Item, NewResultInput, ProgressInput } from "../generated/api.js";
import { clamp, type Duration, LONGEST_DELAY, sleep } from "../time.js";
import { MAX_BYTES, TOO_LARGE } from "./items.js";
import { bytes, readObject, write } from "./json.js";
import { unwrap, wrap } from "./values.js";

const NEW_ID = "A job that was moved has a new id: ask by key, or follow it with `ftqueue events QUEUE --id ID`";
// Of one call, in milliseconds. Proxies end calls that are silent for much longer.
const LONGEST_WAIT = 20_000;

/** What `send` has returned, also as a string; or the newest job with a key. */
export type JobRef = bigint | string | null | { key: string };

export interface ResultOptions {
  /** If the job was sent to another queue than the task's. */
  queue?: string;
  /** Default: 60 s. 0 looks once. In an outage it can overrun by the client's timeout. */
  timeout?: Duration;
  signal?: AbortSignal;
}

/** It has no `bigint`, so it can go into a JSON response. */
export interface Status {
  /** `waiting` is for children or a signal. A job that sleeps is `delayed`. `done` needs a kept result. A job that is `gone` has succeeded or was removed. */
  state: "ready" | "running" | "delayed" | "waiting" | "dead" | "done" | "gone";
  /** The job's own progress, or that of its children while it waits. A job that is done keeps them. */
  done: number;
  total: number;
  /** 0 to 1. */
  fraction: number;
  children: Record<keyof Children, number>;
  /** Of the last attempt; empty if there is none, and while the job waits or sleeps. */
  error: string;
  /** The name of the signal that it waits for. */
  signal?: string;
  /** When that wait or its sleep ends, in RFC 3339. */
  until?: string;
}

/** The job is dead. */
export class JobFailed extends Error {
  override name = "JobFailed";

  constructor(readonly item: Item) {
    super(`job ${item.id} of ${item.queue} is dead: ${item.lastError}`);
  }
}

/** There is neither the job nor its result. */
export class NoResult extends Error {
  override name = "NoResult";
}

export function counts(children?: Children): Status["children"] {
  const count = (name: keyof Children) => Number(children?.[name] ?? 0);
  return { live: count("live"), done: count("done"), dead: count("dead"), removed: count("removed"), skipped: count("skipped") };
}

/** What the cluster keeps of a job that has returned this. */
export function keptResult(task: string, result: unknown, keptFor: number, progress?: ProgressInput): NewResultInput {
  const { value, typed } = wrap(result);
  const json = write({ value });
  if (json.length > MAX_BYTES) throw new RangeError(`a result can have 1 MiB: ${TOO_LARGE}`);
  return { json: Buffer.from(json).toString(), task, typed, keep: clamp(keptFor, 1000, LONGEST_DELAY), progress };
}

/** Waits until the job has ended, also through an outage. */
export async function resultOf(client: Caller, job: GetJobRequest, timeout: number, signal?: AbortSignal): Promise<unknown> {
  const began = performance.now();
  const waited = () => performance.now() - began;
  for (let id = job.id; ; ) {
    const asked = waited();
    try {
      const found = await client.call("GetJob", { ...job, id, wait: clamp(timeout - asked, 0, LONGEST_WAIT) }, { signal });
      const { state, item, result } = found;
      if (state === "STATE_GONE" || result?.lost)
        throw new NoResult(`${job.queue} has neither this job nor its result: does the task have keepResult? ${NEW_ID}`);
      if (result) return unwrap({ value: readObject(bytes(result.json))?.value, typed: result.typed || undefined });
      if (item && state === "STATE_DEAD") throw new JobFailed(item);
      const message = `job ${found.id} of ${job.queue} is still ${wordOf(state)} after ${timeout} ms`;
      if (waited() >= timeout) throw Object.assign(new Error(message), { name: "TimeoutError" });
      // Otherwise it would never end for a key that is sent again and again.
      id = found.id;
    } catch (error) {
      if (!isOutage(error) || waited() >= timeout) throw error;
    }
    // The cluster can end a wait early.
    const pause = clamp(waited() / 5, 10, 1000) - (waited() - asked);
    await sleep(Math.max(Math.min(pause, timeout - waited()), 0), signal);
  }
}

export function statusOf({ state, item, progress, error }: GetJobResponse): Status {
  const [done, total] = [Number(progress?.done ?? 0), Number(progress?.total ?? 0)];
  const fraction = state === "STATE_DONE" ? 1 : total && Math.min(done / total, 1);
  const status = { state: wordOf(state), done, total, fraction, children: counts(item?.saved?.children), error };
  const wait = item?.saved?.waitFor;
  if (item?.state !== "STATE_DELAYED" || wait?.state !== "STATE_WAITING") return status;
  return { ...status, ...(wait.name && { signal: wait.name }), ...(wait.endTime && { until: wait.endTime.toISOString() }) };
}

function wordOf(state: GetJobResponse["state"]): Status["state"] {
  return state.replace("STATE_", "").toLowerCase() as Status["state"];
}
