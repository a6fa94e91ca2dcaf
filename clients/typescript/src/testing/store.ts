import type { Caller } from "../client/client.js";
import { decode, encode } from "../client/codec.js";
import { CallError } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { CALLS } from "../generated/tables.js";
import { matches } from "../tasks/task.js";
import { MINUTE, millis } from "../time.js";

export interface Stored {
  item: api.Item;
  due: number;
  parent?: Stored;
  results: (Uint8Array | undefined)[];
  allowsSiblings?: boolean;
}

type Methods = { [M in keyof api.Calls]?: (request: api.Calls[M][0]) => object };

/** Queues in memory, with the calls that tasks and workers make. Their clock moves only by `now`. */
export class Store implements Caller {
  now = Date.now();
  readonly jobs = new Set<Stored>();
  readonly sent: api.Item[] = [];
  readonly published: api.Item[] = [];
  readonly #leased = new Map<unknown, Stored>();
  readonly #lastIds = new Map<string, bigint>();
  readonly #maxAttempts = new Map<unknown, number>();
  readonly #subscriptions: api.SubscriptionInput[] = [];
  readonly #responses = new Map<string, unknown>();
  #lastLease = 0n;

  async call<M extends keyof api.Calls>(method: M, request: api.Calls[M][0]): Promise<api.Calls[M][1]> {
    const execute = this.#methods[method] as ((request: unknown) => object) | undefined;
    if (!execute) throw new CallError(`the fake has no call ${method}: use a real cluster`, "UNIMPLEMENTED", "METHOD_UNKNOWN");
    const name = (request as api.PushRequest).request?.client;
    const response =
      (name && this.#responses.get(name)) || copy(CALLS[method].output, execute(copy(CALLS[method].input, request)));
    if (name) this.#responses.set(name, response);
    return response as api.Calls[M][1];
  }

  close(): void {}

  readonly #methods: Methods = {
    Push: (batch) => ({ ids: this.#push(batch) }),
    Publish: (batch) => ({ stored: this.#push(batch).filter(Boolean).length }),
    Subscribe: ({ subscription = {} }) => ({ created: this.#subscriptions.push(subscription) > 0 }),
    SetSchedule: ({ schedule }) => ({ schedule }),
    SetQueue: ({ queue, maxAttempts }) => {
      if (maxAttempts !== undefined) this.#maxAttempts.set(queue, maxAttempts);
      return { queue: this.#queue(queue) };
    },
    GetQueue: ({ queue }) => ({ queue: this.#queue(queue) }),
    GetItem: ({ queue, id, key }) => {
      const job = this.#of(queue).findLast(({ item }) => (key ? item.key === key : item.id === id));
      if (!job) throw new CallError("the queue has no such job", "NOT_FOUND", "ITEM_NOT_FOUND", "executed");
      return { item: job.item };
    },
    Receive: ({ queues = [], acks = [] }) => {
      for (const lease of acks) this.#end(this.#take(lease), "done");
      const [job] = queues.flatMap((queue) => this.#ready(queue));
      if (!job) return {};
      const maxAttempts = this.#maxAttempts.get(job.item.queue) ?? 20;
      Object.assign(job.item, { state: "STATE_LEASED", lease: ++this.#lastLease, attempts: job.item.attempts + 1, maxAttempts });
      this.#leased.set(job.item.lease, job);
      return { items: [job.item] };
    },
    Commit: ({ acks = [], pushes = [], results = [] }) => {
      const parent = this.#leased.get(acks[0])?.parent;
      if (pushes.some((batch) => batch.siblings) && !parent?.allowsSiblings) {
        throw new CallError("the parent allows no siblings", "FAILED_PRECONDITION", "SIBLINGS_NOT_ALLOWED", "executed");
      }
      for (const { lease, body } of results) this.#job(lease).parent?.results.push(body);
      for (const lease of acks) this.#end(this.#take(lease), "done");
      return { ids: pushes.flatMap((batch) => this.#push(batch, batch.siblings ? parent : undefined)) };
    },
    Release: ({ leases = [], error, delay, untried, dead }) => {
      for (const job of leases.map((lease) => this.#take(lease))) {
        const { item } = job;
        item.lastError = error || item.lastError;
        if (untried) item.attempts--;
        job.due = this.now + millis(delay ?? (untried ? 0 : Math.min(500 * 2 ** item.attempts, 10 * MINUTE)));
        if (dead || item.attempts >= (item.maxAttempts || Infinity)) this.#end(job, "dead");
      }
      return {};
    },
    Save: ({ lease, version, checkpoint, progress, children = [], wait, allowSiblings }) => {
      const job = this.#job(lease);
      const before = job.item.saved;
      [checkpoint, progress] = [checkpoint ?? before?.checkpoint, progress ?? before?.progress];
      job.item.saved = copy<api.Saved>("Saved", { version, checkpoint, progress, wait, children: before?.children ?? {} });
      job.allowsSiblings ||= allowSiblings;
      for (const batch of children) this.#push(batch, job);
      if (wait !== undefined) this.#take(lease).item.attempts = 0;
      return { children: job.item.saved.children };
    },
    ListResults: ({ lease, after }) => {
      const { item, results } = this.#job(lease);
      return {
        results: results.map((body, at) => ({ number: at + 1, body })).slice(Number(after)),
        children: item.saved?.children,
      };
    },
  };

  #push({ queue = "", topic, items = [] }: api.BatchInput, parent?: Stored): bigint[] {
    const subscribers = this.#subscriptions.filter(({ pattern = "" }) => matches(pattern, topic ?? ""));
    const queues = topic ? [...new Set(subscribers.map((each) => each.queue))] : [queue];
    return items.flatMap(({ delay, ttl: _, text, ...fields }) => {
      if (text) fields.body = new TextEncoder().encode(text);
      if (delay) fields.dueTime = new Date(this.now + millis(delay));
      const item = { ...fields, topic, child: Boolean(parent), pushTime: new Date(this.now), state: "STATE_READY" };
      if (topic) this.published.push(copy("Item", item));
      return queues.map((queue) => this.#store(copy("Item", { ...item, queue }), parent));
    });
  }

  #store(item: api.Item, parent?: Stored): bigint {
    const holder = item.key && this.#of(item.queue).find((other) => other.item.key === item.key && isWaiting(other.item));
    const isSkipped = holder && !(item.replace && holder.item.replace);
    count(parent, isSkipped ? "skipped" : "live", 1n);
    if (isSkipped) return 0n;
    if (holder) this.#end(holder, "removed");
    item.id = (this.#lastIds.get(item.queue) ?? 0n) + 1n;
    this.#lastIds.set(item.queue, item.id);
    this.jobs.add({ item, due: Number(item.dueTime ?? 0), parent, results: [] });
    if (!item.queue.startsWith("ftqueue.")) this.sent.push(item);
    return item.id;
  }

  /** The jobs of a queue, with their states as of now. */
  #of(queue?: string): Stored[] {
    const jobs = [...this.jobs].filter(({ item }) => item.queue === queue);
    for (const { item, due } of jobs.filter(({ item }) => isWaiting(item))) {
      const isDelayed = due > this.now || (item.saved?.children?.live ?? 0) > (item.saved?.wait ?? Infinity);
      item.state = isDelayed ? "STATE_DELAYED" : "STATE_READY";
    }
    return jobs;
  }

  #ready(queue: string): Stored[] {
    const jobs = this.#of(queue);
    // A job that waits for its retry holds up its group.
    const held = new Set(
      jobs.map(({ item }) => item.state === "STATE_DELAYED" && item.attempts > 0 && item.group).filter(Boolean),
    );
    const ready = jobs.filter(({ item }) => item.state === "STATE_READY" && !held.has(item.group));
    return ready.sort((one, other) => other.item.priority - one.item.priority);
  }

  #queue(name?: string): object {
    const states = this.#of(name).map(({ item }) => item.state.replace("STATE_", "").toLowerCase());
    const counts = Array.from(Map.groupBy(states, String), ([state, all]) => [state, all.length]);
    return { name, maxAttempts: this.#maxAttempts.get(name) ?? 20, ...Object.fromEntries(counts) };
  }

  #job(lease: unknown): Stored {
    const job = this.#leased.get(lease);
    if (!job) throw new CallError("the lease no longer counts", "ABORTED", "LEASE_LOST", "executed");
    return job;
  }

  /** Ends a lease. */
  #take(lease: unknown): Stored {
    const job = this.#job(lease);
    this.#leased.delete(lease);
    job.item.state = "STATE_READY";
    return job;
  }

  #end(job: Stored, how: "done" | "dead" | "removed"): void {
    if (how === "dead") job.item.state = "STATE_DEAD";
    else this.jobs.delete(job);
    count(job.parent, "live", -1n);
    count(job.parent, how, 1n);
  }
}

/** As if it had crossed the network. */
function copy<T>(kind: string, message: object): T {
  return decode(kind, structuredClone(encode(kind, message))) as T;
}

function isWaiting({ state }: api.Item): boolean {
  return state === "STATE_READY" || state === "STATE_DELAYED";
}

function count(parent: Stored | undefined, field: keyof api.Children, change: bigint): void {
  if (parent?.item.saved?.children) parent.item.saved.children[field] += change;
}
