import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker as Thread } from "node:worker_threads";
import { decode, encode } from "../client/codec.js";
import { ofResponse } from "../client/errors.js";
import { RELEASE } from "../client/release.js";
import type { Calls, Item, ReceiveRequest } from "../generated/api.js";
import { CALLS } from "../generated/tables.js";
import { MINUTE } from "../time.js";
import type { Order, Reply, Shared, Start } from "./thread.js";
import { THREAD_CODE } from "./thread-code.js";

// No test runner can time out a synchronous call.
const PATIENCE = 2 * MINUTE;
const TESTING = "/ftqueue.v1.Testing";

/** A job that was stored, or an event. */
export type Listed = { item: Item; isEvent: boolean };

let current: (Shared & { thread: Thread }) | undefined;

/** Counts one more server. The thread ends while it has none, and then leaves a negative count. */
function joinThread(): Shared & { thread: Thread } {
  if (current && Atomics.add(current.servers, 0, 1) >= 0) return current;
  const counter = () => new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const shared = { replies: counter(), servers: counter().fill(1) };
  // Without flags and variables, it does not preload the test runner again.
  current = { ...shared, thread: new Thread(THREAD_CODE, { eval: true, workerData: shared, execArgv: [], env: {} }) };
  current.thread.unref();
  return current;
}

/**
 * One process of `ftqueue test-server`. A second thread makes its calls, so they can be synchronous, and a test's fake timers
 * do not hold them up. It keeps Node alive only during a call.
 */
export class Server {
  readonly #port: MessagePort;
  readonly #replies: Int32Array;
  readonly #pending = new Map<number, (reply: Reply) => void>();
  #lastId = 0;
  #isClosed = false;

  /** Throws if the program is missing or too old. */
  constructor() {
    const { thread, replies } = joinThread();
    const { port1, port2: port } = new MessageChannel();
    const start: Start = { program: process.env.FTQUEUE_BINARY || "ftqueue", env: { ...process.env }, port };
    thread.postMessage(start, [port]);
    this.#replies = replies;
    this.#port = port1.on("message", (reply) => this.#settle(reply));
    try {
      this.#callSync(CALLS.CheckRelease.path, { release: RELEASE });
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Makes a call of `Queues`, after all earlier ones. */
  async call<M extends keyof Calls>(method: M, request: Calls[M][0]): Promise<Calls[M][1]> {
    if (!CALLS[method]) throw new TypeError(`there is no call '${method}'`);
    const { path, input, output } = CALLS[method];
    const waits = method === "Receive" && Boolean((request as ReceiveRequest).wait);
    // Its wait would hold up the calls that end the job.
    const fields = encode(input, method === "GetJob" ? { ...request, wait: undefined } : request);
    const reply = await new Promise<Reply>((resolve) => this.#order(path, fields, resolve, waits));
    return decode(output, responseOf(reply)) as Calls[M][1];
  }

  /** Moves the clock, but only until one of these queues can deliver a job. */
  advance(by: number, untilReady: readonly string[] = []): { passed: number; ready: boolean } {
    const { passed, ready = false } = this.#callSync(`${TESTING}/Advance`, { by: encode("Duration", by), untilReady });
    return { passed: decode("Duration", passed) as number, ready };
  }

  /** All jobs and events so far, in order. */
  list(): Listed[] {
    const all: Listed[] = [];
    let pageToken = "";
    do {
      const { jobs = [], nextPageToken } = this.#callSync(`${TESTING}/ListJobs`, { pageToken });
      for (const { item, end } of jobs) all.push({ item: decode("Item", item) as Item, isEvent: end === "END_PUBLISHED" });
      pageToken = nextPageToken;
    } while (pageToken);
    return all;
  }

  /** Stops the process. Calls in flight and later ones fail. */
  close(): void {
    this.#isClosed = true;
    for (const id of this.#pending.keys()) this.#settle({ id, failure: "the fake is closed" });
    this.#port.close();
  }

  #order(path: string, message: unknown, onReply: (reply: Reply) => void, waits = false): void {
    if (this.#isClosed) throw new Error("the fake is closed");
    const order: Order = { id: ++this.#lastId, path, body: JSON.stringify(message), waits };
    this.#pending.set(order.id, onReply);
    this.#port.postMessage(order);
    this.#port.ref();
  }

  #settle(reply: Reply): void {
    this.#pending.get(reply.id)?.(reply);
    this.#pending.delete(reply.id);
    if (!this.#pending.size) this.#port.unref();
  }

  #callSync(path: string, message: object) {
    const own: Reply[] = [];
    this.#order(path, message, (reply) => own.push(reply));
    while (!own[0]) {
      // The count is read first, so that a reply which comes just after the look still ends the wait.
      const count = Atomics.load(this.#replies, 0);
      const received = receiveMessageOnPort(this.#port);
      if (received) this.#settle(received.message);
      else if (Atomics.wait(this.#replies, 0, count, PATIENCE) === "timed-out")
        this.#settle({ id: this.#lastId, failure: "the test server has not responded for 2 minutes" });
    }
    return responseOf(own[0]);
  }
}

/** Returns Connect's JSON. A server that is gone causes no `CallError`, because a worker would wait for its return. */
function responseOf(reply: Reply) {
  if ("failure" in reply) throw new Error(reply.failure);
  const body = JSON.parse(reply.body);
  if (reply.status !== 200) throw ofResponse("the test server", reply.status, { reason: "", ...body });
  return body;
}
