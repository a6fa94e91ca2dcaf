// The package keeps each name and signature of the last release, but for its upgrade steps, and works beside the released code.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { App, type Job, Reject, type Task } from "ftqueue";
import { promises } from "./names.ts";
import { scratch, startCluster, until } from "./support.ts";

// Release 0.6.0.
const COMMIT = "7c10ea0";
/** The names that the changelog's upgrade steps remove. */
const REMOVED = [
  "isWait",
  "AppOptions.defaults",
  "Policy.privateResults",
  "PolicyInput.privateResults",
  "QueueSettings.privateResults",
];
/** One that a program makes by hand, as for `new JobFailed`, needs the fields that each replica sends. */
const COMPLETED = ["Failure", "Item", "Saved", "SignalWait"];
const source = fileURLToPath(new URL("..", import.meta.url));

const broken = (before: Set<string>, after: Set<string>) => [...before].filter((fact) => !after.has(fact)).sort();

function ofPackage(folder: string): Set<string> {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const file = (name: string) => join(folder, (exports[name].import ?? exports[name]).replace(/js$/, "d.ts"));
  return promises({ ftqueue: file("."), "ftqueue/testing": file("./testing") });
}

const old = scratch();
execFileSync("git", ["archive", `--output=${old}/all.tar`, `${COMMIT}:clients/typescript`], { cwd: join(source, "../..") });
execFileSync("tar", ["-xf", "all.tar"], { cwd: old });
execFileSync(process.execPath, ["build.mjs", "dist"], { cwd: old });
const releasedApp = async (): Promise<typeof App> => (await import(pathToFileURL(join(old, "dist/index.js")).href)).App;
type Part = Task<{ n: number }, number>;

for (const defaults of [undefined, "0.6"]) {
  test(`a rolling deploy from the released code ${defaults ? "with" : "without"} defaults`, async () => {
    const { options } = await startCluster(1);
    const Released = (await import(pathToFileURL(join(old, "dist/index.js")).href)).App;
    const ran: string[] = [];
    const shop = (app: App) => {
      const kept = { keepResult: "1h", key: ({ n }: { n: number }) => `${n}` } as const;
      const task = (name: string, queue?: string) =>
        app.task(name, ({ n }: { n: number }) => ran.push(`${name} ${n}`) && name, { ...kept, queue });
      const [mail, bill, part] = [task("mail"), task("bill"), task("part", "parts")];
      const parent = async ({ n }: { n: number }, job: Job) => {
        await job.step("first", () => ran.push(`step ${n}`));
        await job.spawn("parts", part, [{ n: n + 1 }, { n: n + 2 }, { n: n + 3 }], { window: 2 });
        const results = await job.join(part);
        await job.spawn("unjoined", part, [{ n: n + 4 }]);
        return results;
      };
      app.queue("default", { keepKeys: "1h" });
      const run = (...queues: string[]) => app.run({ queues, untilEmpty: true });
      return { mail, bill, flow: app.task("flow", parent, kept), run };
    };
    const given = { ...options, name: "shop", logger: { info() {}, warn: assert.fail, error: assert.fail } };
    const [before, after] = [shop(new Released({ ...given, defaults })), shop(new App(given))];
    const now = { timeout: 0 };

    // Each sees the keys and results of the other, and no other task's key skips a job.
    assert((await before.mail.send({ n: 1 })) && (await after.mail.send({ n: 2 })));
    assert.deepEqual([await after.mail.send({ n: 1 }), await before.mail.send({ n: 2 })], [null, null]);
    await before.run("default");
    assert((await after.bill.send({ n: 1 })) && (await before.bill.send({ n: 3 })));
    await after.run("default");
    const results = [
      after.mail.result({ key: "1" }, now),
      after.bill.result({ key: "1" }, now),
      before.bill.result({ key: "3" }, now),
    ];
    assert.deepEqual(await Promise.all(results), ["mail", "bill", "bill"]);
    assert.deepEqual(ran.splice(0).sort(), ["bill 1", "bill 3", "mail 1", "mail 2"]);

    // They take turns at each run of a flow.
    for (const [n, first, second] of [
      [10, before, after],
      [20, after, before],
    ] as const) {
      const id = await first.flow.send({ n });
      for (const worker of [first, second, first, second]) {
        await worker.run("default");
        await worker.run("parts");
      }
      for (const { flow } of [before, after]) assert.deepEqual(await flow.result(id, now), ["part", "part", "part"]);
      assert.deepEqual(ran.splice(0).sort(), [...[1, 2, 3, 4].map((it) => `part ${n + it}`), `step ${n}`]);
    }
  });
}

/** Two workers of one queue: the released code, and this one. `run` wakes the job, and returns its status. */
async function deploys(released: (job: Job, part: Part) => unknown, now = released) {
  const { options } = await startCluster(1);
  const given = { ...options, logger: { info() {}, warn() {}, error() {} } };
  const worker = (app: App, flow: typeof released) => {
    const part = app.task("part", ({ n }: { n: number }) => n);
    const task = app.task("flow", (_, job) => flow(job, part), { keepResult: "1h", maxAttempts: 1 });
    const run = async () => {
      await app.client.call("ChangeItems", { queue: task.queue, action: "ACTION_RETRY_NOW", ids: [1n] });
      await app.run({ untilEmpty: true });
      return task.status(1n);
    };
    return { task, run };
  };
  const [before, after] = [worker(new (await releasedApp())(given), released), worker(new App(given), now)];
  await before.task.send({});
  return { before, after };
}

test("a flow that waits under the released code goes on after calls are added and removed", async () => {
  const ran: string[] = [];
  const flow = (isNew: boolean) => async (job: Job, part: Part) => {
    const step = (name: string) => job.step(name, () => ran.push(name));
    if (!isNew) await step("removed");
    if (isNew && job.added("early")) await step("early");
    await job.spawn("parts", part, [{ n: 1 }, { n: 2 }]);
    await job.waitFor("go", { timeout: "1h" });
    if (isNew && job.added("late")) await step("late");
    await job.spawn("more", part, [{ n: 3 }]);
    return job.join(part);
  };
  const { before, after } = await deploys(flow(false), flow(true));
  assert.equal((await before.run()).signal, "go");
  await after.task.signal(1n, "go", null);
  await after.run();
  assert.deepEqual(
    [await after.task.result(1n, { timeout: 0 }), ran],
    [
      [1, 2, 3],
      ["removed", "late"],
    ],
  );
});

test("a job of the released code waits if a removed spawn leaves the labels of a later one in doubt", async () => {
  const flow = (isNew: boolean) => async (job: Job, part: Part) => {
    if (!isNew) await job.spawn("unlabelled", part, [{ n: 1 }], { results: false });
    await job.spawn("parts", part, [{ n: 2 }, { n: 3 }]);
    await job.waitFor("go");
    return job.join(part, { allowFailures: true });
  };
  const { before, after } = await deploys(flow(false), flow(true));
  await before.run();
  await after.task.signal(1n, "go", null);
  assert.match((await after.run()).error, /other code: .*stored a spawn before spawn 'parts'/);
  await before.run();
  assert.deepEqual(await after.task.result(1n, { timeout: 0 }), [2, 3]);
});

const NEW_ENTRIES: Record<string, (job: Job, part: Part, step: () => string) => Promise<unknown>> = {
  "an archive": (job, _, step) => job.step("first", () => step().repeat(20_000)),
  "a final error": (job, _, step) => job.step("first", () => Promise.reject(new Reject(step()))).catch(() => {}),
  "a send": (job, part) => job.send("first", part, { n: 1 }),
  "a guard": async (job, _, step) => job.added("first") && job.step("first", step),
};

for (const [what, first] of Object.entries(NEW_ENTRIES)) {
  test(`the released code waits for other code at ${what}, and keeps it`, async () => {
    const ran: string[] = [];
    const step = (by: string) => () => `${ran.push(by)}`;
    const { before, after } = await deploys(
      (job) => job.step("first", step("old")).then(() => job.waitFor("go")),
      (job, part) => first(job, part, step("new")).then(() => job.waitFor("go")),
    );
    await after.run();
    await after.task.signal(1n, "go", "signal");
    assert.match((await before.run()).error, /^waits for a worker with other code/);
    await after.run();
    assert.deepEqual([await after.task.result(1n, { timeout: 0 }), ran], ["signal", what === "a send" ? [] : ["new"]]);
  });
}

test("the released code does not take a timeout that a retry has taken back", async () => {
  let timeout = 0;
  const { before, after } = await deploys((job) => job.waitFor("go", { timeout }));
  await until("it is dead", async () => (await before.run()).state === "dead");
  timeout = 3_600_000;
  await after.task.retry(1n);
  assert.equal((await after.run()).state, "waiting");
  await after.task.signal(1n, "go", "signal");
  assert.match((await before.run()).error, /^waits for a worker with other code/);
  await after.run();
  assert.equal(await after.task.result(1n, { timeout: 0 }), "signal");
});

test("a send of the released code counts once if this code repeats it with the task's settings", async () => {
  const { options } = await startCluster(1);
  const Released = await releasedApp();
  const send = (app: App) => {
    app.queue("default", { keepKeys: "1h" });
    return app.task("charge", () => {}, { key: "7", onFailure() {} }).send({}, { idempotencyKey: "order-7" });
  };
  assert.deepEqual([await send(new Released(options)), await send(new App(options))], [1n, 1n]);
});

test("the released API is kept, but for the upgrade steps", () => {
  const released = ofPackage(old);
  assert(released.has("WorkOptions.concurrency: number"));
  const paths = broken(released, ofPackage(source)).map(
    (fact) => /^\w+ needs only|(?<=^ftqueue exports (the value )?)\w+$|^(?!ftqueue )[\w.]+/.exec(fact)?.[0],
  );
  assert.deepEqual(new Set(paths), new Set([...REMOVED, ...COMPLETED.map((name) => `${name} needs only`)]));
});

test("the examples of the released README compile after the upgrade steps", () => {
  const cwd = scratch();
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(source, join(cwd, "node_modules/ftqueue"));
  symlinkSync(join(source, "node_modules/@types"), join(cwd, "node_modules/@types"));
  writeFileSync(join(cwd, "package.json"), '{ "type": "module" }');
  const examples = [...readFileSync(join(old, "README.md"), "utf8").matchAll(/```ts\n\/\/ (\S+)\n(.*?)```/gs)];
  for (const [, name = "", code = ""] of examples) writeFileSync(join(cwd, name), code.replaceAll(', defaults: "0.6"', ""));
  const flags = "--strict --noEmit --skipLibCheck --module nodenext --lib es2022 --allowImportingTsExtensions";
  assert(examples.length > 10);
  execFileSync("tsc", [...flags.split(" "), ...examples.map(([, name]) => `${name}`)], { cwd, stdio: "inherit" });
});

test("the comparison finds breaks, and passes additions", () => {
  const of = (text: string) => {
    const file = join(scratch(), "index.d.ts");
    writeFileSync(file, text);
    return promises({ sample: file });
  };
  const before = of(`
    export interface Options { kept?: string; retyped?: number }
    export interface Status { state: "a" }
    export declare class Thing { status(options: Options): Status; gone(): void; id(): string; longer(): void }`);
  const after = of(`
    export interface Options { kept?: string | number; retyped?: string; added?: string; needed: string }
    export interface Status { state: "a" | "b"; added: string }
    export declare class Thing { status(given: Options, more?: 1): Status; id(): string | null; longer(a: 1): void; added(): void }`);
  assert.deepEqual(
    broken(before, after).filter((fact) => !fact.startsWith("Thing.gone")),
    ["Options needs only []", "Options.retyped: number", "Thing.id() has 1 cases", "Thing.longer takes 0 arguments"],
  );
  assert(broken(before, after).includes("Thing.gone is always there"));
});
