// Sends the tracebacks of failed attempts to the job history. It is best effort, so it drops what it cannot send.

import { sha256 } from "../client/names.js";
import type { Item, TracebackInput } from "../generated/api.js";
import { cut } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { MINUTE, sleep, within } from "../time.js";

const LONGEST = 16_000;
const GAP = "\n…\n";
const MOST_WAITING = { bytes: 256 << 10, leases: 10_000 };
const MOST_IN_CALL = { bytes: 64 << 10, leases: 1000, entries: 100 };
// Between two calls for one queue.
const PAUSE = 1000;
const FLUSH = 1000;
// How long the cluster knows a text by its digest.
const KNOWN_FOR = 10 * MINUTE;
const MOST_KNOWN = 1000;

export class Tracebacks {
  /** The leases, by queue and text. */
  readonly #waiting = new Map<string, Map<string, bigint[]>>();
  readonly #held = { bytes: 0, leases: 0 };
  /** When each text was sent, by digest and queue. The oldest is first. */
  readonly #sent = new Map<string, number>();
  readonly #flushing = new AbortController();
  readonly #ended = new AbortController();
  #sending?: Promise<void>;

  constructor(private readonly app: Registry) {}

  add({ queue, lease }: Item, whole: string): void {
    if (this.#ended.signal.aborted) return;
    const text = abridged(whole);
    const texts = this.#waiting.get(queue) ?? new Map<string, bigint[]>();
    const leases = texts.get(text) ?? [];
    const bytes = this.#held.bytes + (leases.length ? 0 : Buffer.byteLength(text));
    if (bytes > MOST_WAITING.bytes || this.#held.leases >= MOST_WAITING.leases) return;
    leases.push(lease);
    this.#waiting.set(queue, texts.set(text, leases));
    this.#held.bytes = bytes;
    this.#held.leases++;
    this.#sending ??= this.#sendAll();
  }

  async close(): Promise<void> {
    this.#flushing.abort();
    if (this.#sending) await within(FLUSH, this.#sending);
    this.#ended.abort();
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.size && !this.#ended.signal.aborted) {
      for (const queue of [...this.#waiting.keys()]) await this.#send(queue);
      await sleep(PAUSE, this.#flushing.signal).catch(() => {});
    }
    this.#sending = undefined;
  }

  async #send(queue: string): Promise<void> {
    const [began, taken] = [performance.now(), this.#take(queue)];
    const request = { queue, tracebacks: [...taken.values()] };
    const response = await this.app.client.call("AddTracebacks", request, { signal: this.#ended.signal }).catch(() => {});
    for (const [name, { text }] of taken) {
      if (text || !response?.sequence) this.#sent.delete(name);
      if (text && response?.sequence) this.#sent.set(name, began);
    }
    for (const name of this.#sent.keys()) if (this.#sent.size > MOST_KNOWN) this.#sent.delete(name);
  }

  /** What fits into one call, by its name in `#sent`. */
  #take(queue: string): Map<string, TracebackInput> {
    const [taken, room] = [new Map<string, TracebackInput>(), { ...MOST_IN_CALL }];
    const texts = this.#waiting.get(queue) ?? new Map<string, bigint[]>();
    for (const [text, all] of texts) {
      const [digest, bytes] = [sha256(text).slice(0, 16), Buffer.byteLength(text)];
      const isKnown = performance.now() < (this.#sent.get(digest + queue) ?? -Infinity) + KNOWN_FOR;
      room.bytes -= isKnown ? 0 : bytes;
      if (room.bytes < 0 || !room.leases || !room.entries--) break;
      const leases = all.splice(0, room.leases);
      room.leases -= leases.length;
      this.#held.leases -= leases.length;
      taken.set(digest + queue, isKnown ? { leases, digest: new Uint8Array(Buffer.from(digest, "hex")) } : { leases, text });
      if (!all.length && texts.delete(text)) this.#held.bytes -= bytes;
    }
    if (!texts.size) this.#waiting.delete(queue);
    return taken;
  }
}

/** Cuts it in the middle. The start has the error, and the end has its first cause. */
function abridged(text: string): string {
  if (Buffer.byteLength(text) <= LONGEST) return text.toWellFormed();
  const half = Math.floor((LONGEST - Buffer.byteLength(GAP)) / 2);
  const end = Buffer.from(text.slice(-half)).subarray(-half);
  return cut(text, half) + GAP + end.subarray(end.findIndex((byte) => byte >> 6 !== 2)).toString();
}
