import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { DEFAULT_ATTEMPTS } from "../tasks/declared.js";
import { isDuration, snakeCase } from "../tasks/settings.js";
import { HOUR, MINUTE } from "../time.js";
import { demand, perHour } from "./checks.js";
import { wholeSeconds } from "./pace.js";

const NEW_POLICY = {
  ...{ maxItems: 0n, maxBytes: 0n, maxLeased: 0, maxLeasedPerGroup: 1, maxPerHour: 0, deadQueue: "" },
  ...{ retryDelay: 1000, maxRetryDelay: 10 * MINUTE, retryJitter: false },
  ...{ keepKeys: 0, keepDead: 0, maxAge: 0, maxIdle: 0, keyWindow: 0 },
};

/** What was given, by the name of its override. */
type Layer = Map<string, object>;

/** The settings of one queue. */
export class Settings {
  /** Those that hold. */
  present = valuesOf(new Map());
  annotations: Record<string, string> = {};
  /** The tasks that have a failure handler. */
  onFailure: string[] = [];
  taskAttempts = new Map<string, number>();
  readonly #plain: Layer = new Map();
  readonly #overrides: Layer = new Map();

  /** The request is a decoded one, so it has only the settings that were given. */
  change(request: api.SetQueueRequest): void {
    const annotations = { ...this.annotations, ...request.annotations };
    for (const key of request.removeAnnotations ?? []) delete annotations[key];
    const texts = Object.entries(annotations);
    if (texts.length > 200 || Buffer.byteLength(texts.flat().join("")) > 64 << 10) {
      throw new CallError("a queue can have 200 annotations, with 64 KiB", "RESOURCE_EXHAUSTED", "ANNOTATIONS_FULL", "executed");
    }
    const onFailure = changed(new Map(this.onFailure.map((task) => [task, true])), request.onFailure, "onFailure");
    this.taskAttempts = changed(this.taskAttempts, request.taskAttempts, "taskAttempts");
    [this.annotations, this.onFailure] = [annotations, [...onFailure.keys()].sort()];

    for (const name of request.clearOverrides ?? [])
      name === "*" ? this.#overrides.clear() : this.#overrides.delete(nameOf(name));
    const { paused, leaseDuration, maxAttempts, policy } = request;
    for (const [field, value] of Object.entries({ paused, leaseDuration, maxAttempts, ...policy })) {
      if (value === undefined || (field === "maxPerHour" && policy?.rate)) continue;
      const rounded = field === "leaseDuration" || isDuration(field) ? wholeSeconds(value) : value;
      (request.asOverride ? this.#overrides : this.#plain).set(nameOf(snakeCase(field)), { [field]: rounded });
    }
    if (request.defaultAttempts) this.#plain.delete("max_attempts");
    this.present = valuesOf(new Map([...this.#plain, ...this.#overrides]));
  }

  /** 0 for no limit. */
  attemptsOf({ headers }: api.Item): number {
    const [own, { maxAttempts }] = [this.taskAttempts.get(headers.task ?? ""), this.present];
    return own ? Math.min(own, this.#hasDefaultAttempts ? own : maxAttempts || own) : maxAttempts;
  }

  /** As fields of a `Queue`. */
  show(): object {
    const { present, annotations, onFailure } = this;
    const overrides = this.#overrides.size
      ? { settings: [...this.#overrides.keys()].sort(), ...valuesOf(this.#plain) }
      : undefined;
    const taskAttempts = Object.fromEntries(this.taskAttempts);
    return { ...present, annotations, onFailure, overrides, taskAttempts, defaultAttempts: this.#hasDefaultAttempts };
  }

  get #hasDefaultAttempts(): boolean {
    return !this.#plain.has("max_attempts") && !this.#overrides.has("max_attempts");
  }
}

function nameOf(setting: string): string {
  return setting === "max_per_hour" ? "rate" : setting;
}

/** A false value removes its task. */
function changed<T>(before: Map<string, T>, changes: Record<string, T> = {}, field: string): Map<string, T> {
  const after = new Map([...new Map([...before, ...Object.entries(changes)])].filter(([, value]) => value));
  demand(after.size <= 200, field, "can have 200 tasks");
  return after;
}

function valuesOf(layer: Layer) {
  const given: api.Policy & Partial<api.Overrides> = Object.assign({}, ...layer.values());
  const { paused = false, leaseDuration = MINUTE, maxAttempts = DEFAULT_ATTEMPTS, ...rest } = given;
  const policy = { ...NEW_POLICY, ...rest };
  if (policy.rate) policy.maxPerHour = perHour(policy.rate);
  if (!policy.rate?.count || (policy.rate.period === HOUR && !policy.rate.burst)) delete policy.rate;
  if (!policy.ratePerGroup?.count) delete policy.ratePerGroup;
  for (const field of ["exemptWakes", "keepArguments"] as const) if (!policy[field]) delete policy[field];
  return { paused, leaseDuration, maxAttempts, policy };
}
