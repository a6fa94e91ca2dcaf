// Sends that would wait for a request name share one request. A send that finds a free name goes at once.
//
// The shared requests of a queue go one after the other, as those of `sendMany` do. That keeps their order, and a busy cluster
// is not flooded with tries that time out. A burst of sends can block the event loop for seconds, and no request can move
// meanwhile. So the timeout of a send that waits counts from the loop's next turn.

import type { NewItemInput, PushRequest, PushResponse } from "../generated/api.js";
import { after, onAbort } from "../time.js";
import { encode } from "./codec.js";
import { CallError, is, isDenial, isOutage } from "./errors.js";
import type { Name, Names } from "./names.js";

export const MAX_JOBS = 100;
export const MAX_BYTES = 1 << 20;
// While the requests before it get responses, a send waits for up to so many of the client's timeouts.
const PATIENCE = 6;

/** Makes the request under a name that was taken from the pool, and gives one back. */
export type Push = (name: Name, request: PushRequest, timeout: number, signal: AbortSignal) => Promise<PushResponse>;

/** How long a caller waits. A wait behind other sends never extends a timeout that was given for this call. */
interface Limits {
  timeout: number;
  isStrict: boolean;
  signal?: AbortSignal;
}

/** The shared requests of one queue. */
interface Lane {
  /** The one that further sends can join. */
  open?: Merged;
  /** Resolves when the last one has ended. */
  tail: Promise<void>;
  /** When the last one got a response. */
  progress: number;
}

interface Send extends Limits {
  item: NewItemInput;
  began?: number;
  outcome: PromiseWithResolvers<PushResponse>;
  /** Removes its listener from the caller's signal. */
  forget?: () => void;
  /** The deadline of the request in flight that has it. */
  sentUntil?: number;
  hasEnded?: boolean;
  error?: unknown;
}

export class Merger {
  readonly #lanes = new Map<string, Lane>();

  constructor(
    private readonly names: Names,
    private readonly push: Push,
  ) {}

  /** Returns nothing if the caller must make a request of its own. */
  join(request: PushRequest, limits: Limits): Promise<PushResponse> | undefined {
    if (this.names.hasFree) return;
    const { queue = "", items: [item, ...more] = [], ...options } = request;
    // Of several jobs with `replace` in one request, only the last gets an id.
    if (!item || more.length || item.replace || Object.values(options).some(Boolean)) return;
    limits.signal?.throwIfAborted();
    // A job that cannot be encoded throws here, for its own caller.
    const size = Buffer.byteLength(JSON.stringify(encode("PushRequest", request)));
    const lane = this.#lanes.get(queue) ?? { tail: Promise.resolve(), progress: 0 };
    if (!lane.open?.hasRoom(size)) {
      const merged = new Merged(queue, lane, this.names, this.push);
      const tail = lane.tail.then(async () => {
        await merged.deliver();
        if (lane.tail === tail) this.#lanes.delete(queue);
      });
      [lane.open, lane.tail] = [merged, tail];
      this.#lanes.set(queue, lane);
    }
    return lane.open.join(item, size, limits);
  }
}

/** The sends of one request. It goes on for as long as any of their callers waits. */
class Merged {
  readonly #sends: Send[] = [];
  readonly #abandoned = new AbortController();
  #bytes = 0;
  #callers = 0;
  #cancelTimer?: () => void;

  constructor(
    private readonly queue: string,
    private readonly lane: Lane,
    private readonly names: Names,
    private readonly push: Push,
  ) {}

  hasRoom(size: number): boolean {
    return this.#sends.length < MAX_JOBS && this.#bytes + size <= MAX_BYTES;
  }

  join(item: NewItemInput, size: number, limits: Limits): Promise<PushResponse> {
    const send: Send = { item, ...limits, outcome: Promise.withResolvers() };
    const { signal } = limits;
    // Only the first send of a turn of the event loop asks for the next turn.
    if (!this.#sends.length || this.#sends.at(-1)?.began !== undefined) setImmediate(() => this.#watch());
    this.#sends.push(send);
    this.#bytes += size;
    this.#callers++;
    if (signal) send.forget = onAbort(signal, () => this.#end(send) && send.outcome.reject(signal.reason));
    return send.outcome.promise;
  }

  /** Fails the sends whose time is over, and sets the timer for the next one. */
  #watch(): void {
    const now = performance.now();
    let next = Infinity;
    for (const send of this.#sends) {
      send.began ??= now;
      if (send.hasEnded) continue;
      if (this.#deadline(send) > now) {
        next = Math.min(next, this.#deadline(send));
      } else if (send.sentUntil === undefined) {
        this.#fail(send, new CallError("the timeout passed behind other sends", "DEADLINE_EXCEEDED", "NOT_SENT"));
      } else if (send.sentUntil > now + send.timeout / 4) {
        // If its request ends soon anyway, it waits for that one's error, which says more.
        this.#fail(send, new CallError("no response came in time", "DEADLINE_EXCEEDED", "NO_ANSWER", "unknown"));
      }
    }
    this.#cancelTimer?.();
    if (next < Infinity) this.#cancelTimer = after(next - now, () => this.#watch());
  }

  #deadline({ began = 0, timeout, isStrict }: Send): number {
    return Math.min(Math.max(began, isStrict ? 0 : this.lane.progress) + timeout, began + PATIENCE * timeout);
  }

  #close(): void {
    if (this.lane.open === this) this.lane.open = undefined;
  }

  /** Returns false if it had ended before. */
  #end(send: Send): boolean {
    if (send.hasEnded) return false;
    send.hasEnded = true;
    send.forget?.();
    if (--this.#callers) return true;
    this.#close();
    this.#abandoned.abort();
    this.#cancelTimer?.();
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

  async deliver(waiting = this.#sends): Promise<void> {
    const { signal } = this.#abandoned;
    let sends = waiting;
    try {
      if (waiting.every((send) => send.hasEnded)) return;
      const name = await this.names.take(Infinity, signal);
      this.#close();
      this.#watch();
      sends = waiting.filter((send) => !send.hasEnded);
      if (!sends.length) return this.names.give(name);
      const now = performance.now();
      // A shorter request would usually fail.
      const left = Math.max(...sends.map((send) => Math.max(this.#deadline(send) - now, send.timeout / 4)));
      for (const send of sends) send.sentUntil = now + left;
      const response = await this.push(name, { queue: this.queue, items: sends.map(({ item }) => item) }, left, signal);
      this.lane.progress = performance.now();
      for (const [at, send] of sends.entries()) {
        if (this.#end(send)) send.outcome.resolve({ ...response, ids: response.ids.slice(at, at + 1) });
      }
    } catch (error) {
      if (mayConcernOnlySome(error)) this.lane.progress = performance.now();
      if (sends.length > 1 && mayConcernOnlySome(error)) await this.#regroup(sends, error);
      else for (const send of sends) this.#fail(send, error);
    }
  }

  /** Sends the halves one after the other, which keeps the order. */
  async #regroup(sends: Send[], error: unknown): Promise<void> {
    for (const send of sends) send.sentUntil = undefined;
    this.#watch();
    const [first, second] = [sends.slice(0, sends.length >> 1), sends.slice(sends.length >> 1)];
    await this.deliver(first);
    // Otherwise a full queue would cost two requests for each send. But one with a key may need no room.
    const [smallest] = first.filter((send) => isFull(send.error)).sort((one, other) => sizeOf(one) - sizeOf(other));
    if (smallest && isFull(error)) {
      for (const send of second) if (!send.item.key && sizeOf(send) >= sizeOf(smallest)) this.#fail(send, smallest.error);
    }
    await this.deliver(second);
  }
}

/** After an unknown outcome, another request could store a job twice. */
function mayConcernOnlySome(error: unknown): boolean {
  const isDefinite = error instanceof CallError && error.outcome !== "unknown";
  return isDefinite && !isOutage(error) && !isDenial(error);
}

function isFull(error: unknown): boolean {
  return is(error, "RESOURCE_EXHAUSTED") && !isOutage(error);
}

/** As a queue's `maxBytes` counts it. */
function sizeOf({ item: { body, text = "", headers = {} } }: Send): number {
  const texts = Object.entries(headers).flat();
  return (body?.length ?? 0) + Buffer.byteLength(text + texts.join("")) + texts.length;
}
