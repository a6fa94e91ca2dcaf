// The final error of a step, which each later run must get again.

import { inspect } from "node:util";
import type { Entry } from "./entry.js";
import { cut, MAX_SAVED } from "./items.js";

const MOST_FIELDS = 32;
const LONGEST_FIELD = 1000;

interface Saved {
  class: string;
  /** The names of the classes that it extends. */
  bases?: string[];
  message: string;
  fields?: object;
}

const replayed = new WeakMap<object, Saved>();
let isHooked = false;

/** It keeps fields such as `code` and `status`, by which a `catch` can decide. Objects stay out: they can hold a whole request. */
export function failedEntry(name: string, thrown: unknown): Entry {
  const error = typeof thrown === "object" && thrown ? (thrown as Error) : new Error(String(thrown));
  const classes: string[] = [];
  for (let at = Object.getPrototypeOf(error); at; at = Object.getPrototypeOf(at)) classes.push(at.constructor?.name);
  const isSmall = ([, value]: [string, unknown]) =>
    typeof value === "string" ? value.length <= LONGEST_FIELD : typeof value === "boolean" || Number.isFinite(value);
  const fields = Object.fromEntries(
    Object.entries({ name: error.name, ...(error as object) })
      .filter(isSmall)
      .slice(0, MOST_FIELDS),
  );
  const message = cut(typeof error.message === "string" ? error.message : inspect(error, { depth: 0 }), MAX_SAVED);
  return { call: "failed", name, value: { class: classes[0] ?? "", bases: classes.slice(1, -1), message, fields } };
}

export function errorOf({ value }: Entry): Error {
  const saved = value as Saved;
  const error = Object.assign(new Error(saved.message), saved.fields);
  replayed.set(error, saved);
  if (!isHooked) isHooked = hookInstanceOf();
  return error;
}

export function isReplayed(error: unknown): boolean {
  return replayed.has(error as object);
}

/**
 * JavaScript cannot find a class by its name, and this process may never have seen the error. But `instanceof` brings the class,
 * and each subclass of `Error` inherits this method. For any value but a replayed error, it answers as before.
 */
function hookInstanceOf(): boolean {
  const before = Error[Symbol.hasInstance];
  function hasInstance(this: ErrorConstructor, value: object): boolean {
    const saved = replayed.get(value);
    if (saved?.class === this.name) Reflect.setPrototypeOf(value, this.prototype);
    return before.call(this, value) || Boolean(saved?.bases?.includes(this.name));
  }
  return Reflect.defineProperty(Error, Symbol.hasInstance, { value: hasInstance, configurable: true, writable: true });
}
