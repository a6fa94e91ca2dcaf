import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { App, type AppOptions, Client, type ClientOptions } from "ftqueue";
import { Fake } from "ftqueue/testing";

export const BINARY = process.env.FTQUEUE_BINARY ?? "ftqueue";
for (const name of Object.keys(process.env)) if (/^FTQUEUE_(?!BINARY$)/.test(name)) delete process.env[name];
// The test runner sends it at its timeout. An exit also ends the owned processes.
process.on("SIGTERM", () => process.exit(1));

export async function until(what: string, holds: () => unknown): Promise<void> {
  for (const end = Date.now() + 90_000; !(await holds()); await sleep(50)) assert(Date.now() < end, `timed out: ${what}`);
}

export function scratch(): string {
  const folder = mkdtempSync(join(tmpdir(), "ftqueue-"));
  process.on("exit", () => rmSync(folder, { recursive: true, maxRetries: 5 }));
  return folder;
}

/** A process that ends with this one. */
export function owned<T extends ChildProcess>(child: T): T {
  process.prependListener("exit", () => child.kill("SIGKILL"));
  return child;
}

let apps = 0;

/** An app with a name and a queue of its own, and its log. */
export function newApp(options: AppOptions = {}) {
  const [queue, log] = [options.queue ?? `queue-${++apps}`, [] as string[]];
  const note = (line: string) => log.push(line);
  return {
    app: new App({ name: queue, ...options, queue, logger: { info: note, warn: note, error: note } }),
    queue,
    log,
  };
}

/** Returns a `test` that runs on these replicas and on the fake. */
export function bothWays(options: AppOptions) {
  return (name: string, check: (app: App, run: () => Promise<void>, log: string[]) => Promise<void>): void => {
    test(name, () => {
      const { app, log } = newApp(options);
      return check(app, () => app.run({ untilEmpty: true, concurrency: 1 }), log);
    });
    test(`${name}, on the fake`, (context) => {
      const { app, log } = newApp(options);
      const fake = new Fake(app);
      context.after(() => fake.close());
      return check(app, () => fake.run({ throwErrors: false }), log);
    });
  };
}

type Protocol = "tcp" | "udp";

async function bind(kind: Protocol, port: number) {
  const socket = kind === "tcp" ? createServer().listen(port, "127.0.0.1") : createSocket("udp4").bind(port, "127.0.0.1");
  const isBound = await once(socket, "listening").catch(() => void socket.close());
  return isBound && socket;
}

/** A port below those that the system hands out. Its twin in the other protocol stays bound, to keep other tests off it. */
async function reserve(kind: Protocol): Promise<string> {
  for (let tries = 0; tries < 1000; tries++) {
    const port = randomInt(10_000) + (kind === "udp" ? 10_000 : 20_000);
    const lock = await bind(kind === "udp" ? "tcp" : "udp", port);
    const probe = lock?.unref() && (await bind(kind, port));
    if (probe) return once(probe.close(), "close").then(() => `127.0.0.1:${port}`);
    lock?.close();
  }
  assert.fail("no port is free");
}

/** Real replicas on loopback. */
export async function startCluster(size: number, { secure = false, backup = "", env = {} } = {}) {
  const folder = scratch();
  const file = (name: string) => join(folder, "certs", name);
  execFileSync(BINARY, ["certs", file("")], { stdio: "pipe" });
  const files = { callers: "callers.toml", "tls-cert": "replica.pem", "tls-key": "replica.key", "tls-client-ca": "ca.pem" };
  const flags = secure ? Object.entries(files).map(([flag, name]) => `--${flag}=${file(name)}`) : [];

  const addresses = (kind: Protocol) => Promise.all(Array.from({ length: size }, () => reserve(kind)));
  const endpoints = await addresses("tcp");
  flags.push(`--cluster=${(await addresses("udp")).map((address, id) => `${id}=${address}`)}`);
  flags.push(`--cluster-key-file=${file("cluster.key")}`, "--memory=256MiB", "--stop-with-stdin");
  if (backup) flags.push("--cluster-name=restored");

  const replicas = endpoints.map((endpoint, id) => {
    mkdirSync(`${folder}/${id}`);
    if (backup)
      execFileSync(BINARY, ["restore", backup, `--id=${id}`, `--data=${folder}/${id}`, "--cluster-name=restored"], {
        stdio: "pipe",
      });
    else if (id === 0) execFileSync(BINARY, ["init", `--data=${folder}/0`], { stdio: "pipe" });
    const words = ["serve", `--id=${id}`, `--listen=${endpoint}`, `--data=${folder}/${id}`, ...flags];
    return owned(spawn(BINARY, words, { env: { ...process.env, ...env }, stdio: ["pipe", "ignore", "ignore"] }));
  });
  const options: ClientOptions = {
    endpoints,
    timeout: "60s",
    ...(secure && { tlsCa: file("ca.pem"), tokenFile: file("admin.token") }),
  };
  const clients = endpoints.map((endpoint) => new Client({ ...options, endpoints: endpoint }));
  const settled = async () => {
    for (const client of clients) {
      await until("all replicas serve", async () => {
        const { serving, view } = await client.call("Status", {});
        return serving && view?.members.length === size;
      });
      await client.call("ListQueues", {});
    }
  };
  await settled();
  if (backup) execFileSync(BINARY, ["resume", "--restored", `--endpoints=${endpoints}`], { stdio: "pipe" });
  return { endpoints, options, replicas, file, settled };
}
