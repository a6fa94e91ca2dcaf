// What follows from an attempt that did not succeed, by docs/reference/worker-contract.md.

import { inspect, types } from "node:util";
import type { ReleaseRequest } from "../generated/api.js";
import { causes, Misfit, Mistake, NoRoom, OTHER_CODE, Recovery, Reject, Retry, Snooze, Wait } from "../tasks/endings.js";
import { cut, oneLine } from "../tasks/items.js";
import type { Logger } from "../tasks/sender.js";
import { clamp, DAY, LONGEST_DELAY, MINUTE, millis } from "../time.js";
import { type Attempt, Stop } from "./attempt.js";

// In bytes. With the separators they fit into a job's last error.
const ROOM_FOR_CAUSES = 720;
const ROOM_FOR_PLACE = 180;
/** In a job's last error, this tells the next worker that it has hung. */
export const STILL_RUNS = "ignores job.signal, and still runs";

/** Logs the error, and returns how to release the job, if its lease still counts. */
export function judge(attempt: Attempt, thrown: unknown, logger: Logger): ReleaseRequest | undefined {
  const { item, task } = attempt;
  const log = (level: keyof Logger, text: string, trace: string[] = []) =>
    logger[level]([`${attempt} ${text}`, ...trace].map(oneLine).join("\n"));
  const delay = thrown instanceof Retry || thrown instanceof Snooze ? thrown.delay : undefined;
  if (delay && delay > LONGEST_DELAY)
    return judge(attempt, new Reject("a job can wait for up to 366 days", { cause: thrown }), logger);
  if (thrown instanceof Wait) {
    if (thrown instanceof Recovery)
      log("warn", `goes on after the final error of step '${thrown.step}': ${describe(thrown.cause)}`);
    else log("info", "leaves before its next step, because its worker stops");
    // It would otherwise wait for a second delivery of its rate.
    return { untried: true, notBegun: true };
  }
  if (thrown instanceof Snooze) {
    const error = cut(thrown.message ? `snoozed: ${thrown.message}` : "snoozed", ROOM_FOR_CAUSES);
    log("info", `runs again in ${thrown.delay / 1000} s: ${error}`);
    return { error, delay, untried: true, snooze: true };
  }

  const error = describe(thrown) + (attempt.running ? `; its function ${STILL_RUNS}` : "");
  if (thrown instanceof Misfit) {
    const isFull = thrown instanceof NoRoom;
    if (item.lastError !== error)
      log("warn", `waits for ${isFull ? "space" : "another worker"}: ${error.replace(OTHER_CODE, "")}`);
    return { error, misfit: isFull ? "MISFIT_ROOM" : "MISFIT_CODE" };
  }
  const isYoung = Date.now() < Math.max(Number(item.pushTime ?? 0), Number(item.dueTime ?? 0)) + DAY;
  if (thrown instanceof Mistake && !attempt.isSingle && (isYoung || item.saved?.checkpoint?.length)) {
    log("warn", `waits for another worker: ${error}`);
    // Each offer repeats what the function has done before that send. So they must be rarer than those of a misfit.
    return { error: OTHER_CODE + error, delay: 10 * MINUTE, untried: true };
  }
  const stop = thrown instanceof Stop ? thrown.why : undefined;
  if (stop === "lost" || stop === "cancelled") {
    log("warn", `was ${error}`);
    // The group and the failure handler of a cancelled job wait for its release.
    return stop === "cancelled" && !attempt.running ? {} : undefined;
  }
  if (stop === "forced" && !attempt.isSingle) {
    log("warn", `does not count: ${error}`);
    // An excused Retry keeps its delay.
    const { cause } = thrown as Stop;
    return {
      error,
      untried: true,
      delay: cause instanceof Retry ? cause.delay && Math.min(cause.delay, LONGEST_DELAY) : undefined,
    };
  }

  // The cluster applies the queue's limit, which an operator may have raised meanwhile.
  const dead = thrown instanceof Reject || stop === "forced" || item.attempts >= (task?.options.maxAttempts || Infinity);
  const ending = dead || attempt.isLast ? "; no attempt follows" : "";
  if (ending && attempt.followUps.count)
    log("warn", "sends none of its follow-ups, because it has failed: to act on a failure, use job.send or onFailure");
  log(thrown instanceof Retry && !ending ? "info" : "error", `failed: ${error}${ending}`, isFault(thrown) ? frames(thrown) : []);
  return dead ? { error, dead } : { error, delay: delay ?? backoff(attempt) };
}

/** The task's own delay before the next attempt. Without one, the cluster applies the queue's. */
function backoff({ app, item, task }: Attempt): number | undefined {
  const [own, ofQueue] = [task?.options, app.settings.get(item.queue)];
  if (!own?.retryDelay && !own?.maxRetryDelay) return undefined;
  const first = millis(own.retryDelay ?? ofQueue?.retryDelay ?? 1000);
  const longest = millis(own.maxRetryDelay ?? ofQueue?.maxRetryDelay ?? 10 * MINUTE);
  return clamp(first * 2 ** (item.attempts - 1), first, Math.max(longest, first));
}

/** Whether it suggests that the worker or its code is broken. */
export function isFault(thrown: unknown): boolean {
  return thrown instanceof Stop
    ? thrown.why === "limit"
    : ![Retry, Snooze, Reject, Misfit, Mistake, Wait].some((kind) => thrown instanceof kind);
}

/** The error, its causes, and its place in the user's code. A long message pushes none of these out. */
export function describe(thrown: unknown): string {
  const all = causes(thrown);
  const room = Math.floor(ROOM_FOR_CAUSES / all.length);
  const text = all.map((each) => cut(summary(each), room)).join("; cause: ");
  const place = all.flatMap(frames).find((frame) => !frame.includes("node_modules"));
  return place ? `${text}; at ${cut(place.replace(/^ +at /, "").slice(-ROOM_FOR_PLACE), ROOM_FOR_PLACE)}` : text;
}

/** The whole stack of the error and of each cause. Their other properties stay out, because those can hold secrets. */
export function traceback(thrown: unknown): string {
  const whole = (error: unknown) => {
    const { stack, message } = Object(error);
    if (typeof stack !== "string") return summary(error);
    // A stack has the message that the error began with.
    return stack.includes(message) ? stack : `${summary(error)}\n${stack}`;
  };
  return causes(thrown).map(whole).join("\nCaused by: ");
}

/** The error, or a stand-in if a getter of it throws. That would end the worker. */
export function readable(thrown: unknown): unknown {
  try {
    describe(thrown);
    return thrown;
  } catch {
    return new Error("its error cannot be read, because a getter of that throws");
  }
}

function summary(error: unknown): string {
  if ([Stop, Misfit, Mistake, Reject].some((kind) => error instanceof kind)) return (error as Error).message;
  return error instanceof Error || types.isNativeError(error) ? `${error.name}: ${error.message}` : inspect(error);
}

// This package's folder, as stacks spell it. In a bundle it has none.
const OWN = /([^ (]+)worker[\\/]outcome\.[jt]s:/.exec(new Error().stack ?? "")?.[1];

/** The lines of the stack, without those of Node and of this package. */
function frames(error: unknown): string[] {
  const { stack, message } = Object(error);
  if (typeof stack !== "string" || error instanceof Stop) return [];
  const lines = stack.replace(typeof message === "string" ? message : "", "").split("\n");
  return lines.filter((line) => /^ +at .*:\d/.test(line) && !line.includes("node:") && !(OWN && line.includes(OWN)));
}
