import { inspect } from "node:util";
import { type Caller, Client } from "./client/client.js";
import { chosenName } from "./client/names.js";
import { CLIENT_OPTIONS, type ClientOptions, checkOptions } from "./client/settings.js";
import type { Item, ScheduleInput } from "./generated/api.js";
import { declarationOf, declare } from "./tasks/declare.js";
import { type Drift, driftOf } from "./tasks/drift.js";
import { ON_FAILURE } from "./tasks/failure.js";
import { fitted } from "./tasks/fit.js";
import { argumentsOf, newEvent, type Outgoing, oneLine, type SendOptions, TYPED } from "./tasks/items.js";
import type { Hook } from "./tasks/registry.js";
import type { Logger } from "./tasks/sender.js";
import { prepared, store } from "./tasks/sending.js";
import { type QueueSettings, SETTINGS } from "./tasks/settings.js";
import { type AnyTask, type Handler, Task, type TaskOptions } from "./tasks/task.js";
import { isInJob } from "./worker/marks.js";
import { Worker, type WorkOptions } from "./worker/worker.js";

export interface AppOptions extends ClientOptions {
  /**
   * Lets workers undo the schedules, subscriptions and settings that other releases with this name have declared.
   * No other app of the cluster can have it. Schedules and subscriptions need it. Without it, workers only overwrite settings.
   */
  name?: string;
  /** The queue of tasks that name none. Default: `default`. */
  queue?: string;
  /** Where workers log. Default: `console`. */
  logger?: Logger;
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
  /** @internal */
  readonly settings = new Map<string, QueueSettings>();
  /** @internal */
  readonly name: string;
  readonly #tasks = new Map<string, AnyTask>();
  /** The tasks for which a warning has said that they cannot read a job. */
  readonly #unfit = new Set<AnyTask>();
  readonly #queue: string;

  /** Throws `TypeError` for an unknown option. It connects at the first call. */
  constructor(given: AppOptions = {}) {
    checkOptions(given, ["name", "queue", "logger", ...CLIENT_OPTIONS]);
    const { name = "", queue = "default", logger = console, ...options } = given;
    this.name = name;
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
    if (second.topics?.length) this.demandName(`the subscription of '${name}'`);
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
    checkOptions(settings, SETTINGS);
    this.settings.set(name, { ...this.settings.get(name), ...settings });
  }

  /** Adds a hook. The first one is outermost. */
  use(hook: Hook): void {
    if (!hook.onSend && !hook.aroundJob) throw new TypeError("a hook is an object with onSend or aroundJob");
    this.hooks.push(hook);
  }

  /** Sends an event to each queue that subscribes to the topic. Returns how many have stored it. */
  async publish<A extends object>(topic: string, args: A, options: Omit<SendOptions<A>, "queue"> = {}): Promise<number> {
    const { idempotencyKey, timeout, signal, ...rest } = options;
    const { item } = prepared(this, this.checked(newEvent(topic, args, rest)), idempotencyKey);
    const request = chosenName(idempotencyKey);
    return (await store([item], (items) => this.client.call("Publish", { topic, items, request }, { timeout, signal }))).stored;
  }

  /**
   * Stores what the app declares, as a starting worker does. It also turns off failure handlers that are gone, but undoes no more.
   * It warns for the last time of a task that seems renamed. Throws `CallError`.
   */
  async declare(): Promise<void> {
    await declare(this, { ...declarationOf(this), mode: "MODE_STORE" });
  }

  /** How the app's queues differ from what it declares. It changes nothing, and needs the permission `read`. Throws `CallError`. */
  async drift(): Promise<Drift[]> {
    const { differences } = await declare(this, { ...declarationOf(this), mode: "MODE_CHECK" });
    return differences.map(driftOf);
  }

  /** Runs jobs until SIGTERM or SIGINT. It outlasts outages, but throws `CallError` if the cluster refuses the worker from its start. */
  async run(options: WorkOptions = {}): Promise<void> {
    await new Worker(this, options).run();
  }

  /** @internal */
  tasks(): AnyTask[] {
    return [...this.#tasks.values()];
  }

  /** @internal */
  handled(): AnyTask[] {
    return this.tasks().filter((task) => task.handler);
  }

  /** @internal */
  demandName(what: string): void {
    if (this.name) return;
    throw new TypeError(
      `${what} would outlive its code: name the app, as in new App({ name: "shop" }), so that deploys remove it`,
    );
  }

  /** @internal */
  taskOf({ queue, topic, headers: { task: name }, failure }: Item): AnyTask | undefined {
    const handler = name?.endsWith(ON_FAILURE) ? this.#tasks.get(name.slice(0, -ON_FAILURE.length))?.failureTask : undefined;
    if (handler && (failure || !topic)) return handler;
    if (!topic && name) return this.#tasks.get(name);
    const fitting = [...this.#tasks.values()].filter((task) => task.queue === queue && (!topic || task.handles(topic)));
    return fitting.length === 1 ? fitting[0] : undefined;
  }

  /**
   * A job that does not fit would hold up its group for a day. The worker cannot shorten that: a deploy can bring code that reads it.
   * Inside a job this only warns, because a refusal could kill that job during such a deploy.
   * It also only warns of a task without a handler. Another language may read that.
   * @internal
   */
  checked(outgoing: Outgoing, { task, inJob }: { task?: AnyTask; inJob?: boolean } = {}): Outgoing {
    const { topic = "", item } = outgoing;
    for (const reader of task ? [task] : this.tasks().filter((it) => it.handles(topic))) {
      try {
        const parsed = reader.options.parse && fitted(argumentsOf({ ...item, topic }), reader.options, item.headers[TYPED]);
        // Its rejection would end the process. In a worker it fails the attempt, and causes no wait.
        if (parsed instanceof Promise) parsed.catch(() => {});
      } catch (cause) {
        const what = `the task '${reader.name}' cannot read ${task ? "the arguments as they arrive" : `an event of '${topic}'`}`;
        const why = cause instanceof Error ? cause.message : inspect(cause);
        if (reader.handler && !inJob && !isInJob()) throw new TypeError(`${what}: ${why}`, { cause });
        if (!this.#unfit.has(reader)) this.logger.warn(oneLine(`${what}, so its job waits up to a day for other code: ${why}`));
        this.#unfit.add(reader);
      }
    }
    return outgoing;
  }
}
