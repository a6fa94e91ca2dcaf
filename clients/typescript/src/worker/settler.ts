import { is, isWorkerOutage } from "../client/errors.js";
import type { CommitRequest, CommitResponse, ReleaseRequest } from "../generated/api.js";
import { Reject, refused, Wait } from "../tasks/endings.js";
import { MAX_BYTES, MAX_JOBS, oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { MINUTE, sleep } from "../time.js";
import { type Attempt, Stop } from "./attempt.js";
import type { Received } from "./keeper.js";

const PAUSE = 500;
const WARN_EVERY = 10_000;

/** A finished job that shares a call with others. It is told whether that call has acked it. */
interface Done {
  attempt: Attempt;
  resolve(isAcked: boolean): void;
}

/** Stores how jobs have ended. It outlasts outages, so that a finished job does not run again. */
export class Settler {
  /** The jobs whose follow-ups wait for space. */
  readonly blocked = new Set<Attempt>();
  /** Plain acks. They wait a moment for a `Receive` to carry them, which saves a call. */
  readonly acks: Done[] = [];
  readonly #results: Done[] = [];
  #timer?: NodeJS.Timeout;
  #warned = -Infinity;

  constructor(
    private readonly app: Registry,
    private readonly draining: AbortSignal,
    private readonly ended: AbortSignal,
    private readonly onChange: () => void,
  ) {}

  /** Repeats a call during an outage, until the signal aborts. */
  async persist<T>(call: () => Promise<T>, signal = this.ended, passes = isWorkerOutage): Promise<T> {
    for (; ; await sleep(PAUSE)) {
      try {
        return await call();
      } catch (error) {
        if (!passes(error) || signal.aborted) throw error;
        this.warn(error);
      }
    }
  }

  warn(error: unknown): void {
    if (performance.now() < this.#warned + WARN_EVERY) return;
    this.#warned = performance.now();
    this.app.logger.warn(oneLine(`${error}; trying again`));
  }

  /** Throws what ends the attempt instead, if the cluster refuses. */
  async succeed(attempt: Attempt): Promise<void> {
    if (attempt.followUps.count || attempt.kept || attempt.hasFlow || !(await this.#share(attempt))) await this.#commit(attempt);
  }

  async release(attempts: Attempt[], request: ReleaseRequest): Promise<void> {
    const leases = attempts.map(({ item }) => item.lease);
    try {
      if (leases.length) await this.persist(() => this.app.client.call("Release", { ...request, leases }));
    } catch (error) {
      for (const attempt of attempts) this.app.logger.error(oneLine(`${attempt} returns only when its lease ends: ${error}`));
    }
  }

  /** Lets a `Receive` carry the waiting acks. */
  async carry(receive: (acks: bigint[]) => Promise<Received>): Promise<Received> {
    const carried = this.acks.splice(0, MAX_JOBS);
    if (!this.acks.length) clearTimeout(this.#timer);
    let response: Received | undefined;
    try {
      response = await receive(carried.map(({ attempt }) => attempt.item.lease));
      return response;
    } finally {
      for (const { attempt, resolve } of carried) resolve(response?.lost.includes(attempt.item.lease) === false);
    }
  }

  #share(attempt: Attempt): Promise<boolean> {
    return new Promise((resolve) => {
      if (attempt.result) {
        if (this.#results.push({ attempt, resolve }) === 1) setImmediate(() => this.#flush(this.#results));
      } else {
        if (this.acks.push({ attempt, resolve }) === 1) this.#timer = setTimeout(() => this.#flush(this.acks), 2);
        this.onChange();
      }
    });
  }

  #flush(waiting: Done[]): void {
    while (waiting.length) {
      let [count, size] = [0, 0];
      for (const { attempt } of waiting.slice(0, MAX_JOBS)) {
        size += attempt.result?.length ?? 0;
        if (size <= MAX_BYTES) count++;
      }
      const part = waiting.splice(0, count);
      const tell = (isAcked: boolean) => () => part.map(({ resolve }) => resolve(isAcked));
      this.#send(part.map(({ attempt }) => attempt)).then(tell(true), tell(false));
    }
  }

  /** A repeat cannot push twice, because the first execution has ended the leases. */
  #send(attempts: Attempt[], exceedLimits?: true): Promise<CommitResponse> {
    const request: CommitRequest = {
      acks: attempts.map(({ item }) => item.lease),
      results: attempts.flatMap(({ item, result, kept }) => (result || kept ? { ...kept, lease: item.lease, body: result } : [])),
      pushes: attempts.flatMap(({ followUps }) => followUps.batches),
      exceedLimits,
    };
    return this.persist(() => this.app.client.call("Commit", request));
  }

  async #commit(attempt: Attempt): Promise<void> {
    try {
      for (let refusals = 0; ; await sleep(PAUSE)) {
        // A worker that is stopping cannot wait, and the job would run again.
        const exceedLimits = this.draining.aborted || undefined;
        try {
          return void (await this.#send([attempt], exceedLimits));
        } catch (error) {
          if (is(error, "LEASE_LOST"))
            return this.app.logger.warn(oneLine(`${attempt} is done, but its lease was gone: it may run again`));
          if (is(error, "CHILDREN_LIVE")) throw new Wait({ wait: 0 });
          // The next call has a new name.
          if (is(error, "REQUEST_FORGOTTEN")) continue;
          if (!is(error, "RESOURCE_EXHAUSTED")) throw refused("the ack, result or follow-ups", error);
          if (exceedLimits) throw Object.assign(new Stop("forced"), { cause: error });
          if (this.draining.aborted) continue;
          // A flow can hold the very space that it waits for. A full queue of ordinary follow-ups is only backpressure.
          const canDeadlock =
            attempt.followUps.batches.some((it) => it.siblings) || (attempt.result && !is(error, "QUEUE_AT_LIMIT"));
          if (canDeadlock && ++refusals > MINUTE / PAUSE)
            throw new Reject("its result or siblings found no space", { cause: error });
          this.warn(error);
          this.blocked.add(attempt);
          this.onChange();
        }
      }
    } finally {
      this.blocked.delete(attempt);
    }
  }
}
