import type { Calls, PushRequest, PushResponse } from "../generated/api.js";
import { CALLS } from "../generated/tables.js";
import type { Call } from "../schema.js";
import { clamp, type Duration, MINUTE, millis, sleep } from "../time.js";
import { encode, type Fields } from "./codec.js";
import { CallError, is, isDenial, isOutage, lacksPlace } from "./errors.js";
import type { Link } from "./link.js";
import { Merger } from "./merge.js";
import { type Name, Names, newName } from "./names.js";
import { RELEASE, ReleaseCheck } from "./release.js";
import { Replicas } from "./replicas.js";
import { type ClientOptions, type Settings, settingsOf } from "./settings.js";
import { Unanswered } from "./unanswered.js";

// A shorter try would usually fail, and only add load.
const SHORTEST_TRY = 250;
const LONGEST_PAUSE = 1000;

export interface CallOptions {
  /** Replaces the client's timeout. The `wait` of a `Receive` comes on top. */
  timeout?: Duration;
  /** Ends the call with the signal's reason. It may have been executed. */
  signal?: AbortSignal;
}

/** A `Client`, or the fake of tests. */
export interface Caller {
  /** Makes a call of queues.proto, with retries and failover. Throws `CallError`. */
  call<M extends keyof Calls>(method: M, request: Calls[M][0], options?: CallOptions): Promise<Calls[M][1]>;
  /** Closes the connection for good. A program can also end without this. */
  close(): void;
}

/** Every call of the cluster's queues. It connects at the first call. Make one and share it. */
export class Client implements Caller {
  /** @internal Is told which replica has accepted a call that another one has denied. */
  onAccepted?: (endpoint: string) => void;
  readonly #replicas: Replicas;
  readonly #names = new Names();
  readonly #release = new ReleaseCheck((...limits) => this.#tries(CALLS.CheckRelease, { release: RELEASE }, ...limits));
  readonly #unanswered = new Unanswered();
  readonly #merger = new Merger(
    this.#names,
    (name, request, ...limits) => this.#callAs(name, CALLS.Push, { ...request }, ...limits) as Promise<PushResponse>,
  );

  constructor(options: ClientOptions = {}) {
    this.#replicas = new Replicas(settingsOf(options));
  }

  /** @internal */
  get settings(): Settings {
    return this.#replicas.settings;
  }

  /** @internal */
  prefer(endpoint: string): void {
    this.#replicas.prefer(endpoint);
  }

  async call<M extends keyof Calls>(method: M, request: Calls[M][0], options: CallOptions = {}): Promise<Calls[M][1]> {
    const call = CALLS[method];
    if (!call) throw new TypeError(`there is no call '${method}'`);
    const timeout = millis(options.timeout ?? this.settings.timeout);
    const limits = { timeout, isStrict: options.timeout !== undefined, signal: options.signal };
    const merged = method === "Push" && this.#merger.join(request as PushRequest, limits);
    if (merged) return (await merged) as Calls[M][1];
    let fields = request as Fields;
    // Without a name, a signal could not be tried again.
    if (method === "SendSignal" && !fields.oneTimeName) fields = { ...fields, oneTimeName: newName().client };
    const send = call.named && !fields.request ? this.#named : this.#tries;
    return (await send.call(this, call, fields, timeout, options.signal)) as Calls[M][1];
  }

  close(): void {
    this.#replicas.close();
  }

  async #named(call: Call, request: Fields, timeout: number, signal?: AbortSignal): Promise<unknown> {
    const began = performance.now();
    const name = await this.#names.take(timeout, signal);
    // The caller's own code can have blocked the event loop meanwhile.
    return this.#callAs(name, call, request, Math.max(timeout - (performance.now() - began), timeout / 4), signal);
  }

  /** Makes the request under a name that was taken from the pool, and gives one back. */
  async #callAs(name: Name, call: Call, request: Fields, left: number, signal?: AbortSignal): Promise<unknown> {
    let isExecuted = false;
    try {
      for (; ; name = newName()) {
        try {
          const response = await this.#tries(call, { ...request, request: name }, left, signal);
          isExecuted = true;
          return response;
        } catch (error) {
          const outcome = error instanceof CallError && error.outcome;
          isExecuted = outcome === "executed";
          if (!is(error, "REQUEST_FORGOTTEN") || outcome !== "not_executed" || name.number === 1) throw error;
        }
      }
    } finally {
      // Unless the request was executed, the replicas may not know the name.
      this.#names.give(isExecuted ? { ...name, number: name.number + 1 } : newName());
    }
  }

  /** Tries the replicas in turn until one responds, an error is final, or no time is left. */
  async #tries(call: Call, request: Fields, left: number, signal?: AbortSignal): Promise<unknown> {
    // These two show why a cluster is not ready.
    if (!this.#release.hasPassed && call !== CALLS.CheckRelease && call !== CALLS.Status)
      left = await this.#release.pass(left, signal);
    const replicas = this.#replicas;
    const override = call.overrides.find(([field, value]) => (value ? request[field] === value : isSet(request[field])));
    const isRepeatable = (override?.[2] ?? call.repeat) !== "REPEAT_UNSAFE";
    const message = encode(call.input, request) as Fields;
    let wait = call === CALLS.Receive || call === CALLS.GetJob ? millis((request.wait as Duration) ?? 0) : 0;
    let best: CallError | undefined;
    let maybeExecuted = false;
    // The latest error of each endpoint, from the first denial on. One replica can have a wrong callers file.
    const poll = new Map<string, CallError>();

    for (let tries = 1, refusals = 0; ; tries++) {
      // One share is spare, so that stalled replicas cannot use all the time.
      const share = isRepeatable ? clamp(left / (Math.min(replicas.count, 3) + 1), SHORTEST_TRY, left) : left;
      const began = performance.now();
      let link: Link | undefined;
      try {
        const chosen = replicas.link();
        link = chosen;
        const send = (fields: unknown) => chosen.call(call, JSON.stringify(fields), Math.min(wait + share, MINUTE), signal);
        const response = await (call === CALLS.Receive
          ? this.#unanswered.attempt((more) => send({ ...message, ...(encode(call.input, more) as Fields) }))
          : send(message));
        replicas.learn(link);
        if (poll.size) this.onAccepted?.(link.endpoint);
        return response;
      } catch (error) {
        const spent = performance.now() - began - wait;
        if (!(error instanceof CallError) || signal?.aborted) {
          // Otherwise an impatient caller would call a silent replica again and again.
          if (link && spent > SHORTEST_TRY) replicas.leave(link);
          throw error;
        }
        maybeExecuted ||= error.outcome === "unknown";
        // Another replica may be newer, and a new link reads the credentials again.
        const isRefusal = is(error, "UNIMPLEMENTED") || isDenial(error);
        // The first link can have an old token, and a single endpoint can lead to several replicas.
        const getsAnotherTry = tries === 1 && (is(error, "UNAUTHENTICATED") || replicas.count === 1);
        if (link && (poll.size || (isDenial(error) && !getsAnotherTry))) poll.set(link.endpoint, error);
        const denials = [...poll.values()].filter(isDenial);
        const isDenied = denials.length > 0 && poll.size >= replicas.count;
        const stays = link && lacksPlace(error, "waits", "connections") && replicas.stays(link);
        const cannotWait = stays && lacksPlace(error, "waits");
        // The pause replaces the wait, so that no caller's loop spins.
        if (cannotWait) await sleep(Math.min(((1 + Math.random()) / 2) * LONGEST_PAUSE, wait), signal);
        const isFinal = cannotWait || error.outcome === "executed" || !(isRefusal || isOutage(error));
        if (link && is(error, "REMOVED")) replicas.learn(link, true);
        if (link && !isFinal && !stays) replicas.leave(link);
        if (!best || isFinal || vagueness(error) < Math.max(vagueness(best), 1)) best = error;

        const longest = Math.min(25 * 2 ** (tries / replicas.count), LONGEST_PAUSE);
        const pause = tries % replicas.count && !stays ? 0 : Math.random() * longest;
        // A try costs at most its share, however long the event loop was blocked.
        left -= clamp(spent, 0, share) + pause;
        const isUnknown = is(error, "UNIMPLEMENTED") && ++refusals > replicas.count;
        if (isFinal || left < 1 || isDenied || isUnknown || (maybeExecuted && !isRepeatable)) {
          if (!isFinal) best = denials[0] ?? best;
          if (!isFinal && isDenial(best) && 2 * denials.length <= replicas.count) best.isInDoubt = true;
          // An invalid request was invalid at every try. But proxies can differ in their limits.
          const isInvalid = is(best, "INVALID_ARGUMENT") && !is(best, "REQUEST_TOO_LARGE");
          if (maybeExecuted && best.outcome === "not_executed" && !isInvalid) best.outcome = "unknown";
          throw best;
        }
        if (wait) [wait, message.wait] = [0, "0s"];
        if (pause) await sleep(pause, signal);
      }
    }
  }
}

function isSet(value: unknown): boolean {
  return Boolean(Array.isArray(value) ? value.length : value);
}

/** A replica's own error says more than a failure to reach another one. */
function vagueness(error: CallError): number {
  return ["CONNECTION_LOST", "NOT_CONNECTED", "NO_ANSWER", "NOT_SENT"].indexOf(error.reason) + 1;
}
