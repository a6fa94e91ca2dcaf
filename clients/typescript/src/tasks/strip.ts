// A send stores the input of `parse` and not its output, because the worker parses again: a transform would apply twice.

import { write } from "./json.js";
import { type Fields, isData, mapFields, pack } from "./values.js";

// Each costs a call of `parse`. Only a `parse` that turns a record into something else reads more.
const MOST_TRIALS = 100;

/** Checks the arguments, and returns them without the fields that `parse` strips. A field that it renames or merges stays. */
export function stripped<A>(args: A, parse: (args: unknown) => unknown): A {
  const parsed = parse(args);
  const [missing, read] = [new Set<string>(), new Set<string>()];
  const watch = (fields: Fields, key: string | symbol, act: typeof Reflect.has) => {
    read.add(String(key));
    return act(fields, key);
  };
  const watched = copy(args, parsed, (fields, keys) => {
    for (const key of keys) missing.add(key);
    return new Proxy(fields, {
      get: (_, key) => watch(fields, key, Reflect.get),
      has: (_, key) => watch(fields, key, Reflect.has),
    });
  });
  if (!missing.size) return args;
  const without = (names: Set<string>) =>
    copy(args, parsed, (fields, keys) => {
      for (const key of keys) if (names.has(key)) delete fields[key];
      return fields;
    });

  // What `parse` does not even read cannot matter. Any other field can go only if the output stays the same without it.
  const hasRun = succeeds(() => void readAll(parse(watched)));
  const dropped = new Set([...missing].filter((name) => hasRun && !read.has(name)));
  for (const name of [...missing].filter((name) => !dropped.has(name)).slice(0, MOST_TRIALS)) {
    if (succeeds(() => textOf(parse(without(new Set(dropped).add(name)))) === textOf(parsed))) dropped.add(name);
  }
  return without(dropped) as A;
}

/** Copies `given`. `change` gets each object that has keys which its counterpart in `parsed` lacks. */
function copy(given: unknown, parsed: unknown, change: (fields: Fields, keys: string[]) => Fields): unknown {
  if (given === parsed) return given;
  if (Array.isArray(given) && Array.isArray(parsed)) return given.map((each, at) => copy(each, parsed[at] ?? parsed[0], change));
  if (!isData(given) || !isData(parsed)) return given;
  const fields = mapFields(given, (each, key) => copy(each, parsed[key], change));
  const keys = Object.keys(given).filter((key) => !Object.hasOwn(parsed, key));
  return keys.length ? change(fields, keys) : fields;
}

/** `parse` can also pass an object on without reading it. */
function readAll(output: unknown): void {
  const found = new Set([output]);
  for (const each of found) {
    if (typeof each !== "object" || !each || ArrayBuffer.isView(each)) continue;
    for (const inner of each instanceof Map || each instanceof Set ? each : Object.values(each)) found.add(inner);
  }
}

function textOf(value: unknown): string {
  return Buffer.from(write(pack({ value }))).toString();
}

export function succeeds(trial: () => boolean | undefined): boolean {
  try {
    return trial() ?? true;
  } catch {
    return false;
  }
}
