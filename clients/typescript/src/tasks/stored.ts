// Where a flow's log is kept: its end in the checkpoint, and the rest in the archive. See docs/reference/task-convention.md.

import type { SaveRequest } from "../generated/api.js";
import { Misfit, OTHER_CODE, Reject } from "./endings.js";
import { type Entry, kept, title } from "./entry.js";
import { MAX_SAVED } from "./items.js";
import { bytes, isPlain, readObject, write } from "./json.js";

/** A new entry that would make the checkpoint longer moves the earlier ones to the archive. */
const SHORT = 16 << 10;
const NOTHING: Uint8Array = new Uint8Array();

export class Stored {
  readonly entries: Entry[] = [];
  /** The steps and sends that were taken back, by title. They keep their values. */
  readonly spare = new Map<string, Entry>();
  /** Copies of the entries that are not in the archive. */
  readonly #tail: Entry[];
  #hasArchive: boolean;

  /** Throws `Misfit` if the data has another format. */
  constructor(checkpoint = NOTHING, archive = NOTHING) {
    const { flow, log, kept = [], spare = kept } = checkpoint.length ? (readObject(checkpoint) ?? {}) : { flow: 1, log: [] };
    const lines = new TextDecoder().decode(archive).split("\n").filter(Boolean);
    const archived = lines.map((line) => readObject(bytes(line)));
    this.#hasArchive = archived.length > 0;
    if (flow !== 1 || !isLog(log) || !isLog(spare) || !isLog(archived) || this.#hasArchive !== (log[0]?.call === "archive"))
      throw new Misfit(`${OTHER_CODE}code changed: the checkpoint has another format`);
    this.#tail = [...(spare.length ? [...spare, again(0)] : []), ...log.slice(Number(this.#hasArchive))];
    for (const entry of [...archived, ...this.#tail]) this.#apply({ ...entry });
  }

  /** The next checkpoint stores it. */
  append(entry: Entry): void {
    this.#tail.push({ ...entry });
    this.#apply(entry);
  }

  /** Keeps only so many entries. */
  takeBack(count: number): void {
    this.append(again(count));
  }

  /** With `last`, as it would be if the last entry were that. */
  checkpoint(last?: Entry): Uint8Array {
    const head = this.#hasArchive ? [{ call: "archive", name: "" }] : [];
    return write({ flow: 1, log: [...head, ...(last ? this.#tail.with(-1, last) : this.#tail)] });
  }

  /** The requests that store a new entry, or a change of the last one. Each must succeed before the next is taken. */
  *requests(entry: Entry, request: SaveRequest): Generator<SaveRequest> {
    const tail = this.#tail;
    const isNew = this.entries.at(-1) !== entry;
    if (isNew) this.append(entry);
    // A worker of 0.6.0 would use the entries in front of an `again`, but it waits for other code if it sees an archive.
    const mustMove = tail.some(({ call }) => call === "again") || this.checkpoint(entry).length > (isNew ? SHORT : MAX_SAVED);
    if (mustMove && tail.length > 1) {
      const archive = this.#archive(tail.length - 1);
      // A new entry counts only together with its request, which can have its children.
      const held = isNew ? tail.splice(0) : [];
      yield { archive, checkpoint: this.checkpoint() };
      tail.push(...held);
    }
    tail[tail.length - 1] = { ...entry };
    // A spawn or a fold can still change.
    const canMove = tail.length === 1 && entry.sent === undefined && !request.children;
    const archive = canMove && this.checkpoint().length > SHORT ? this.#archive(1) : undefined;
    const checkpoint = this.checkpoint();
    if (checkpoint.length > MAX_SAVED) throw new Reject(`${title(entry)} has over 64 KiB: keep only ids or sums in it`);
    yield { ...request, archive, checkpoint };
  }

  #archive(count: number): Uint8Array {
    this.#hasArchive = true;
    return Buffer.concat(this.#tail.splice(0, count).flatMap((entry) => [write(entry), bytes("\n")])) as Uint8Array;
  }

  #apply(entry: Entry): void {
    if (entry.call !== "again") this.entries.push(entry);
    else
      for (const it of this.entries.splice(Number(entry.value))) if (/^(step|send)$/.test(it.call)) this.spare.set(title(it), it);
  }
}

/** The values of the finished steps, by name. There are none if the data has another format. */
export function savedSteps(checkpoint: Uint8Array, archive?: Uint8Array): Map<string, unknown> {
  try {
    const { entries, spare } = new Stored(checkpoint, archive);
    return new Map([...entries, ...spare.values()].filter(({ call }) => call === "step").map((it) => [it.name, kept(it)]));
  } catch {
    return new Map();
  }
}

function again(count: number): Entry {
  return { call: "again", name: "", value: count };
}

function isLog(value: unknown): value is Entry[] {
  return Array.isArray(value) && value.every(isPlain);
}
