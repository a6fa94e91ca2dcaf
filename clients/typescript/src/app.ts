import { type Caller, Client } from "./client/client.js";
import { chosenName } from "./client/names.js";
import type { ClientOptions } from "./client/settings.js";
import type { Item, PolicyInput, ScheduleInput } from "./generated/api.js";
import { declareHandlers, ON_FAILURE } from "./tasks/failure.js";
import { newEvent, type Outgoing, type SendOptions } from "./tasks/items.js";
import type { Declaration, Hook, Logger } from "./tasks/registry.js";
import { keepResults } from "./tasks/results.js";
import { type AnyTask, type Handler, Task, type TaskOptions } from "./tasks/task.js";
import { type Duration, millis } from "./time.js";
import { Worker, type WorkOptions } from "./worker/worker.js";

export interface AppOptions extends ClientOptions {
  /** The queue of tasks that name none. Default: `default`. */
  queue?: string;
  /** Where workers log. Default: `console`. */
  logger?: Logger;
}

/** A setting that is left out stays as it is. `Policy` in queues.proto explains the inherited ones. */
export interface QueueSettings extends PolicyInput {
  /** How soon another worker takes over from a dead one: 1 s to 12 h; 60 s in a new queue. */
  lease?: Duration;
  /** After how many failed attempts a job is dead; 0 for never; 20 in a new queue. */
  maxAttempts?: number;
  paused?: boolean;
}

/** The tasks of an application, for its senders and its workers. */
export class App {
  /** For calls that tasks do not cover. */
  client: Caller;
  readonly logger: Logger;
  /** @internal */
  readonly hooks: Hook[] = [];
  /** @internal */
  readonly schedules: ScheduleInput[] = [];
  readonly #tasks = new Map<string, AnyTask>();
  readonly #settings = new Map<string, QueueSettings>();
  readonly #queue: string;

  constructor({ queue = "default", logger = console, ...options }: AppOptions = {}) {
    this.client = new Client(options);
    this.logger = logger;
    this.#queue = queue;
  }

  /** Defines a task. Without a handler this app only sends it, until you call its `handle`. */
  task<A extends object, R = void>(name: string, handler: Handler<A, R>, options?: TaskOptions<A>): Task<A, R>;
  task<A extends object, R = void>(name: string, options?: TaskOptions<A>): Task<A, R>;
  task<A extends object, R>(name: string, second: Handler<A, R> | TaskOptions<A> = {}, third?: TaskOptions<A>): Task<A, R> {
    if (typeof second === "function") return this.task<A, R>(name, third).handle(second);
    if (third) throw new TypeError("the options of a task come after its handler");
    if (!name || this.#tasks.has(name)) throw new TypeError(`a task needs a name of its own, not '${name}'`);
    const task = new Task<A, R>(this, name, second.queue ?? this.#queue, second);
    for (const other of this.#tasks.values()) {
      if (other.queue === task.queue && (task.covers(other) || other.covers(task))) {
        throw new TypeError(`a topic can match both '${name}' and '${other.name}': give each task its own queue`);
      }
    }
    this.#tasks.set(name, task);
    return task;
  }

  /** Declares the settings of a queue. */
  queue(name: string, settings: QueueSettings): void {
    this.#settings.set(name, { ...this.#settings.get(name), ...settings });
  }

  /** Adds a hook. The first one is outermost. */
  use(hook: Hook): void {
    if (!hook.onSend && !hook.aroundJob) throw new TypeError("a hook is an object with onSend or aroundJob");
    this.hooks.push(hook);
  }

  /** Sends an event to each queue that subscribes to the topic. Returns how many have stored it. */
  async publish<A extends object>(topic: string, args: A, options: Omit<SendOptions<A>, "queue"> = {}): Promise<number> {
    const { idempotencyKey, timeout, signal, ...rest } = options;
    const items = [this.hooked(newEvent(topic, args, rest), idempotencyKey).item];
    return (await this.client.call("Publish", { topic, items, request: chosenName(idempotencyKey) }, { timeout, signal })).stored;
  }

  /** Stores the declared settings, schedules, subscriptions and failure handlers, as a starting worker does. It also turns off handlers that are gone. */
  async declare(): Promise<void> {
    for (const { store } of this.declarations()) await store();
    await declareHandlers(this);
  }

  /** @internal */
  declarations(): Declaration[] {
    const all: Declaration[] = [];
    const add = (queue: string, what: string, store: Declaration["store"], isLimit = false) =>
      all.push({ queue, what: `${what} of ${queue}`, store, isLimit });
    for (const [queue, { lease, maxAttempts, paused, ...policy }] of this.#settings) {
      const limits = [
        paused,
        maxAttempts === 1,
        policy.maxLeased,
        policy.maxPerHour,
        policy.rate?.count,
        policy.ratePerGroup?.count,
      ];
      const store = () => this.client.call("SetQueue", { queue, leaseDuration: lease, maxAttempts, paused, policy });
      add(queue, "the settings", store, limits.some(Boolean));
    }
    for (const { queue, options } of this.#tasks.values()) {
      const { topics = [], lossy, keepResult } = options;
      for (const pattern of topics)
        add(queue, `the subscription ${pattern}`, () =>
          this.client.call("Subscribe", { subscription: { queue, pattern, lossy } }),
        );
      if (keepResult) add(queue, "the results queue", () => keepResults(this.client, queue, millis(keepResult)));
    }
    for (const schedule of this.schedules)
      add(schedule.queue ?? "", `the schedule ${schedule.name}`, () => this.client.call("SetSchedule", { schedule }));
    return all;
  }

  /** Runs jobs until SIGTERM or SIGINT. It outlasts outages, but throws `CallError` if the cluster refuses the worker. */
  async run(options: WorkOptions = {}): Promise<void> {
    await new Worker(this, options).run();
  }

  /** @internal */
  handled(): AnyTask[] {
    return [...this.#tasks.values()].filter((task) => task.handler);
  }

  /** @internal */
  taskOf({ queue, topic, headers: { task: name }, failure }: Item): AnyTask | undefined {
    const handler = name?.endsWith(ON_FAILURE) ? this.#tasks.get(name.slice(0, -ON_FAILURE.length))?.failureTask : undefined;
    if (handler && (failure || !topic)) return handler;
    if (!topic && name) return this.#tasks.get(name);
    const fitting = [...this.#tasks.values()].filter((task) => task.queue === queue && (!topic || task.handles(topic)));
    return fitting.length === 1 ? fitting[0] : undefined;
  }

  /** @internal */
  hooked(outgoing: Outgoing, idempotencyKey?: string): Outgoing {
    const { queue, topic, item } = outgoing;
    // A repeat must have the same fields, but trace headers differ.
    const headers = idempotencyKey ? { ...item.headers } : item.headers;
    for (const hook of this.hooks) hook.onSend?.({ task: headers.task, queue, topic, headers });
    return outgoing;
  }
}
