// Sends that would wait for a request name share one request. A send that finds a free name goes at once.
//
// A burst of sends can block the event loop for seconds, and no request can move meanwhile. So the timeout of a send that
// waits counts from the loop's next turn.

import type { NewItemInput, PushRequest, PushResponse } from "../generated/api.js";
import { after, onAbort } from "../time.js";
import { encode } from "./codec.js";
import { CallError, is, isOutage } from "./errors.js";
import type { Name, Names } from "./names.js";

export const MAX_JOBS = 100;
export const MAX_BYTES = 1 << 20;

/** Makes the request under a name that was taken from the pool, and gives one back. */
export type Push = (name: Name, request: PushRequest, timeout: number, signal: AbortSignal) => Promise<PushResponse>;

interface Send {
  item: NewItemInput;
  timeout: number;
  deadline: number;
  outcome: PromiseWithResolvers<PushResponse>;
  /** Removes its listener from the caller's signal. */
  forget?: () => void;
  /** The deadline of the request in flight that has it. */
  sentUntil?: number;
  /** Its timeout has passed, and it only waits for the request in flight. */
  isOverdue?: boolean;
  hasEnded?: boolean;
  error?: unknown;
}

export class Merger {
  /** By queue, the request that further sends can join. */
  readonly #open = new Map<string, Merged>();

  constructor(
    private readonly names: Names,
    private readonly push: Push,
  ) {}

  /** Returns nothing if the caller must make a request of its own. Later sends then do not pass that one. */
  join(request: PushRequest, timeout: number, signal?: AbortSignal): Promise<PushResponse> | undefined {
    const { queue = "", items: [item, ...more] = [], ...options } = request;
    // Of several jobs with `replace` in one request, only the last gets an id.
    if (!item || more.length || item.replace || Object.values(options).some(Boolean) || this.names.hasFree) {
      this.#open.delete(queue);
      return;
    }
    signal?.throwIfAborted();
    // A job that cannot be encoded throws here, for its own caller.
    const size = Buffer.byteLength(JSON.stringify(encode("PushRequest", request)));
    let merged = this.#open.get(queue);
    if (!merged?.hasRoom(size)) {
      const close = () => this.#open.get(queue) === merged && this.#open.delete(queue);
      merged = new Merged(queue, this.names, this.push, close);
      this.#open.set(queue, merged);
    }
    return merged.join(item, size, timeout, signal);
  }
}

/** The sends of one request. It goes on for as long as any of their callers waits. */
class Merged {
  readonly #sends: Send[] = [];
  readonly #abandoned = new AbortController();
  #bytes = 0;
  #callers = 0;
  /** The sends that have joined in this turn of the loop. */
  readonly #untimed: Send[] = [];
  readonly #timers: (() => void)[] = [];

  constructor(
    private readonly queue: string,
    private readonly names: Names,
    private readonly push: Push,
    private readonly close: () => void,
  ) {}

  hasRoom(size: number): boolean {
    return this.#sends.length < MAX_JOBS && this.#bytes + size <= MAX_BYTES;
  }

  join(item: NewItemInput, size: number, timeout: number, signal?: AbortSignal): Promise<PushResponse> {
    const send: Send = { item, timeout, deadline: performance.now() + timeout, outcome: Promise.withResolvers() };
    this.#bytes += size;
    this.#callers++;
    if (signal) send.forget = onAbort(signal, () => this.#end(send) && send.outcome.reject(signal.reason));
    if (this.#untimed.push(send) === 1) setImmediate(() => this.#startTimers());
    if (this.#sends.push(send) === 1) void this.#deliver(this.#sends);
    return send.outcome.promise;
  }

  #startTimers(): void {
    const waiting = this.#untimed.splice(0).filter((send) => !send.hasEnded);
    for (const [timeout, sends] of Map.groupBy(waiting, (send) => send.timeout)) {
      for (const send of sends) send.deadline = performance.now() + timeout;
      this.#timers.push(after(timeout, () => this.#timeOut(sends)));
    }
  }

  #timeOut(sends: Send[]): void {
    for (const send of sends) {
      if (send.sentUntil === undefined) {
        this.#fail(send, new CallError("the timeout passed behind other sends", "DEADLINE_EXCEEDED", "NOT_SENT"));
      } else if (send.sentUntil > performance.now() + send.timeout / 4) {
        this.#fail(send, new CallError("no response came in time", "DEADLINE_EXCEEDED", "NO_ANSWER", "unknown"));
      } else {
        // Its request ends soon anyway, and that one's error says more.
        send.isOverdue = true;
      }
    }
  }

  /** Returns false if it had ended before. */
  #end(send: Send): boolean {
    if (send.hasEnded) return false;
    send.hasEnded = true;
    send.forget?.();
    if (--this.#callers) return true;
    this.close();
    this.#abandoned.abort();
    for (const cancel of this.#timers) cancel();
    return true;
  }

  /** Each caller gets an error of its own, because callers add to it. */
  #fail(send: Send, error: unknown): void {
    if (!this.#end(send)) return;
    const own =
      error instanceof CallError && new CallError(error.message, error.code, error.reason, error.outcome, error.metadata);
    send.error = error;
    send.outcome.reject(own || error);
  }

  async #deliver(waiting: Send[]): Promise<void> {
    const { signal } = this.#abandoned;
    let sends = waiting;
    try {
      if (waiting.every((send) => send.hasEnded)) return;
      const name = await this.names.take(Infinity, signal);
      this.close();
      this.#startTimers();
      sends = waiting.filter((send) => !send.hasEnded);
      if (!sends.length) return this.names.give(name);
      const now = performance.now();
      // The callers' own code can have blocked the event loop meanwhile.
      const left = Math.max(...sends.map(({ deadline, timeout }) => Math.max(deadline - now, timeout / 4)));
      for (const send of sends) send.sentUntil = now + left;
      const response = await this.push(name, { queue: this.queue, items: sends.map(({ item }) => item) }, left, signal);
      for (const [at, send] of sends.entries()) {
        if (this.#end(send)) send.outcome.resolve({ ...response, ids: response.ids.slice(at, at + 1) });
      }
    } catch (error) {
      if (sends.length > 1 && mayConcernOnlySome(error)) await this.#regroup(sends, error);
      else for (const send of sends) this.#fail(send, error);
    }
  }

  /** Sends the halves one after the other, which keeps the order. */
  async #regroup(sends: Send[], error: unknown): Promise<void> {
    for (const send of sends) send.sentUntil = undefined;
    this.#timeOut(sends.filter((send) => send.isOverdue));
    const [first, second] = [sends.slice(0, sends.length >> 1), sends.slice(sends.length >> 1)];
    await this.#deliver(first);
    // Otherwise a full queue would cost two requests for each send. But one with a key may need no room.
    const [smallest] = first.filter((send) => isFull(send.error)).sort((one, other) => sizeOf(one) - sizeOf(other));
    if (smallest && isFull(error)) {
      for (const send of second) if (!send.item.key && sizeOf(send) >= sizeOf(smallest)) this.#fail(send, smallest.error);
    }
    await this.#deliver(second);
  }
}

/** After an unknown outcome, another request could store a job twice. */
function mayConcernOnlySome(error: unknown): boolean {
  const isDefinite = error instanceof CallError && error.outcome !== "unknown";
  return isDefinite && !isOutage(error) && !is(error, "UNAUTHENTICATED", "PERMISSION_DENIED");
}

function isFull(error: unknown): boolean {
  return is(error, "RESOURCE_EXHAUSTED") && !isOutage(error);
}

/** As a queue's `maxBytes` counts it. */
function sizeOf({ item: { body, text = "", headers = {} } }: Send): number {
  const texts = Object.entries(headers).flat();
  return (body?.length ?? 0) + Buffer.byteLength(text + texts.join("")) + texts.length;
}
