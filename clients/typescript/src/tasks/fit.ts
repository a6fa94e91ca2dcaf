// An unknown field is ignored if it is empty, or has its sender's default. Only a task's `parse` knows which fields are unknown.

import { isPlain } from "./json.js";
import { succeeds } from "./strip.js";
import { mapFields, type Revive, revived } from "./values.js";

// Each costs a call of `parse`.
const MOST_TRIALS = 100;

/** What the function gets for these arguments. `typed` is their header `ftqueue-typed`. Throws the error of `parse`. */
export function fitted<A>(plain: unknown, { parse, revive }: { parse?(args: unknown): A; revive?: Revive }, typed = "[]"): A {
  const args = revived(plain, revive);
  if (!parse) return args as A;
  try {
    return parse(args);
  } catch (error) {
    const [defaults, hidden] = [defaultsIn(typed), new Set<string>()];
    const isIdle = (path: string, value: unknown) => defaults.includes(path) || isEmpty(value);
    hiding(args, (path, value) => isIdle(path, value) && Boolean(hidden.add(path)));
    const trial = () => parse(hiding(args, (path, value) => hidden.has(path) && isIdle(path, value)));
    if (hidden.size > MOST_TRIALS || !succeeds(() => void trial())) throw error;
    // Only those stay hidden that `parse` refuses to see.
    for (const path of [...hidden]) if (hidden.delete(path) && !succeeds(() => void trial())) hidden.add(path);
    return trial();
  }
}

/** A copy in which some fields cannot be listed. A schema still reads those that it knows, because it does that by name. */
function hiding(value: unknown, hides: (path: string, value: unknown) => boolean, path = ""): unknown {
  if (Array.isArray(value)) return value.map((each) => hiding(each, hides, path));
  if (!isPlain(value)) return value;
  const copy = mapFields(value, (each, key) => hiding(each, hides, `${path}/${key}`));
  for (const key in value) if (hides(`${path}/${key}`, value[key])) Object.defineProperty(copy, key, { enumerable: false });
  return copy;
}

function isEmpty(value: unknown): boolean {
  return Array.isArray(value) || isPlain(value) ? !Object.keys(value).length : [null, false, 0, 0n, ""].includes(value as null);
}

/** Python notes them with their classes, as in `pet/Dog.toy`. */
function defaultsIn(typed: string): string[] {
  try {
    return JSON.parse(typed)[0].defaults.map((path: string) => `/${path.replace(/\/[^/.]*\./g, "/")}`);
  } catch {
    return [];
  }
}
