// The sender's side of the transactional outbox. docs/reference/outbox.md has its rules.

import type { App } from "./app.js";
import { chosenName, sha256 } from "./client/names.js";
import { checkOptions } from "./client/settings.js";
import { type JobOptions, MAX_BYTES, newEvent, type Outgoing, shortened, TOO_LARGE } from "./tasks/items.js";
import { prepared } from "./tasks/sending.js";
import { asSignal, bodyOf, type Signal } from "./tasks/signal.js";
import type { AnyTask, Task } from "./tasks/task.js";
import { type Duration, LONGEST_DELAY, millis } from "./time.js";

/** Runs SQL for PostgreSQL, with `$1` for its parameter, in your transaction. */
export type Query = (sql: string, parameters: string[]) => PromiseLike<unknown>;

/** A `Query`, or an object that has one as its method `query`, such as a client of node-postgres. */
export type Transaction = Query | { query: Query };

export interface OutboxOptions {
  /** `NAME` or `SCHEMA.NAME`, as the relay's `--table`. Default: `ftqueue_outbox`. */
  table?: string;
}

/** A `delay` and a `ttl` count from the send, by this machine's clock. */
export interface OutboxSendOptions<A> extends JobOptions<A> {
  /** Equal sends to the outbox with this key count once. Their `delay` and `ttl` count from the relay's request. */
  idempotencyKey?: string;
}

/**
 * Writes jobs to a table in your transaction. They are sent if, and only if, that commits. The command `ftqueue outbox-schema`
 * prints the table, and `ftqueue relay` sends its rows.
 *
 * An invalid job throws `TypeError` or `RangeError`, and then nothing is written. Errors of the database pass through.
 */
export class Outbox {
  readonly #app: App;
  readonly #insert: string;

  /** The app gives its hooks. Its cluster is never called. */
  constructor(app: App, options: OutboxOptions = {}) {
    checkOptions(options, ["table"]);
    const table = (options.table ?? "ftqueue_outbox").replaceAll('"', '""').replace(".", '"."');
    this.#app = app;
    // One text is the only parameter, so all drivers pass it alike. Python's table has no defaults for the last columns.
    this.#insert = `INSERT INTO "${table}" (target, item, event_group, request_id, refusals, dead, error)
      SELECT r->>0, decode(r->>1, 'base64'), r->>2, r->>3, 0, FALSE, ''
      FROM json_array_elements($1::text::json) WITH ORDINALITY AS given (r, place) ORDER BY place`;
  }

  /** Writes one job. It has no id yet, so ask for its result by its `key`. */
  async send<A extends object, R>(
    transaction: Transaction,
    task: Task<A, R>,
    args: NoInfer<A>,
    options: OutboxSendOptions<NoInfer<A>> = {},
  ): Promise<void> {
    await this.sendMany(transaction, task, [args], options);
  }

  /** Writes jobs in order, by one statement. */
  async sendMany<A extends object, R>(
    transaction: Transaction,
    task: Task<A, R>,
    inputs: Iterable<NoInfer<A>>,
    { idempotencyKey, ...options }: OutboxSendOptions<NoInfer<A>> = {},
  ): Promise<void> {
    const jobs = Array.from(inputs, (args) => task.outgoing(args, options));
    await this.#write(transaction, jobs, idempotencyKey);
  }

  /** Writes an event, for each queue that subscribes to the topic when the relay sends it. */
  async publish<A extends object>(
    transaction: Transaction,
    topic: string,
    args: A,
    { idempotencyKey, ...options }: Omit<OutboxSendOptions<A>, "queue"> = {},
  ): Promise<void> {
    await this.#write(transaction, [this.#app.checked(newEvent(topic, args, options))], idempotencyKey);
  }

  /**
   * Writes a signal of up to 16 KiB. It comes after the earlier sends to its queue, and before the later ones.
   * If the relay finds no job with the key, the row stays in the table as dead.
   */
  async signal<A extends object, R, T = unknown>(
    transaction: Transaction,
    task: Task<A, R>,
    job: { key: string; queue?: string },
    signal: Signal<T> | string,
    value: NoInfer<T>,
  ): Promise<void> {
    const [{ name }, body] = [asSignal(signal), bodyOf(asSignal(signal), value)];
    if (body.length > 16_384) throw new RangeError("a signal can have 16 KiB");
    await this.#call(transaction, task, job, { call: "signal", name, text: Buffer.from(body).toString() });
  }

  /** Writes a cancel of all jobs with the key, in order like a `signal`. If there are none, it does nothing. */
  async cancel<A extends object, R>(
    transaction: Transaction,
    task: Task<A, R>,
    job: { key: string; queue?: string },
  ): Promise<void> {
    await this.#call(transaction, task, job, { call: "cancel" });
  }

  async #call(
    transaction: Transaction,
    task: AnyTask,
    job: { key: string; queue?: string },
    fields: { call: string; name?: string; text?: string },
  ): Promise<void> {
    if (typeof job?.key !== "string" || !job.key)
      throw new TypeError("the outbox names a job by { key }, a string that is not empty");
    const [queue, { keyScope = task.name, topics }] = [job.queue ?? task.queue, task.options];
    if (!isName(queue)) throw new RangeError("the name of a queue must have 1 to 100 bytes");
    // No protobuf message begins with 0, so no relay takes it for a job. A row with a request_id is a batch of its own.
    const item = Buffer.from(
      `\0${JSON.stringify({ ...fields, key: shortened(job.key), key_scope: shortened(keyScope), topics })}`,
    );
    await this.#run(transaction, [[`queue:${queue}`, item.toString("base64"), null, fields.call]]);
  }

  async #write(transaction: Transaction, jobs: Outgoing[], once?: string): Promise<void> {
    // All objects would give the same key.
    if (once && typeof once === "object") throw new TypeError("idempotencyKey must be a string");
    const rows = jobs.map((job, at) => {
      const { queue, topic, item } = prepared(this.#app, job, once);
      const what = `cannot send '${topic ?? item.headers.task}'`;
      // The compiler cannot check a driver's rows. A number as a header would make a row that no relay can decode.
      const wrong = Object.entries(item.headers).find(([, text]) => text !== undefined && typeof text !== "string");
      if (wrong) throw new TypeError(`${what}: its header '${wrong[0]}' must be a string`);
      const why = mistake(job);
      if (why) throw new RangeError(`${what}: ${why}`);
      return [
        topic ? `topic:${topic}` : `queue:${queue}`,
        // A repeat must be the same request, so it cannot have the time of its send.
        Buffer.from(protobuf(once ? item : countedFromNow(item))).toString("base64"),
        topic && item.group ? sha256(item.group).slice(0, 32) : null,
        chosenName(once, at)?.client ?? null,
      ];
    });
    if (rows.length) await this.#run(transaction, rows);
  }

  async #run(transaction: Transaction, rows: (string | null)[][]): Promise<void> {
    const call: Parameters<Query> = [this.#insert, [JSON.stringify(rows)]];
    await (typeof transaction === "function" ? transaction(...call) : transaction.query(...call));
  }
}

type Item = Outgoing["item"];

function isName(text: string): boolean {
  return text.length > 0 && Buffer.byteLength(text) <= 100;
}

/** Why the cluster would refuse the job. The relay would learn that only after the commit. */
function mistake({ queue = "", topic, item }: Outgoing): string | undefined {
  const { body, headers, priority = 0, dueTime, delay, ttl, maxDelay, keepKey = 0, keyWindow = 0 } = item;
  const size = body.length + Buffer.byteLength(Object.entries(headers).flat().join(""));
  const ahead = dueTime ? +dueTime - Date.now() : millis(delay ?? 0);
  if (!isName(topic ?? queue)) return "the name of a queue or a topic must have 1 to 100 bytes";
  if (topic?.includes("*")) return "a topic cannot have *";
  if (body.length > MAX_BYTES || size > MAX_BYTES + 4096)
    return `its arguments can have 1 MiB, and 4 KiB more with its headers: ${TOO_LARGE}`;
  if (Object.keys(headers).length > 16) return "it can have 16 headers, including the header task";
  if (!Number.isInteger(priority) || Math.abs(priority) > 9) return "its priority must be an integer from -9 to 9";
  if (dueTime && delay !== undefined) return "it cannot have both delay and dueTime";
  if (!(ahead <= LONGEST_DELAY) || Number(dueTime) < 0) return "it cannot be due before 1970, or in more than 366 days";
  if ([ttl, maxDelay].some((it) => it !== undefined && (millis(it) < 1 || millis(it) > LONGEST_DELAY)))
    return "its ttl and maxDelay must be 1 ms to 366 days";
  if (maxDelay && !item.replace) return "maxDelay needs replace";
  if (Math.max(millis(keepKey), millis(keyWindow)) > LONGEST_DELAY) return "its key can be kept for up to 366 days";
  return item.replace && !item.key ? "replace needs a key" : undefined;
}

/** The cluster would count a delay and a ttl from the relay's request. */
function countedFromNow(item: Item): Item {
  // Later jobs of a group can overtake one with a due time, even if that time has passed.
  if (!item.delay && !(item.ttl && !item.dueTime && !item.group)) return item;
  return { ...item, delay: undefined, dueTime: new Date(Date.now() + millis(item.delay ?? 0)) };
}

/** A `NewItem`, as the table has it. The client's calls are JSON, so nothing else here needs protobuf. */
function protobuf(item: Item): Uint8Array {
  const { body, headers, group, delay, dueTime, priority = 0, key, ttl, replace, keyScope, keepKey, keyWindow, onFailure } = item;
  return joined([
    field(1, body),
    // A header that is undefined is left out, as in JSON.
    ...Object.entries(headers).map(([name, text]) =>
      field(2, text === undefined ? text : joined([field(1, name), field(2, text)])),
    ),
    field(3, group),
    field(4, duration(delay)),
    field(5, dueTime && time(+dueTime)),
    field(6, Math.abs(priority) * 2 - Number(priority < 0)),
    field(7, key),
    field(8, duration(ttl)),
    field(10, Number(replace ?? false)),
    field(11, keyScope),
    field(13, duration(keepKey)),
    field(14, duration(keyWindow)),
    field(15, Number(onFailure ?? false)),
    field(16, duration(item.maxDelay)),
  ]);
}

function duration(given?: Duration): Uint8Array | undefined {
  return given ? time(millis(given)) : undefined;
}

/** A `Duration` or a `Timestamp`. */
function time(ms: number): Uint8Array {
  return joined([field(1, Math.floor(ms / 1000)), field(2, Math.floor((ms % 1000) * 1e6))]);
}

/** Empty for a default value. */
function field(tag: number, value: Uint8Array | string | number | undefined): Uint8Array {
  if (!value) return new Uint8Array();
  if (typeof value === "number") return Uint8Array.from([...varint(tag * 8), ...varint(value)]);
  const bytes = typeof value === "string" ? new TextEncoder().encode(value) : value;
  return joined([Uint8Array.from([...varint(tag * 8 + 2), ...varint(bytes.length)]), bytes]);
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
}

function joined(parts: Uint8Array[]): Uint8Array {
  return Buffer.concat(parts) as unknown as Uint8Array;
}
