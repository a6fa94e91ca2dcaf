import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { App, Client, type ClientOptions } from "ftqueue";

export const BINARY = process.env.FTQUEUE_BINARY ?? "ftqueue";
for (const name of Object.keys(process.env)) if (name.startsWith("FTQUEUE_")) delete process.env[name];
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

/** An app with a queue of its own, and its log. */
export function newApp(options: ClientOptions = {}) {
  const [queue, log] = [`queue-${++apps}`, [] as string[]];
  const note = (line: string) => log.push(line);
  return { app: new App({ ...options, queue, logger: { info: note, warn: note, error: note } }), queue, log };
}

/** Real replicas on loopback. */
export async function startCluster(size: number, { secure = false } = {}) {
  const folder = scratch();
  const file = (name: string) => join(folder, "certs", name);
  execFileSync(BINARY, ["certs", file("")], { stdio: "pipe" });
  const files = { callers: "callers.toml", "tls-cert": "replica.pem", "tls-key": "replica.key", "tls-client-ca": "ca.pem" };
  const flags = secure ? Object.entries(files).map(([flag, name]) => `--${flag}=${file(name)}`) : [];

  const tcp = Array.from({ length: size }, () => createServer().listen(0, "127.0.0.1"));
  const udp = tcp.map(() => createSocket("udp4").bind(0, "127.0.0.1"));
  await Promise.all([...tcp, ...udp].map((socket) => once(socket, "listening")));
  const endpoints = tcp.map((socket) => `127.0.0.1:${(socket.address() as AddressInfo).port}`);
  flags.push(`--cluster=${udp.map((socket, id) => `${id}=127.0.0.1:${socket.address().port}`)}`);
  flags.push(`--cluster-key-file=${file("cluster.key")}`, "--memory=256MiB", "--stop-with-stdin");
  await Promise.all([...tcp, ...udp].map((socket) => once(socket.close(), "close")));

  const replicas = endpoints.map((endpoint, id) => {
    mkdirSync(`${folder}/${id}`);
    const words = ["serve", `--id=${id}`, `--listen=${endpoint}`, `--data=${folder}/${id}`, ...flags];
    return owned(spawn(BINARY, words, { stdio: ["pipe", "ignore", "ignore"] }));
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
  return { endpoints, options, replicas, file, settled };
}
