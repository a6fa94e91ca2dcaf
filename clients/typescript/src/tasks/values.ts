// Values that JSON lacks. They travel as ordinary JSON, which any language can read, and notes beside it give their types.
// See docs/reference/task-convention.md.

import { types } from "node:util";
import { isLarge, isPlain } from "./json.js";

export type Fields = Record<string, unknown>;
/** A type; notes by key or index; or a container's kind with the note of its content. */
type Note = string | { [key: string]: Note } | [kind: "each" | "set" | "map", content?: Note];
/** The fields that are read as these types, by name, at any depth. */
export type Revive = Readonly<Record<string, "bigint" | "date">>;

/** Each leaves a value that it cannot read as it is, because the body can have been edited. */
const READERS = new Map<unknown, (plain: unknown) => unknown>([
  ["undefined", (plain) => plain ?? undefined],
  [
    "bigint",
    (plain) => (Number.isSafeInteger(plain) || (isText(plain) && /^-?\d+$/.test(plain)) ? BigInt(plain as string) : plain),
  ],
  ["number", (plain) => (isText(plain) ? Number(plain) : plain)],
  [
    "date",
    (plain) => (isText(plain) && (plain === "Invalid Date" || !Number.isNaN(Date.parse(plain))) ? new Date(plain) : plain),
  ],
  ["url", (plain) => (isText(plain) && URL.canParse(plain) ? new URL(plain) : plain)],
  ["buffer", (plain) => (isText(plain) ? Buffer.from(plain, "base64") : plain)],
  ["bytes", (plain) => (isText(plain) ? Uint8Array.from(Buffer.from(plain, "base64")) : plain)],
]);

/** The fields as JSON has them, and the text of `ftqueue-typed` if they need one. Throws `TypeError` for a value that cannot arrive equal. */
export function pack(fields: Fields): { plain: Fields; typed?: string } {
  const [plain, notes] = flatten(fields, [], new Set()) as [Fields, Record<string, Note>?];
  if (!notes) return { plain };
  // Python converts the named ones by their annotations.
  const names = Object.keys(notes).filter((name) => /"(date|set)"/.test(JSON.stringify(notes[name])));
  return { plain, typed: JSON.stringify([...names, { js: notes }]) };
}

/** The reverse of `pack`. It ignores the notes of other languages. */
export function unpack(plain: Fields, typed: unknown): Fields {
  let notes: unknown;
  try {
    notes = isText(typed) ? JSON.parse(typed).at(-1).js : undefined;
  } catch {}
  return isPlain(notes) ? (restore(plain, notes) as Fields) : plain;
}

/** A result or the value of a step, as the fields `value` and `typed`. */
export function wrap(value: unknown): { value: unknown; typed?: string } {
  if (value === undefined) return { value: null, typed: '[{"js":{"value":"undefined"}}]' };
  const { plain, typed } = pack({ value });
  return { value: plain.value, typed };
}

export function unwrap({ value, typed }: { value?: unknown; typed?: unknown }): unknown {
  return unpack({ value }, typed).value;
}

/** Gives the values of other languages, which have no notes, their declared types. */
export function revived(value: unknown, kinds: Revive | undefined, name = ""): unknown {
  if (!kinds) return value;
  if (Array.isArray(value)) return value.map((each) => revived(each, kinds, name));
  if (isPlain(value)) return mapFields(value, (each, key) => revived(each, kinds, key));
  return restore(value, kinds[name]);
}

export function mapFields(fields: Fields, change: (value: unknown, key: string) => unknown): Fields {
  // An assignment would treat `__proto__` differently.
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, change(value, key)]));
}

/** A plain object, or an instance of a class without methods. The compiler does not tell those apart. */
export function isData(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null) return false;
  for (let at = value; !isPlain(at); at = Object.getPrototypeOf(at)) {
    if (Reflect.ownKeys(Object.getPrototypeOf(at)).some((key) => key !== "constructor")) return false;
  }
  return true;
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}

function flatten(value: unknown, path: string[], parents: Set<unknown>): [plain: unknown, note?: Note] {
  if (value === null || typeof value === "string" || typeof value === "boolean") return [value];
  if (value === undefined) return [null, "undefined"];
  if (typeof value === "number") return Number.isFinite(value) ? [value] : [String(value), "number"];
  // Its size alone makes a large one a `bigint` again.
  if (typeof value === "bigint") return isLarge(value) ? [value] : [Number(value), "bigint"];
  if (Array.isArray(value) || isData(value)) return flattenAll(value, path, parents);
  if (types.isDate(value)) return [value.toJSON() ?? "Invalid Date", "date"];
  // By name, because Jest has classes of its own. A subclass would lose its methods.
  const kind = Object(value).constructor?.name;
  if (value instanceof URL) return [value.href, "url"];
  if (types.isUint8Array(value)) return [Buffer.from(value).toString("base64"), Buffer.isBuffer(value) ? "buffer" : "bytes"];
  if ((types.isMap(value) && kind === "Map") || (types.isSet(value) && kind === "Set")) {
    const [plain, note] = flattenAll([...(value as Set<unknown>)], path, parents, value);
    const container = kind === "Map" ? "map" : "set";
    return [plain, note ? [container, note] : [container]];
  }
  throw new TypeError(`'${path.join(".")}' is a ${kind}, which cannot arrive equal: convert it to a plain object or a string`);
}

function flattenAll(all: unknown[] | Fields, path: string[], parents: Set<unknown>, owner: unknown = all): [unknown, Note?] {
  if (parents.has(owner)) throw new TypeError(`'${path.join(".")}' contains itself`);
  parents.add(owner);
  const notes: [string, Note][] = [];
  const one = (value: unknown, key: string | number) => {
    path.push(String(key));
    const [plain, note] = flatten(value, path, parents);
    path.pop();
    if (note) notes.push([String(key), note]);
    return plain;
  };
  // A field that is `undefined` is left out, and reads the same.
  const plain = Array.isArray(all)
    ? Array.from(all, one)
    : mapFields(all, (each, key) => (each === undefined ? each : one(each, key)));
  parents.delete(owner);
  const first = notes[0]?.[1];
  if (!first) return [plain];
  const text = Array.isArray(all) && notes.length === all.length && JSON.stringify(first);
  return [plain, text && notes.every(([, note]) => JSON.stringify(note) === text) ? ["each", first] : Object.fromEntries(notes)];
}

function restore(plain: unknown, note: unknown): unknown {
  if (isPlain(note)) {
    const one = (each: unknown, key: string | number) => (Object.hasOwn(note, key) ? restore(each, note[key]) : each);
    return Array.isArray(plain) ? plain.map(one) : isPlain(plain) ? mapFields(plain, one) : plain;
  }
  if (Array.isArray(note) && Array.isArray(plain)) {
    const [kind, inner] = note;
    if (kind === "each") return plain.map((each) => restore(each, inner));
    const content = restore(plain, inner);
    if (kind === "set" && Array.isArray(content)) return new Set(content);
    if (kind === "map" && Array.isArray(content) && content.every(Array.isArray)) return new Map(content as [unknown, unknown][]);
  }
  const reader = READERS.get(note);
  return reader ? reader(plain) : plain;
}
