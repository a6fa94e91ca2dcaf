import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import dns from "node:dns";
import { once } from "node:events";
import { appendFileSync, copyFileSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import http2 from "node:http2";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { type api, Client } from "ftqueue";
import { newApp, scratch, startCluster, until } from "./support.ts";

const cluster = await startCluster(3);
const push = { queue: "plain", items: [{ text: "hi" }] };

test("half a character in a key fails no push", async () => {
  const { app, queue } = newApp(cluster.options);
  const { ids } = await app.client.call("Push", { queue, items: [{ key: "a😀".slice(0, 2) }] });
  assert.equal(ids.length, 1);
});

async function listen(server: Server, port = 0, host = "127.0.0.1"): Promise<string> {
  await once(server.listen(port, host), "listening");
  return `${host}:${(server.address() as AddressInfo).port}`;
}

/** A replica that responds as told; never, if `respond` returns nothing. */
function mock(respond: (method: string, request: api.PushRequest) => [number, unknown, string?] | undefined): Promise<string> {
  const server = http2.createServer(async (request, response) => {
    const [status, body, type = "application/json"] =
      respond(request.url.replace(/.*\//, ""), (await json(request).catch(() => ({}))) as object) ?? [];
    if (status) response.writeHead(status, { "content-type": type }).end(JSON.stringify(body));
  });
  return listen(server);
}

/** Passes calls to the first replica, and breaks the connection in place of a response. */
function losingResponses(): Promise<string> {
  const proxy = createServer((client) => {
    const replica = connect(Number(cluster.endpoints[0]?.split(":")[1]), "127.0.0.1");
    client.on("error", () => {}).pipe(replica);
    replica
      .on("error", () => {})
      .on("data", (data) => (data.includes("sequence") ? client.destroy() : client.write(new Uint8Array(data))));
  });
  return listen(proxy);
}

test("a push whose response is lost counts once", async () => {
  const client = new Client({ ...cluster.options, endpoints: [await losingResponses(), ...cluster.endpoints] });
  const { ids, duplicate } = await client.call("Push", { ...push, queue: "once" });
  assert.deepEqual([ids, duplicate], [[1n], true]);
});

test("a call that is unsafe to repeat reports an unknown outcome", async () => {
  const client = new Client({ ...cluster.options, endpoints: [await losingResponses(), ...cluster.endpoints] });
  await assert.rejects(client.call("SetQueue", { queue: "new", mustBeNew: true }), { outcome: "unknown" });
});

test("it passes a replica that never speaks, one that never responds, and a proxy's error", async () => {
  const bad = [await listen(createServer()), await mock(() => undefined), await mock(() => [502, "<html>", "text/html"])];
  const client = new Client({ endpoints: [...bad, await mock(() => [200, { ids: ["18446744073709551615"], later: 1 }])] });
  assert.deepEqual(await client.call("Push", push), { ids: [2n ** 64n - 1n], sequence: 0n, duplicate: false });
});

test("one name can stand for a silent replica and a good one", async () => {
  const port = Number((await listen(createServer())).split(":")[1]);
  await listen(
    http2.createServer((_, response) => response.writeHead(200, { "content-type": "application/json" }).end("{}")),
    port,
    "127.0.0.2",
  );
  const { lookup } = dns;
  const addresses = () => ["127.0.0.1", "127.0.0.2"].map((address) => ({ address, family: 4 }));
  Object.assign(dns, {
    lookup: (_: string, __: object, found: (...args: unknown[]) => void) => setImmediate(found, null, addresses()),
  });
  await new Client({ endpoints: `localhost:${port}` }).call("Push", push).finally(() => Object.assign(dns, { lookup }));
});

test("a caller that gives up makes the next call fail over", async () => {
  const client = new Client({ endpoints: [await mock(() => undefined), await mock(() => [200, {}])], timeout: "1h" });
  await assert.rejects(client.call("Push", push, { signal: AbortSignal.timeout(400) }), { name: "TimeoutError" });
  await client.call("Push", push, { signal: AbortSignal.timeout(30_000) });
});

test("without a connection, the request was not executed", async () => {
  const client = new Client({ endpoints: await listen(createServer((socket) => socket.destroy())), timeout: 300 });
  await assert.rejects(client.call("Push", push), { code: "UNAVAILABLE", outcome: "not_executed" });
  client.close();
  await assert.rejects(client.call("Push", push), { reason: "CLOSED" });
});

const TOO_OLD = { code: "UNIMPLEMENTED", reason: "REPLICA_TOO_OLD", outcome: "not_executed", message: /upgrade to 0\.7\.0/ };

test("a client checks the release once, before its other calls", async () => {
  const calls: unknown[] = [];
  const endpoints = await mock((method, request) => {
    if (method !== "Status") calls.push(Object(request).release ?? method);
    return [200, {}];
  });
  const client = new Client({ endpoints, timeout: "60s" });
  for (const _ of [1, 2]) await Promise.all([client.call("Push", push), client.call("Push", push)]);
  const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
  assert.deepEqual(calls, [version, "Push", "Push", "Push", "Push"]);
});

for (const [what, refusal] of Object.entries<[number, unknown]>({
  "lacks the check": [404, { code: "unimplemented", reason: "METHOD_UNKNOWN" }],
  "holds its upgrade": [400, { code: "failed_precondition", reason: "UPGRADE_UNDER_WAY" }],
  "waits for others": [503, { code: "unavailable", reason: "UPGRADE_UNDER_WAY" }],
})) {
  test(`a replica that ${what} gets no other call until its upgrade has finished`, async () => {
    let [isUpgraded, pushes] = [false, 0];
    const endpoints = await mock((method) => {
      pushes += Number(method === "Push");
      return isUpgraded || method !== "CheckRelease" ? [200, {}] : refusal;
    });
    const client = new Client({ endpoints, timeout: "3s" });
    await Promise.all([1, 2].map(() => assert.rejects(client.call("Push", push), TOO_OLD)));
    assert.equal(pushes, 0);
    isUpgraded = true;
    await client.call("Push", push);
  });
}

test("calls still share their check if their caller blocks the event loop after them", async () => {
  let checks = 0;
  const endpoints = await mock((method) => {
    checks += Number(method === "CheckRelease");
    return [200, {}];
  });
  const client = new Client({ endpoints, timeout: "10s" });
  const calls = [1, 2].map(() => client.call("ListQueues", {}));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5100);
  await Promise.all(calls);
  assert.equal(checks, 1);
});

test("a call whose check gets no response was not executed", async () => {
  const client = new Client({ endpoints: await mock(() => undefined), timeout: 500 });
  await assert.rejects(client.call("Push", push), { outcome: "not_executed" });
});

for (const code of ["UNAUTHENTICATED", "PERMISSION_DENIED"]) {
  test(`${code} is final only once each replica was tried`, async () => {
    const tried: number[] = [];
    const replica = (n: number, status: number, body: object) =>
      mock((method) => (method === "Push" && tried.push(n) ? [status, body] : [200, {}]));
    const [first, second] = [await replica(1, 403, { code, reason: "NO" }), await replica(2, 403, { code, reason: "NO" })];
    const client = new Client({ endpoints: [first, second, await replica(3, 200, {})] });
    for (const _ of [1, 2]) await client.call("Push", push);
    assert.deepEqual(tried.splice(0), [1, 2, 3, 3]);

    const metadata = { outcome: "not_executed" };
    const endpoints = [first, second, await replica(3, 503, { code: "unavailable", reason: "NO_MAJORITY", metadata })];
    await assert.rejects(new Client({ endpoints }).call("Push", push), { code, outcome: "not_executed" });
    // A new connection reads the token again.
    assert.deepEqual(tried, code === "UNAUTHENTICATED" ? [1, 2, 3, 1] : [1, 2, 3]);
  });
}

test("a forgotten client goes on under a new name", async () => {
  const numbers: unknown[] = [];
  const endpoints = await mock((_, { request }) => {
    if (request) numbers.push(request.number);
    return Number(request?.number) > 1 ? [400, { code: "failed_precondition", reason: "REQUEST_FORGOTTEN" }] : [200, {}];
  });
  const client = new Client({ endpoints });
  await client.call("Push", push);
  await client.call("Push", push);
  assert.deepEqual(numbers, ["1", "2", "1"]);
});

test("it learns a new replica from a removed one, but not another cluster's", async () => {
  const stranger = await mock(() => [200, { replica: 3, incarnation: "9", ids: ["1"] }]);
  const joined = await mock(() => [200, { replica: 4, incarnation: "7", ids: ["2"] }]);
  const places = [stranger, joined].map((endpoint, at) => ({ endpoint, replica: 3 + at, incarnation: "7" }));
  const endpoints = await mock((method) =>
    method === "Status" ? [200, { configuration: { number: "2", places } }] : [503, { code: "unavailable", reason: "REMOVED" }],
  );
  assert.deepEqual((await new Client({ endpoints }).call("Push", push)).ids, [2n]);
});

test("a call survives an event loop that is blocked beyond its timeout", async () => {
  const client = new Client(cluster.options);
  await client.call("Push", { ...push, queue: "blocked" });
  const deleting = client.call("DeleteQueue", { queue: "blocked" }, { timeout: "3s" });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3500);
  await deleting;
});

test("TLS checks the name, a token is read again, and a certificate names a caller", async () => {
  const { options, file } = await startCluster(1, { secure: true });
  await new Client({ ...options, tlsName: "ftqueue" }).call("Push", push);
  for (const [words, wrong] of Object.entries({
    altnames: { tlsName: "other" },
    certificate: { tlsCa: cluster.file("ca.pem") },
  })) {
    const client = new Client({ ...options, ...wrong, timeout: "1s" });
    // On a busy machine, the time can be over before the handshake is.
    await until(words, () =>
      client.call("Push", push).then(
        () => assert.fail("it has connected"),
        (error) => error.message.includes(words),
      ),
    );
  }
  await assert.rejects(new Client({ ...options, tlsCa: "", token: "", tokenFile: "" }).call("Push", push), {
    reason: "TLS_REQUIRED",
  });
  await assert.rejects(new Client({ ...options, tokenFile: file("cluster.key"), timeout: 50 }).call("Push", push), /ftq_/);

  writeFileSync(file("own.token"), "ftq_wrong");
  const { app } = newApp({ ...options, tokenFile: file("own.token") });
  const task = app.task("task", () => {});
  await assert.rejects(app.run(), { name: "CallError", reason: "TOKEN_INVALID" });
  await assert.rejects(task.send({}), { reason: "TOKEN_INVALID" });
  copyFileSync(file("admin.token"), file("own.token"));
  await task.send({});

  const request = "req -x509 -newkey ed25519 -nodes -keyout own.key -out own.pem -subj /CN=own -CA ca.pem -CAkey ca.key";
  const extensions = "-addext subjectAltName=DNS:own -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth";
  execFileSync("openssl", `${request} ${extensions}`.split(" "), { cwd: file(""), stdio: "pipe" });
  appendFileSync(file("callers.toml"), '\n[callers.own]\ncertificates = ["own"]\npush = ["plain"]\n');
  const own = new Client({ ...options, tokenFile: "", tlsCert: file("own.pem"), tlsKey: file("own.key") });
  await until("the replica knows the caller", () => own.call("Push", push).catch(() => false));
});

test("the last good token outlasts its file", async () => {
  const tokens: unknown[] = [];
  const server = http2.createServer((request, response) => {
    tokens.push(request.headers.authorization);
    response.writeHead(200, { "content-type": "application/json" }).end("{}");
  });
  const options = { endpoints: await listen(server), tokenFile: join(scratch(), "token") };
  const warnings: unknown[] = [];
  process.on("warning", (warning) => Object(warning).code === "FTQUEUE_TOKEN_FILE" && warnings.push(warning));
  writeFileSync(options.tokenFile, "");
  await assert.rejects(new Client({ ...options, timeout: 50 }).call("Push", push), /expected one token/);
  for (const spoil of [truncateSync, rmSync]) {
    writeFileSync(options.tokenFile, `ftq_${spoil.name}`);
    const clients = [new Client(options), new Client(options)];
    spoil(options.tokenFile);
    for (const client of clients) await client.call("Push", push);
  }
  assert.deepEqual([...new Set(tokens)], ["Bearer ftq_truncateSync", "Bearer ftq_rmSync"]);
  assert.equal(warnings.length, 2);
});

test("pings end a long wait at a paused replica", async () => {
  const client = new Client({
    ...cluster.options,
    endpoints: cluster.endpoints.map((it) => it.replace("127.0.0.1", "localhost")),
  });
  await client.call("Push", push);
  cluster.replicas[0]?.kill("SIGSTOP");
  const receiving = client.call("Receive", { queues: ["plain"], wait: "50s" }, { signal: AbortSignal.timeout(40_000) });
  assert.equal((await receiving.finally(() => cluster.replicas[0]?.kill("SIGCONT"))).items.length, 1);
});

test("300 senders and a pipeline lose and double nothing when their replica is killed", async () => {
  await cluster.settled();
  const { app, queue } = newApp(cluster.options);
  const second = app.task<{ n: number }>("second", { queue: "second" });
  const first = app.task("first", ({ n }: { n: number }, job) => {
    if (job.id === 20n) cluster.replicas[0]?.kill("SIGKILL");
    job.followUp(second, { n });
  });
  const stop = new AbortController();
  const working = app.run({ signal: stop.signal, lease: "2s" });
  const ids: unknown[] = [];
  const sender = async (n: number) => {
    do ids.push(await first.send({ n }));
    while (!cluster.replicas[0]?.signalCode);
  };
  // They outnumber the request names, and all have a send in progress at the kill.
  await Promise.all(Array.from({ length: 300 }, (_, n) => sender(n)));
  // The faster the senders were, the longer the backlog is. So it waits for as long as there is progress.
  const oldest = async () => (await app.client.call("ListItems", { queue, pageSize: 1 })).items[0]?.id;
  for (let id = await oldest(); id; id = await oldest()) await until(`job ${id} is done`, async () => (await oldest()) !== id);
  stop.abort();
  await working;
  assert.equal(new Set(ids).size, ids.length);
  assert.equal((await app.client.call("GetQueue", { queue: "second" })).queue.ready, BigInt(ids.length));
});

test("an IPv6 address works, and every header has a value", async (t) => {
  const server = http2.createServer((request, response) => {
    response.writeHead(200, { "content-type": "application/json" }).end(request.authority.startsWith("[::1]:") ? "{}" : "");
  });
  if (!(await listen(server, 0, "::1").catch(() => {}))) return t.skip("this machine has no ::1");
  const real = http2.connect;
  const values: unknown[] = [];
  // Bun refuses a header that is undefined.
  t.mock.method(http2, "connect", (url: string, options: object) => {
    const session = real(url, options);
    const request = session.request.bind(session);
    session.request = (headers = {}) => {
      values.push(...Object.values(headers));
      return request(headers);
    };
    return session;
  });
  await new Client({ endpoints: `[::1]:${(server.address() as AddressInfo).port}` }).call("Push", push);
  assert(values.length && values.every((value) => typeof value === "string"), `${values}`);
});

// An earlier test has killed the first replica.
test("a script ends if the first address of a name refuses", () => {
  const script = `
    import dns from "node:dns";
    import { Client } from "ftqueue";
    dns.lookup = (_, __, found) => found(null, ["127.0.0.0", "127.0.0.1"].map((address) => ({ address, family: 4 })));
    await new Client({ endpoints: "${cluster.endpoints[1]?.replace("127.0.0.1", "both.test")}", timeout: "60s" }).call("ListQueues", {});
  `;
  const cwd = new URL(".", import.meta.url);
  execFileSync(process.execPath, ["--input-type=module", "--eval", script], { cwd, timeout: 60_000 });
});
