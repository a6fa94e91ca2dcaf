import { constants } from "node:os";
import { after } from "../time.js";

const SIGNALS = ["SIGTERM", "SIGINT"] as const;
// `npm start` passes on a signal that its whole process group got. So one Ctrl-C arrives twice.
const ECHO = 1000;

/** Calls `first` at SIGTERM or SIGINT, and `again` at each later one. Returns a function that removes the listeners. */
export function onSignals(first: (signal: unknown) => void, again: () => void, listen = onMainThread): () => void {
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
  const forget = listen(listener);
  return () => {
    cancel?.();
    forget();
  };
}

function onMainThread(listener: () => void): () => void {
  for (const name of SIGNALS) process.on(name, listener);
  return () => {
    for (const name of SIGNALS) process.off(name, listener);
  };
}

/**
 * No public API gives a signal to another thread, or shows one that waits for a blocked event loop. But libuv tells
 * each thread that watches a signal, and Node 22 has its watcher in the deprecated `process.binding`.
 */
export function onOtherThread(listener: () => void): () => void {
  const watchers: { close(): void }[] = [];
  try {
    // Each thread has its own `process`, so the program keeps its warnings.
    const { Signal } = Object.assign(Object(process), { noDeprecation: true }).binding("signal_wrap");
    for (const name of SIGNALS) {
      const watcher = Object.assign(new Signal(), { onsignal: listener });
      watcher.start(constants.signals[name]);
      watchers.push(watcher);
    }
  } catch {
    // Node 26 lacks it, and the permission model forbids it. A signal then waits until the block ends.
  }
  return () => {
    for (const watcher of watchers) watcher.close();
  };
}
