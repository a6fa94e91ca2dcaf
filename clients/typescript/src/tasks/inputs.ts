// Checks that each run gives a spawn the same inputs. It must pass for a correct flow, so it compares field by field,
// and only the fields that both runs have. The order of keys, sets and maps does not count.

import { types } from "node:util";
import type { Entry } from "./entry.js";
import { argumentsOf, cut, type Outgoing } from "./items.js";
import { isPlain } from "./json.js";
import { wrap } from "./values.js";

// The others are not compared. Outer fields come first.
const MOST_FIELDS = 32;
const LONGEST_PATH = 60;

/** By a field's path: a hash of the places where it occurs, and one of its values there. Sums ignore the order. */
type Sums = Map<string, readonly [places: number, values: number]>;

/** The hashes of the first `checked` inputs, and of the last one. */
export class InputCheck {
  #head: Sums;

  constructor(
    private readonly checked: number,
    earlier: Entry["fields"] = {},
  ) {
    this.#head = new Map(Object.keys(earlier).map((path) => [path, [0, 0]]));
  }

  /** Returns a function for the fields of an entry in which this input is the last one sent. */
  add(index: number, child: Outgoing): () => Partial<Entry> {
    const sums = new Map(this.#head);
    addFields(sums, index, child);
    if (index < this.checked) this.#head = sums;
    return () => {
      const fields = Object.fromEntries(Array.from(sums, ([path, both]) => [path, both.map((it) => it.toString(36)).join()]));
      return { sent: index + 1, fields, hashed: index + 1 };
    };
  }
}

/** The first field with other values. One that is not in the same places has been added or removed, and does not count. */
export function differingField({ fields = {}, hashed, sent }: Entry, now: Partial<Entry>): string | undefined {
  if (hashed !== sent) return undefined;
  return Object.keys(fields).find((path) => {
    const [before, present] = [fields[path], now.fields?.[path]].map((text) => String(text).split(","));
    return before?.[0] === present?.[0] && before?.[1] !== present?.[1];
  });
}

function addFields(sums: Sums, index: number, { item }: Outgoing): void {
  const found: [path: string, place: number, value: unknown][] = [["(task)", index, item.headers.task]];
  for (const [key, value] of Object.entries(argumentsOf({ ...item, topic: "" }) ?? {})) found.push([key, index, value]);
  for (const [whole, place, value] of found) {
    const path = whole.length > LONGEST_PATH ? cut(whole, LONGEST_PATH) : whole;
    const before = sums.get(path);
    if (!before && sums.size >= MOST_FIELDS) continue;
    const [places, values] = before ?? [0, 0];
    sums.set(path, [(places + mix(place, "")) >>> 0, (values + mix(place, summary(value))) >>> 0]);
    if (isPlain(value)) {
      for (const [key, inner] of Object.entries(value)) found.push([`${path}.${key}`, place, inner]);
    } else if (Array.isArray(value)) {
      for (const [at, inner] of value.entries()) found.push([`${path}[]`, mix(place, `${at}`), inner]);
    } else if (types.isSet(value)) {
      for (const inner of value) found.push([`${path}[]`, place, inner]);
    } else if (types.isMap(value)) {
      for (const [key, inner] of value) {
        found.push([`${path}[key]`, place, key], [`${path}[]`, mix(place, summary(key)), inner]);
      }
    }
  }
}

/** A value without its members. */
function summary(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return `[${value.length}]`;
  if (types.isSet(value) || types.isMap(value)) return `[${value.size}]`;
  return isPlain(value) ? "{}" : String(wrap(value).value);
}

/** A quick hash of 32 bits. It only has to find mistakes. */
function mix(seed: number, text: string): number {
  const stir = (hash: number) => Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  let hash = stir(stir(seed + 1));
  for (let at = 0; at < text.length; at++) hash = stir(hash + text.charCodeAt(at) + 1);
  return stir(stir(hash));
}

/** The inputs with their indexes, except those from `skipFrom` to before `skipTo`. Skipping costs no promise if it can. */
export async function* numbered<A>(
  inputs: Iterable<A> | AsyncIterable<A>,
  skipFrom: number,
  skipTo: number,
): AsyncGenerator<[number, A]> {
  let index = -1;
  const isWanted = () => ++index < skipFrom || index >= skipTo;
  if (Symbol.iterator in inputs) {
    for (const input of inputs) if (isWanted()) yield [index, input];
  } else {
    for await (const input of inputs) if (isWanted()) yield [index, input];
  }
}
