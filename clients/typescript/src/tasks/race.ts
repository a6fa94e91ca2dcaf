// A wait ends the function, so a timer that races with it would never count.

/** Calls `action` if `Promise.race` or `Promise.any` gets this promise, or one that `then` or `catch` has made of it. */
export function onRace<T>(promise: Promise<T>, action: () => void): Promise<T> {
  // `await` does not call this. Only the stack tells a race from `Promise.all` and from a `return`.
  function then(...handlers: Parameters<Promise<T>["then"]>): Promise<unknown> {
    if (/at (Function|Promise)\.(race|any) /.test(`${new Error().stack}`)) action();
    return onRace(Promise.prototype.then.apply(promise, handlers), action);
  }
  // biome-ignore lint/suspicious/noThenProperty: it is a promise already
  return Object.defineProperty(promise, "then", { value: then });
}
