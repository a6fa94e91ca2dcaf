// Jobs on their way to the cluster, and its limits.

import type { CallOptions } from "../client/client.js";
import { MAX_BYTES, MAX_JOBS } from "../client/merge.js";
import { sha256 } from "../client/names.js";
import { checkOptions } from "../client/settings.js";
import type { BatchInput, Item, NewItemInput } from "../generated/api.js";
import { type Duration, millis } from "../time.js";
import { readObject, write } from "./json.js";
import { type Fields, isData, pack, unpack } from "./values.js";

export { MAX_BYTES, MAX_JOBS };
export const MAX_QUEUES = 8;
/** Of a checkpoint, and of a child's result. */
export const MAX_SAVED = 64 << 10;
export const LABEL = "ftqueue-child";
export const BATCH = "ftqueue-batch";
export const TYPED = "ftqueue-typed";
const TIME_ZONE = "ftqueue-time-zone";
export const TOO_LARGE = "put large data into object storage, and send its name";
const EVENT_OPTIONS = ["delay", "dueTime", "ttl", "priority", "key", "replace", "maxDelay", "group", "headers"];
export const JOB_OPTIONS = ["queue", ...EVENT_OPTIONS];

/** The options of one job, whose arguments are `A`. */
export interface JobOptions<A> {
  queue?: string;
  /** It runs no sooner than this after the send: up to 366 days. */
  delay?: Duration;
  /** It runs no sooner than this. */
  dueTime?: Date;
  /** It is dead if no worker has it this long after it is due. */
  ttl?: Duration;
  /** -9 to 9. Higher ones run first. */
  priority?: number;
  /** A deduplication key: the send is skipped while a job of its task or topic waits with this key. */
  key?: string | ((args: A) => string);
  /** Debounce: it replaces the job that waits with its key, if that one has `replace` too. */
  replace?: boolean;
  /** With `replace`: it is due at most this long after the send of the first job that it replaces: 1 ms to 366 days. */
  maxDelay?: Duration;
  /** Groups take turns. By default a group runs one job at a time, in order. */
  group?: string | ((args: A) => string);
  /** Up to 16, with those of the library and of hooks. */
  headers?: Record<string, string>;
}

export interface SendOptions<A> extends JobOptions<A>, CallOptions {
  /** A repeat of the send with this key gets the first response, also in another process. */
  idempotencyKey?: string;
}

export interface Outgoing extends Omit<BatchInput, "items"> {
  item: NewItemInput & { body: Uint8Array; headers: Record<string, string> };
  /** Why it must not be sent. A flow still reads the inputs that it has sent. */
  mistake?: string;
}

/** `stored` is the part of the arguments that goes into the body. */
export function newItem<A>(args: A, options: JobOptions<A>, stored = args): Outgoing["item"] {
  if (!isData(args)) throw new TypeError("the arguments must be a plain object, such as { user: 7 }");
  const { dueTime, priority, replace } = options;
  if (dueTime && !dueTime.toISOString) throw wrongType("dueTime", "a Date", dueTime);
  if (options.queue && typeof options.queue !== "string") throw wrongType("queue", "a string", options.queue);
  const [delay, ttl, maxDelay] = (["delay", "ttl", "maxDelay"] as const).map((it) =>
    options[it] === undefined ? undefined : millis(options[it], it),
  );
  const [key, group] = (["key", "group"] as const).map((option) => {
    const given = options[option];
    const name = typeof given === "function" ? given(args) : given;
    if (given && typeof name !== "string") throw wrongType(option, "a string, or a function that returns one", name);
    return name && shortened(name);
  });
  const headers = { ...options.headers };
  // A job can pass on its own headers, but these describe only itself.
  for (const own of ["task", LABEL, BATCH, TYPED, TIME_ZONE]) delete headers[own];
  const { plain, typed } = pack(stored as Fields);
  if (typed) headers[TYPED] = typed;
  return { body: write(plain), headers, delay, dueTime, ttl, priority, key, replace, maxDelay, group };
}

/** Python fills in `{name}`, and a template literal in plain quotes looks the same. */
export function templateIn<A>({ key, group }: JobOptions<A>, args: A): string | undefined {
  for (const [option, text] of Object.entries({ key, group })) {
    if (typeof text !== "string" || !text.includes("{")) continue;
    if ([...text.matchAll(/\{(?:args\.)?(\w+)[}.]/g)].some(([, name = ""]) => Object.hasOwn(Object(args), name)))
      return `all its jobs would share the ${option} '${text}', because a text is no template: give a function of the arguments`;
  }
}

function wrongType(option: string, takes: string, value: unknown): TypeError {
  return new TypeError(`${option} must be ${takes}, not ${typeof value === "string" ? `"${value}"` : value}`);
}

/** The arguments of a job; for a batch, those of its last task. `undefined` unless the body is a JSON object. */
export function argumentsOf({ body, headers, topic }: Pick<Item, "body" | "headers" | "topic">): Fields | undefined {
  const fields = body.length ? readObject(body) : {};
  return fields && unpack(headers[BATCH] && !topic ? { ...(fields.arguments as Fields) } : fields, headers[TYPED]);
}

export function newEvent<A>(topic: string, args: A, options: JobOptions<A>): Outgoing {
  checkOptions(options, EVENT_OPTIONS);
  const item = newItem(args, options);
  if (item.key) item.keyScope = topic;
  return { topic, item, mistake: templateIn(options, args) };
}

/** The first bytes of a text, without half a character. */
export function cut(text: string, most: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(most)).read).toWellFormed();
}

/** Text from outside must not pose as another log line, or steer a terminal. */
export function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Fits a name into 100 bytes, as the libraries of all languages do. */
export function shortened(name: string): string {
  return Buffer.byteLength(name) <= 100 ? name : `${cut(name, 35)}#${sha256(name)}`;
}

export function* chunks<T>(list: T[], size: number): Generator<T[]> {
  for (let at = 0; at < list.length; at += size) yield list.slice(at, at + size);
}

/** The jobs of one request. */
export class Parcel {
  readonly batches: (BatchInput & { items: NewItemInput[] })[] = [];
  count = 0;

  constructor(private room = MAX_BYTES) {}

  /** Returns false if the job does not fit. The first one always does, and the cluster judges it. */
  add({ item, queue, topic, siblings }: Outgoing): boolean {
    const size = item.body.length + Buffer.byteLength(JSON.stringify([item.headers, item.key, item.keyScope, item.group, topic]));
    const batch = this.batches.find((it) => it.queue === queue && it.topic === topic && it.siblings === siblings);
    if (this.count && (this.count === MAX_JOBS || size > this.room || (!batch && this.batches.length === MAX_QUEUES)))
      return false;
    if (batch) batch.items.push(item);
    else this.batches.push({ queue, topic, siblings, items: [item] });
    this.count++;
    this.room -= size;
    return true;
  }
}
