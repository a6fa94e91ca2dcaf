// Jobs that block the event loop, and signals under npm. Each worker is a process.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { newApp, owned, scratch, startCluster, until } from "./support.ts";

// Each process and folder adds a listener for the exit.
process.setMaxListeners(0);
const cluster = await startCluster(1);

/** Sends one job of each task, in order, and writes a worker for them. */
async function prepare(handlers: Record<string, string>, options: object, afterwards = "") {
  const { app, queue } = newApp(cluster.options);
  for (const name of Object.keys(handlers)) await app.task(name).send({});
  const cwd = scratch();
  const program = `
    const { App, Reject, Retry } = await import(${JSON.stringify(new URL("../dist/index.js", import.meta.url))});
    const { execSync, spawn } = await import("node:child_process");
    const { once } = await import("node:events");
    const { appendFileSync, existsSync } = await import("node:fs");
    const { setTimeout: sleep } = await import("node:timers/promises");
    const app = new App({ endpoints: "${cluster.endpoints}", queue: "${queue}" });
    const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    const hold = (_, { signal }) => sleep(1e6, null, { signal });
    // As in p-limit, the job that leaves calls the function of the next.
    const waiting = [];
    const limit = (work) => new Promise((resolve) => {
      const run = async () => { resolve(await work()); waiting.shift(); waiting[0]?.(); };
      if (waiting.push(run) === 1) run();
    });
    ${Object.entries(handlers).map(([name, rest]) => `app.task("${name}", ${rest})`)};
    await app.run(${JSON.stringify(options)});
    ${afterwards}`;
  writeFileSync(join(cwd, "worker.mjs"), program);
  const jobs = async () => {
    const { items } = await app.client.call("ListItems", { queue });
    return Object.fromEntries(items.map((it) => [it.headers.task, `${it.state.replace("STATE_", "")} ${it.attempts}`]));
  };
  const suspects = async () => {
    const { items } = await app.client.call("ListItems", { queue });
    return items.filter((it) => it.lastError.endsWith("it runs alone next time")).map((it) => it.headers.task);
  };
  const start = () => owned(spawn(process.execPath, ["worker.mjs"], { cwd, stdio: "ignore" }));
  return { app, queue, cwd, jobs, suspects, start, run: () => once(start(), "exit") };
}

describe("a worker", { concurrency: true }, () => {
  test("lets a job block for longer than its lease, and than maxBlock if its time limit allows that", async () => {
    const options = { lease: "3s", maxBlock: "1s", untilEmpty: true };
    const { jobs, run } = await prepare({ long: "() => block(7000), { timeLimit: '1h', maxAttempts: 1 }" }, options);
    assert.deepEqual(await run(), [0, null]);
    assert.deepEqual(await jobs(), {});
  });

  test("does not count one job's block against the time limit of another", async () => {
    const handlers = {
      healthy: "async (_, job) => { await sleep(100); await sleep(100, null, job); }, { timeLimit: '4s', maxAttempts: 1 }",
      hangs: "hold, { timeLimit: '1s', maxAttempts: 1 }",
      report: "() => block(5000)",
    };
    const { jobs, run } = await prepare(handlers, { untilEmpty: true });
    assert.deepEqual(await run(), [0, null]);
    assert.deepEqual(await jobs(), { hangs: "DEAD 1" });
  });

  test("does not end for a block within the time limit, however long a save took before", async () => {
    const slowly = `async (_, job) => {
      const call = app.client.call.bind(app.client);
      app.client.call = (method, request) => sleep(method === "Save" ? 14_000 : 0).then(() => call(method, request));
      await job.step("pay", () => {});
      block(11_000);
    }, { timeLimit: '13s', maxAttempts: 1 }`;
    const { jobs, run } = await prepare({ slowly }, { untilEmpty: true });
    assert.deepEqual(await run(), [0, null]);
    assert.deepEqual(await jobs(), {});
  });

  for (const [what, report] of [
    ["a limiter that jobs share", "() => limit(() => block(5000))"],
    ["a callback", "() => new Promise((done) => setTimeout(() => done(block(5000)), 100))"],
  ] as const) {
    test(`does not count a block in ${what} against the time limit of another job`, async () => {
      const healthy = "async (_, job) => { await limit(() => sleep(500)); await sleep(100, null, job); }";
      const { jobs, run } = await prepare(
        { healthy: `${healthy}, { timeLimit: '4s', maxAttempts: 1 }`, report },
        { untilEmpty: true },
      );
      assert.deepEqual(await run(), [0, null]);
      assert.deepEqual(await jobs(), {});
    });
  }

  test("outlasts a rejection that its own abort has caused, and that nobody handles", async () => {
    const handlers = {
      healthy: "() => sleep(1000), { maxAttempts: 1 }",
      both: "async (_, job) => { for (const call of [hold(_, job), hold(_, job)]) await call; }, { timeLimit: 100, maxAttempts: 1 }",
    };
    const { jobs, run } = await prepare(handlers, { untilEmpty: true });
    assert.deepEqual(await run(), [0, null]);
    assert.deepEqual(await jobs(), { both: "DEAD 1" });
  });

  test("leaves any other unhandled rejection to Node, also just after an abort", async () => {
    const bug = "(_, job) => hold(_, job).catch(() => void Promise.reject(new Error('bug'))), { timeLimit: 100, maxAttempts: 1 }";
    const { run } = await prepare({ bug }, { untilEmpty: true });
    assert.deepEqual(await run(), [1, null]);
  });

  test("outlasts a wait, its timeout and a mistake in promises that the job has not awaited yet", async () => {
    const later = (call: string) =>
      `async (_, job) => { const done = ${call}.then(() => {}); await sleep(200); await done; }, { maxAttempts: 1 }`;
    const { jobs, run } = await prepare(
      {
        waits: later("job.waitFor('go')"),
        late: later("job.waitFor('go', { timeout: 0 })"),
        loop: "(_, job) => ['a', 'b'].forEach(async (name) => await job.step(name, () => 1))",
        neighbour: "() => sleep(1500)",
      },
      { untilEmpty: true },
    );
    assert.deepEqual(await run(), [0, null]);
    const states = Object.entries<string>(await jobs()).map(([task, state]) => `${task} ${state.split(" ")[0]}`);
    assert.deepEqual(states.sort(), ["late DEAD", "loop DEAD", "waits DELAYED"]);
  });

  const child = "new Promise((done) => spawn('sleep', ['30'], { signal: job.signal }).on('close', done))";
  const bug = "setImmediate(() => { throw new Error('bug'); })";
  const fed = (options: string) => `((c) => (c.stdin.end(Buffer.alloc(2e6)), c))(spawn('sleep', ['20'], ${options}))`;
  const other = `((c) => hold(_, job).catch(() => c.kill()))(${fed("{}")})`;
  for (const [what, code, exit] of [
    ["outlasts an exception that its own abort has caused", child, 0],
    ["outlasts the broken pipe of a subprocess that its abort has killed", `once(${fed("{ signal: job.signal }")}, 'close')`, 0],
    ["leaves any other broken pipe to Node, also just after an abort", `${other}.then(() => sleep(3000))`, 1],
    ["leaves any other exception to Node, also just after an abort", `${child}.then(() => ${bug})`, 1],
    [
      "leaves an abort's exception to the application's handler",
      `(process.on('uncaughtException', () => process.exit(9)), ${child})`,
      9,
    ],
  ] as const) {
    test(what, async () => {
      const { jobs, run } = await prepare(
        { job: `(_, job) => ${code}, { timeLimit: 100, maxAttempts: 1 }` },
        { untilEmpty: true },
      );
      assert.deepEqual(await run(), [exit, null]);
      if (!exit) assert.deepEqual(await jobs(), { job: "DEAD 1" });
    });
  }

  test("settles each other job as far as it has come, before it ends at maxBlock", async () => {
    const handlers = {
      runs: "hold",
      single: "hold, { maxAttempts: 1 }",
      done: "() => {}, { maxAttempts: 1 }",
      culprit: "() => block()",
      waits: "hold, { maxAttempts: 1 }",
    };
    const { jobs, run } = await prepare(handlers, { maxBlock: "2s" });
    assert.deepEqual(await run(), [1, null]);
    assert.deepEqual(await jobs(), { runs: "READY 0", single: "DEAD 1", culprit: "READY 0", waits: "READY 0" });
  });

  // The healthy job is older. So it runs before the culprit only if it is a suspect itself.
  const waits = { healthy: "READY 0" };
  for (const [what, culprit, exit, left] of [
    ["an endless chain of promises", "async () => { await sleep(1); for (;;) await block(5); }", [1, null], waits],
    [
      "a native call",
      "async () => { await sleep(1); execSync('while kill -0 $PPID; do sleep 1; done'); }",
      [null, "SIGKILL"],
      waits,
    ],
    ["a callback", "() => new Promise(() => setTimeout(block, 50))", [1, null], {}],
    ["a limiter that it shares", "() => limit(block)", [1, null], {}],
  ] as const) {
    test(`finds the job that blocks in ${what}`, async () => {
      const { jobs, run } = await prepare({ healthy: "() => limit(() => sleep(2000))", culprit }, { maxBlock: "2s" });
      assert.deepEqual(await run(), exit);
      assert.deepEqual(await jobs(), { healthy: "READY 0", culprit: "READY 0" });
      assert.deepEqual(await run(), exit);
      assert.deepEqual(await jobs(), { ...left, culprit: "DEAD 1" });
    });
  }

  test("makes a suspect only of the job whose code has blocked", async () => {
    const { jobs, suspects, run } = await prepare({ healthy: "hold", culprit: "() => block(), { timeLimit: 100 }" }, {});
    assert.deepEqual(await run(), [1, null]);
    assert.deepEqual(await suspects(), ["culprit"]);
    assert.deepEqual(await run(), [1, null]);
    assert.deepEqual(await jobs(), { healthy: "READY 0", culprit: "DEAD 1" });
  });

  test("does not blame a healthy job for the block of a function whose attempt is over", async () => {
    const late = "async () => { await sleep(8000); block(); }, { timeLimit: 100, maxAttempts: 1 }";
    const { jobs, suspects, run } = await prepare({ healthy: "hold, { timeLimit: '15s' }", late }, {});
    assert.deepEqual(await run(), [1, null]);
    assert.deepEqual(await jobs(), { healthy: "READY 0", late: "DEAD 1" });
    assert.deepEqual(await suspects(), []);
  });

  for (const [times, healthy] of [
    ["", /^READY 0$/],
    [" (4 times in a row)", /^(READY|DELAYED) 1$/],
  ] as const) {
    test(`spares a long suspect's attempt at another job's block, unless that keeps happening${times}`, async () => {
      const { app, jobs, suspects, run } = await prepare({ healthy: "hold", culprit: "() => block()" }, { maxBlock: "2s" });
      const { items } = await app.client.call("Receive", { queues: [app.task("any").queue], maxItems: 1 });
      const error = `stopped, because the event loop was blocked${times}: it runs alone next time`;
      await app.client.call("Release", { leases: items.map(({ lease }) => lease), untried: true, error });
      assert.deepEqual(await run(), [1, null]);
      assert.match((await jobs()).healthy ?? "", healthy);
      assert.deepEqual(await suspects(), ["healthy", "culprit"]);
    });
  }

  test("finds a job whose code passes for another's, without running it beside that suspect", async () => {
    const handlers = { healthy: "() => limit(() => sleep(existsSync('long') ? 33000 : 2000))", culprit: "() => limit(block)" };
    const { cwd, jobs, run } = await prepare(handlers, { maxBlock: "2s" });
    assert.deepEqual(await run(), [1, null]);
    writeFileSync(join(cwd, "long"), "");
    assert.deepEqual(await run(), [1, null]);
    assert.deepEqual(await jobs(), { culprit: "DEAD 1" });
  });

  test("ends only one worker for a job that blocks with no other beside it", async () => {
    const { jobs, run } = await prepare({ culprit: "() => block()" }, { maxBlock: "1s" });
    assert.deepEqual(await run(), [1, null]);
    assert.deepEqual(await jobs(), { culprit: "DEAD 1" });
  });

  test("blames a lone job for a callback only the second time, because that can be anyone's", async () => {
    const { jobs, run } = await prepare({ lone: "() => new Promise(() => setTimeout(block, 50))" }, { maxBlock: "1s" });
    for (const lone of ["READY 0", "DEAD 1"]) {
      assert.deepEqual(await run(), [1, null]);
      assert.deepEqual(await jobs(), { lone });
    }
  });

  test("gives back the jobs that wait behind a block, and does not begin them afterwards", async () => {
    const handlers = {
      long: "() => { while (!existsSync('open')) block(100); }",
      waits: "() => appendFileSync('runs', 'x'), { maxAttempts: 1 }",
    };
    const { cwd, jobs, run } = await prepare(handlers, { untilEmpty: true });
    const exit = run();
    await until("it goes back", async () => isDeepStrictEqual(await jobs(), { long: "LEASED 1", waits: "READY 0" }));
    writeFileSync(join(cwd, "open"), "");
    assert.deepEqual(await exit, [0, null]);
    assert.equal(readFileSync(join(cwd, "runs"), "utf8"), "x");
  });

  test("finds a suspect that blocks although it could not run alone", async () => {
    const { app, jobs, suspects, run } = await prepare({ long: "hold", culprit: "() => block()" }, { maxBlock: "2s" });
    const { queue } = app.task("any");
    const { items } = await app.client.call("Receive", { queues: [queue], maxItems: 2, leaseDuration: "1h" });
    const [long, culprit] = items.map(({ lease }) => [lease]);
    await app.client.call("Release", { leases: long, untried: true });
    const exit = run();
    await until("the long job runs", async () => (await jobs()).long === "LEASED 1");
    const error = "stopped, because the event loop was blocked: it runs alone next time";
    await app.client.call("Release", { leases: culprit, untried: true, error });
    assert.deepEqual(await exit, [1, null]);
    assert.deepEqual(await jobs(), { long: "READY 0", culprit: "DEAD 1" });
    assert.deepEqual(await suspects(), []);
  });

  test("keeps its shutdown timeout although a job begins to block, which costs only a suspect an attempt", async () => {
    const late = "async () => { await new Promise((go) => process.on('SIGTERM', go) && process.kill(process.pid)); block(); }";
    const { jobs, run } = await prepare({ late }, { shutdownTimeout: "1s" });
    for (const expected of [/^READY 0$/, /^(READY|DELAYED) 1$/]) {
      assert.deepEqual(await run(), [1, null]);
      assert.match((await jobs()).late ?? "", expected);
    }
  });

  test("loads a preload of NODE_OPTIONS once", async () => {
    const { cwd, jobs } = await prepare({ job: "() => {}" }, { untilEmpty: true });
    // A second copy would find the socket taken.
    const preload = `require("node:fs").appendFileSync("loads", "x"); require("node:net").createServer().listen("metrics").unref();`;
    writeFileSync(join(cwd, "preload.cjs"), preload);
    const env = { ...process.env, NODE_OPTIONS: "--require ./preload.cjs" };
    assert.deepEqual(await once(owned(spawn(process.execPath, ["worker.mjs"], { cwd, env, stdio: "ignore" })), "exit"), [
      0,
      null,
    ]);
    assert.deepEqual([readFileSync(join(cwd, "loads"), "utf8"), await jobs()], ["x", {}]);
  });

  test("exits after a signal although a job has left a subprocess, but only after the program's own cleanup", async () => {
    const helper = `trap "echo ended >> notes" TERM; while [ -e worker.mjs ]; do sleep 0.1; done`;
    const job = `() => {
      appendFileSync("pid", String(spawn("sh", ["-c", '${helper}']).pid));
      process.kill(process.pid);
    }`;
    const { cwd, start } = await prepare({ job }, {}, "await sleep(7000); appendFileSync('notes', 'cleaned\\n');");
    const worker = start();
    await until("it exits", () => worker.exitCode !== null);
    assert.equal(worker.exitCode, 0);
    assert.equal(readFileSync(join(cwd, "notes"), "utf8"), "cleaned\nended\n");
    const stat = `/proc/${readFileSync(join(cwd, "pid"), "utf8")}/stat`;
    await until("the subprocess is killed", () => !existsSync(stat) || readFileSync(stat, "utf8").includes(") Z "));
  });

  for (const [name, job] of Object.entries({
    async: `() => once(spawn("sh", ["-c", "touch begun; exec sleep 100"]), "exit").then(() => Promise.reject(new Error("no")))`,
    sync: `() => void execSync("touch begun; exec sleep 100")`,
    "rejected async": `async () => {
      await sleep(1);
      await once(spawn("sh", ["-c", "touch begun; exec sleep 100"]), "exit");
      await sleep(100);
      throw new Reject("no");
    }`,
    "rejected sync": `() => { try { execSync("touch begun; exec sleep 100"); } catch { throw new Reject("no"); } }`,
    "late rejected sync": `async () => {
      try { execSync("touch begun; exec sleep 100"); } catch (cause) { await sleep(100); throw new Reject("no", { cause }); }
    }`,
  })) {
    test(`does not count an attempt whose ${name} subprocess gets the Ctrl-C too`, async () => {
      const { app, queue, cwd, jobs } = await prepare({ job }, {});
      await app.client.call("SetQueue", { queue, maxAttempts: 2 });
      const worker = owned(spawn(process.execPath, ["worker.mjs"], { cwd, stdio: "ignore", detached: true }));
      await until("the subprocess runs", () => existsSync(join(cwd, "begun")));
      process.kill(-Number(worker.pid), "SIGINT");
      assert.deepEqual(await once(worker, "exit"), [0, null]);
      assert.deepEqual(await jobs(), { job: "READY 0" });
    });
  }

  for (const signal of ["SIGINT", "SIGTERM"]) {
    test(`counts a Reject or a Retry after ${signal}, unless that job has started a subprocess`, async () => {
      const late = (error: string) => `async () => { await once(process, "${signal}"); await sleep(100); throw ${error}; }`;
      const retry = `new Retry("busy", { delay: "1h" })`;
      const parent = `async () => { await once(spawn("sh", ["-c", "touch begun; exec sleep 100"]), "exit"); await sleep(100); throw ${retry}; }`;
      const { app, queue, cwd, jobs } = await prepare({ rejects: late(`new Reject("no")`), retries: late(retry), parent }, {});
      await app.client.call("SetQueue", { queue, maxAttempts: 2 });
      const worker = owned(spawn(process.execPath, ["worker.mjs"], { cwd, stdio: "ignore", detached: true }));
      await until("the subprocess runs", () => existsSync(join(cwd, "begun")));
      process.kill(-Number(worker.pid), signal);
      assert.deepEqual(await once(worker, "exit"), [0, null]);
      assert.deepEqual(await jobs(), { rejects: "DEAD 1", retries: "DELAYED 1", parent: "DELAYED 0" });
    });
  }

  test("excuses a job whose subprocess has ended by SIGTERM before the worker has seen that signal", async () => {
    const parent = `async () => {
      await once(spawn("sh", ["-c", "kill $$"]), "close");
      process.kill(process.pid, "SIGTERM");
      await once(process, "SIGTERM");
      throw new Error("the subprocess has ended");
    }`;
    const { jobs, run } = await prepare({ parent }, {});
    assert.deepEqual(await run(), [0, null]);
    assert.match((await jobs()).parent, / 0$/);
  });

  for (const state of ["killed", "paused", "never there"]) {
    test(`that is idle exits soon at SIGTERM if the cluster is ${state}`, async () => {
      const { endpoints, replicas } = await startCluster(1);
      const fail = () => replicas[0]?.kill(state === "paused" ? "SIGSTOP" : "SIGKILL");
      if (state === "never there") fail();
      const program = `
        import { App } from "ftqueue";
        const app = new App({ endpoints: "${endpoints}", name: "shop", timeout: "10m" });
        app.task("task", () => {});
        process.on("SIGTERM", () => { globalThis.began = performance.now(); });
        process.on("exit", () => console.log("took", performance.now() - began));
        await app.run({ health: "127.0.0.1:0" });`;
      const cwd = new URL(".", import.meta.url);
      const worker = owned(spawn(process.execPath, ["--input-type=module", "--eval", program], { cwd }));
      let log = "";
      worker.stdout.on("data", (data) => {
        log += data;
      });
      await until("it has begun", () => log.includes(state === "never there" ? "health probe" : "runs up to"));
      fail();
      worker.kill("SIGTERM");
      assert.deepEqual(await once(worker, "close", { signal: AbortSignal.timeout(30_000) }), [0, null]);
      // It takes 2 s. Without the check of the cluster, it waits 5 s for its last Receive.
      assert(Number(/took (.*)/.exec(log)?.[1]) < 4900, log);
    });
  }

  test("finishes its job at one Ctrl-C under npm start", async () => {
    const job = `async (_, job) => {
      // A terminal signals both this process and npm. Here they come in turn, or the system could merge the two.
      for (const pid of [process.pid, process.ppid])
        await new Promise((go) => process.once("SIGINT", go) && process.kill(pid, "SIGINT"));
      await sleep(1500, null, job);
    }`;
    const { cwd, jobs } = await prepare({ job }, {});
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ scripts: { start: "exec node worker.mjs" } }));
    const env = { PATH: process.env.PATH, HOME: cwd, npm_config_offline: "true", npm_config_update_notifier: "false" };
    await once(owned(spawn("npm", ["start"], { cwd, env, stdio: "ignore" })), "close");
    assert.deepEqual(await jobs(), {});
  });
});
