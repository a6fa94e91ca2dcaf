import { isDeepStrictEqual } from "node:util";
import type { Caller } from "../client/client.js";
import { decode, encode } from "../client/codec.js";
import { CallError, is } from "../client/errors.js";
import type * as api from "../generated/api.js";
import { CALLS } from "../generated/tables.js";
import { checkName, checkRanges, checkSchedule, checkSettings, checkSubscription, checkTracebacks, demand } from "./checks.js";
import { firings } from "./firings.js";
import { changeFlow, checkSave, childrenOf, named, save, signal } from "./flows.js";
import { keptKey, Pushes } from "./pushes.js";
import { bytesOf, type Queue, type Stored } from "./queue.js";
import { change, page, select, unsupported } from "./search.js";
import { failureOf, isDead, Store, waitsForChildren, waitsForSignal } from "./store.js";

type Methods = { [M in keyof api.Calls]?: (request: api.Calls[M][0]) => object };

/** Answers the calls that tasks and workers make, and those that find or change jobs. */
export class Replica implements Caller {
  readonly store = new Store();
  readonly pushes = new Pushes(this.store);
  /** Gets each refusal of a worker's report because a queue is full. */
  onFull?: (error: unknown, lease: unknown) => void;
  readonly #responses = new Map<string, [request: unknown, response: object]>();

  async call<M extends keyof api.Calls>(method: M, given: api.Calls[M][0]): Promise<api.Calls[M][1]> {
    const execute = this.#methods[method] as ((request: unknown) => object) | undefined;
    if (!execute) throw unsupported(`call ${method}`);
    const request = copy<api.PushRequest>(CALLS[method].input, given);
    const compared = encode(CALLS[method].input, identity(method, request));
    // With the same one-time name, another request is another call.
    const once = request.oneTimeName && JSON.stringify(compared);
    const name = request.request ? `${request.request.number} ${request.request.client}` : once;
    try {
      const [first, response] = (name && this.#responses.get(name)) || [compared, execute(request)];
      if (!isDeepStrictEqual(first, compared)) {
        throw new CallError(
          "this idempotency key was used for another request",
          "INVALID_ARGUMENT",
          "REQUEST_REUSED",
          "executed",
        );
      }
      if (name) this.#responses.set(name, [compared, response]);
      return copy(CALLS[method].output, response);
    } catch (error) {
      const lease = (request as api.SaveRequest).lease ?? (request as api.CommitRequest).acks?.[0];
      if (lease && is(error, "QUEUE_AT_LIMIT")) this.onFull?.(error, lease);
      throw error;
    }
  }

  close(): void {}

  /** Moves the clock. It stops at each firing of a schedule. */
  advance(time: number): void {
    const { store } = this;
    const end = store.now + time;
    const schedules = [...store.queues.values()].flatMap((queue) => [...queue.schedules.values()]);
    const due = schedules.flatMap((schedule) => firings(schedule, store.now, end).map((at) => ({ schedule, at })));
    for (const { schedule, at } of due.sort((one, other) => one.at - other.at)) {
      store.advance(at - store.now);
      // An idle queue can be gone.
      if (store.queues.has(`${schedule.queue}`)) this.pushes.fire(schedule);
    }
    store.advance(end - store.now);
  }

  readonly #methods: Methods = {
    CheckRelease: () => ({}),
    Push: ({ queue, items, mustExist }) => ({ ids: this.#commit({ pushes: [{ queue, items }], mustExist }).ids }),
    Publish: ({ topic, items }) => {
      checkName("topic", topic);
      const { stored, dropped } = this.pushes.push([{ topic, items }]);
      return { stored, dropped };
    },
    Commit: (request) => this.#commit(request),
    Receive: (request) => {
      const { queues = [], acks, maxItems, leaseDuration, runs } = request;
      if (runs) throw unsupported("runs");
      checkRanges(request);
      const lost = this.#each({ leases: acks }, (job) => this.store.ack(job));
      const items: api.Item[] = [];
      for (const queue of queues.flatMap((name) => this.store.queues.get(name) ?? [])) {
        while (items.length < (maxItems || 1)) {
          const item = this.store.deliver(queue, leaseDuration);
          if (!item) break;
          items.push(item);
        }
      }
      return { items, lost, acksDone: true };
    },
    Ack: (request) => ({ lost: this.#each(request, (job) => this.store.ack(job)) }),
    Renew: (request) => ({ lost: this.#each(request, () => {}) }),
    Release: (request) => {
      checkRanges(request);
      return { lost: this.#each(request, (job) => this.store.release(job, request)) };
    },
    AddTracebacks: (request) => {
      checkTracebacks(request);
      this.store.existing(request.queue);
      return { sequence: 1 };
    },
    CheckLeases: ({ leases = [] }) => ({
      cancelled: leases.filter((lease) => this.store.cancelled.has(lease)),
      lost: leases.filter((lease) => !this.store.cancelled.has(lease) && !this.store.leased.has(lease)),
    }),
    Save: (request) => {
      checkSave(request);
      const job = this.store.holder(request.lease);
      this.pushes.push(request.children ?? [], [], job);
      save(this.store, job, request);
      return { children: job.children ?? {}, waits: Boolean(request.waitFor) };
    },
    ListResults: ({ lease, job, after }) => {
      const parent = job ? this.#job(job) : this.store.holder(lease);
      const { children = {}, results } = parent;
      const dead = parent.children?.dead ? childrenOf(this.store, parent).find(isDead) : undefined;
      const page = results.map((body, at) => ({ number: at + 1, body })).slice(Number(after));
      return { results: page, children, firstFailure: dead && failureOf(dead) };
    },
    SendSignal: (request) => signal(this.store, request),
    ChangeFlow: (request) => changeFlow(this.store, request),
    GetItem: (request) => ({ item: this.store.show(this.#job(request)) }),
    GetKey: (request) => keptKey(this.store, request),
    ListItems: ({ state, ...rest }) => page(this.store, { ...rest, filter: { states: state && [state] } }),
    FindItems: (request) => {
      const { queue, filter, idsOnly } = request;
      const found = idsOnly ? { ids: select(this.store, queue, filter).map(({ item }) => item.id) } : page(this.store, request);
      return { ...found, nextLease: this.store.lastLease + 1n };
    },
    ChangeItems: (request) => {
      demand(request.action, "action", "must be an action, such as ACTION_RETRY");
      demand(request.ids?.length && request.ids.length <= 1000, "ids", "must have 1 to 1,000 numbers");
      return change(this.store, request);
    },
    RetryItems: (request) => {
      const { changed, skipped } = change(this.store, { ...request, action: "ACTION_RETRY", states: ["STATE_DEAD"] });
      return { retried: changed, skipped };
    },
    RemoveItems: ({ queue, ids, state, key }) => {
      demand([ids?.length, state, key].filter(Boolean).length === 1, "ids", "or state or key must be set, and only one of them");
      return { removed: change(this.store, { queue, ids, action: "ACTION_REMOVE", states: state && [state] }, key).changed };
    },
    SetQueue: (request) => {
      checkSettings(request);
      if (request.mustExist) this.store.existing(request.queue);
      if (request.mustBeNew && this.store.queues.has(`${request.queue}`)) {
        throw new CallError("the queue exists", "ALREADY_EXISTS", "QUEUE_EXISTS", "executed");
      }
      const queue = this.store.queue(request.queue);
      queue.change(request, this.store.now);
      this.store.advance(0);
      return { queue: this.#counted(queue) };
    },
    GetQueue: ({ queue }) => ({ queue: this.#counted(this.store.existing(queue)) }),
    ListQueues: ({ prefix = "" }) => ({
      queues: byName(this.store.queues).flatMap((queue) =>
        queue.name.startsWith(prefix) ? { ...this.#counted(queue), onFailure: [], taskAttempts: {} } : [],
      ),
    }),
    Subscribe: ({ subscription = {} }) => {
      checkSubscription(subscription);
      const { queue, pattern = "", lossy = false } = subscription;
      const { subscriptions } = this.store.queue(queue);
      const created = !subscriptions.has(pattern);
      subscriptions.set(pattern, lossy);
      return { created };
    },
    Unsubscribe: ({ queue, pattern = "" }) => ({
      removed: Boolean(this.store.queues.get(`${queue}`)?.subscriptions.delete(pattern)),
    }),
    ListSubscriptions: ({ queue, topic }) => {
      if (!queue || topic) throw unsupported("list of the subscriptions of a topic, or of all queues");
      const all = Array.from(this.store.existing(queue).subscriptions, ([pattern, lossy]) => ({ queue, pattern, lossy }));
      return { subscriptions: byName(new Map(all.map((it) => [it.pattern, it]))) };
    },
    DeleteSchedule: ({ queue, name = "" }) => {
      this.store.queues.get(`${queue}`)?.schedules.delete(name);
      return {};
    },
    SetSchedule: ({ schedule = {} }) => {
      checkSchedule(schedule);
      this.store.queue(schedule.queue).schedules.set(`${schedule.name}`, schedule);
      return { schedule };
    },
    ListSchedules: ({ queue }) => ({ schedules: byName(this.store.existing(queue).schedules) }),
  };

  #commit({ acks = [], pushes = [], results = [], mustExist }: api.CommitRequest) {
    const jobs = new Map<unknown, Stored>(acks.map((lease) => [lease, this.store.holder(lease)]));
    const parent = jobs.get(acks[0])?.parent;
    for (const { queue, siblings } of pushes) {
      if (mustExist && queue) this.store.existing(queue);
      if (siblings && !parent?.allowsSiblings) {
        throw new CallError("the parent allows no siblings", "FAILED_PRECONDITION", "SIBLINGS_NOT_ALLOWED", "executed");
      }
    }
    const response = this.pushes.push(pushes, [...jobs.values()], parent);
    for (const { lease, body } of results) jobs.get(lease)?.parent?.results.push(body);
    return response;
  }

  /** Visits the jobs of these leases, and returns the leases that no longer count. */
  #each({ leases = [], ids }: api.AckRequest, visit: (job: Stored) => void): unknown[] {
    if (ids?.length) throw unsupported("reports by id");
    return leases.filter((lease) => {
      const job = this.store.leased.get(lease);
      if (job) visit(job);
      return !job;
    });
  }

  #job(request: api.GetItemRequest): Stored {
    return named(this.store, request).at(-1) as Stored;
  }

  #counted({ name, settings, jobs }: Queue): object {
    const states = Map.groupBy(jobs, (job) => this.store.state(job).replace("STATE_", "").toLowerCase());
    const counts = Object.fromEntries(Array.from(states, ([state, all]) => [state, all.length]));
    const kinds = [(job: Stored) => job.parent, waitsForChildren, waitsForSignal];
    const [children, waitingParents, waitingForSignals] = kinds.map((it) => [...jobs].filter(it).length);
    return { name, ...settings.show(), ...counts, bytes: bytesOf(jobs), children, waitingParents, waitingForSignals };
  }
}

/** What must be equal in the repeat of a request. */
function identity(method: string, request: api.PushRequest & api.CommitRequest): object {
  // A signal counts once, whatever its value.
  if (method === "SendSignal") return { ...request, body: undefined, text: undefined };
  const bare = <T extends { items?: api.NewItemInput[] }>(batch: T): T =>
    batch.items ? { ...batch, items: batch.items.map(({ keyScope: _, maxAge: __, ...item }) => item) } : batch;
  return request.pushes ? { ...request, pushes: request.pushes.map(bare) } : bare(request);
}

/** As if it had crossed the network. */
function copy<T>(kind: string, message: object): T {
  const encoded = structuredClone(encode(kind, message));
  try {
    return decode(kind, encoded) as T;
  } catch (error) {
    throw new CallError(`${kind} is malformed: ${error}`, "INVALID_ARGUMENT", "REQUEST_MALFORMED");
  }
}

function byName<T>(values: Map<string, T>): T[] {
  return [...values].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, value]) => value);
}
