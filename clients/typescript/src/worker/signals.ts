import { after } from "../time.js";

const SIGNALS = ["SIGTERM", "SIGINT"] as const;
// `npm start` passes on a signal that its whole process group got. So one Ctrl-C arrives twice.
const ECHO = 1000;

/** Calls `first` at SIGTERM or SIGINT, and `again` at each later one. Returns a function that removes the listeners. */
export function onSignals(first: (signal: unknown) => void, again: () => void): () => void {
  let cancel: (() => void) | undefined;
  let isArmed = false;
  const listener = (signal?: unknown) => {
    if (isArmed) return again();
    if (cancel) return;
    // After a block, timers come before signals, and immediates after them.
    cancel = after(ECHO, () =>
      setImmediate(() => {
        isArmed = true;
      }),
    );
    first(signal);
  };
  for (const name of SIGNALS) process.on(name, listener);
  return () => {
    cancel?.();
    for (const name of SIGNALS) process.off(name, listener);
  };
}
