// The thread that starts test servers and calls them: see server.ts.

import { spawn } from "node:child_process";
import { Agent, request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { within } from "../time.js";

/** Counters that both threads share: the replies so far, and the servers that are not closed. */
export type Shared = Record<"replies" | "servers", Int32Array>;
/** Starts a server, which stops when the port closes. */
export type Start = { program: string; env: NodeJS.ProcessEnv; port: MessagePort };
/** Later calls can overtake one that `waits`. */
export type Order = { id: number; path: string; body: string; waits: boolean };
export type Reply = { id: number } & ({ status: number; body: string } | { failure: string });

const HOW_TO_GET =
  "Run `cargo install --locked --path .` in a checkout of FTQueue, of this library's release or a later one. " +
  "Then put the program into PATH, or its path into FTQUEUE_BINARY.";
const LINGER = 5000;
const ENDED = -(2 ** 30);

const { replies, servers }: Shared = workerData;
// Node's default agent can follow the variables of a proxy.
const agent = new Agent({ keepAlive: true });

function post(address: string, { path, body }: Order): Promise<{ status: number; body: string }> {
  const headers = { "content-type": "application/json", "connect-protocol-version": "1" };
  return new Promise((resolve, reject) => {
    const call = request(`http://${address}${path}`, { method: "POST", headers, agent }, (response) => {
      const { socket, statusCode: status = 0 } = response;
      text(response).then((body) => {
        // The server refuses a long request before it has read all of it, and then closes. The next call must not meet that.
        if (status !== 200) socket.destroy();
        resolve({ status, body });
      }, reject);
    });
    call.on("error", reject).end(body);
  });
}

/** The program's address, and why it has ended. The first rejects with the second. */
function launch({ program, env, port }: Start): { address: Promise<string>; ended: Promise<string> } {
  const [address, ended] = [Promise.withResolvers<string>(), Promise.withResolvers<string>()];
  const cannotStart = (error: unknown) => ended.resolve(`Fake needs the program ftqueue (${error}). ${HOW_TO_GET}`);
  try {
    const child = spawn(program, ["test-server", "--stop-with-stdin"], { env }).on("error", cannotStart);
    const stderr = text(child.stderr);
    createInterface(child.stdout).once("line", address.resolve);
    child.on("close", async (code, signal) => {
      const hint = child.stdout.readableDidRead ? "" : `\nThe program may be too old. ${HOW_TO_GET}`;
      ended.resolve(`'${program} test-server' has ended with ${signal ?? `status ${code}`}: ${(await stderr).trim()}${hint}`);
    });
    port.on("close", () => child.stdin.destroy());
  } catch (error) {
    cannotStart(error);
  }
  void ended.promise.then(address.reject);
  return { address: address.promise, ended: ended.promise };
}

parentPort?.on("message", (start: Start) => {
  const { address, ended } = launch(start);
  const execute = async (order: Order) => {
    const outcome = await address
      .then((it) => post(it, order))
      // The program's last words say more than a broken connection.
      .catch(async (error) => ({ failure: (await within(LINGER, ended)) ?? `the test server has not responded: ${error}` }));
    start.port.postMessage({ id: order.id, ...outcome } satisfies Reply);
    Atomics.add(replies, 0, 1);
    Atomics.notify(replies, 0);
  };
  // Calls keep their order, so a test that has not awaited a send still sees its job.
  let last: Promise<unknown> = address.catch(() => {});
  start.port.on("message", (order: Order) => {
    const executing = last.then(() => execute(order));
    if (!order.waits) last = executing;
  });
  start.port.on("close", () => ended.then(() => Atomics.sub(servers, 0, 1)));
});

// Jest loads the library again for each file of tests, and each copy would leave its thread behind.
setInterval(() => Atomics.compareExchange(servers, 0, 0, ENDED) === 0 && process.exit(), LINGER);
