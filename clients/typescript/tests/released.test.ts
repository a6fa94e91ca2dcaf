// The package keeps each name and signature that was released, and works beside the released code.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { App, type Job } from "ftqueue";
import { promises } from "./names.ts";
import { scratch, startCluster } from "./support.ts";

// Release 0.5.0.
const COMMIT = "08f6389";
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
execFileSync("tsc", ["--noCheck"], { cwd: old });

test("a live application turns the switch on, beside the released code", async () => {
  const { options } = await startCluster(1);
  const Released: typeof App = (await import(pathToFileURL(join(old, "dist/index.js")).href)).App;
  const ran: string[] = [];
  const shop = (app: App) => {
    const kept = { keepResult: "1h", key: ({ n }: { n: number }) => `${n}` } as const;
    const task = (name: string, queue?: string) =>
      app.task(name, ({ n }: { n: number }) => ran.push(`${name} ${n}`) && name, { ...kept, queue });
    const [mail, bill, part] = [task("mail"), task("bill"), task("part", "parts")];
    const parent = async (_: { n: number }, job: Job) => {
      await job.spawn("parts", part, [{ n: 1 }, { n: 2 }, { n: 3 }], { window: 2 });
      return job.join(part);
    };
    app.queue("default", { keepKeys: "1h" });
    const run = (...queues: string[]) => app.run({ queues, untilEmpty: true });
    return { mail, bill, flow: app.task("flow", parent, kept), run };
  };
  const logger = { info() {}, warn: assert.fail, error: assert.fail };
  const before = shop(new Released({ ...options, logger }));
  const after = shop(new App({ ...options, logger, defaults: "0.6", name: "shop" }));
  const now = { timeout: 0 };

  // From before: a kept key with its result, a flow that waits, and a job that waits.
  await before.mail.send({ n: 1 });
  await before.flow.send({ n: 2 });
  await before.run("default");
  await before.mail.send({ n: 3 });
  assert.deepEqual(
    [await after.mail.send({ n: 1 }), await after.flow.send({ n: 2 }), await after.mail.send({ n: 3 })],
    [null, null, null],
  );
  assert.equal(await after.mail.result({ key: "1" }, now), "mail");
  assert.equal((await after.flow.status({ key: "2" })).state, "waiting");

  // New keys hold for the old code, but not for another task.
  assert((await after.mail.send({ n: 4 })) && (await after.bill.send({ n: 4 })));
  assert.equal(await before.mail.send({ n: 4 }), null);
  await after.run("default", "parts");
  assert.equal(await before.bill.send({ n: 4 }), null);
  assert.deepEqual([await after.mail.result({ key: "4" }, now), await after.bill.result({ key: "4" }, now)], ["mail", "bill"]);
  for (const { flow } of [before, after]) assert.deepEqual(await flow.result({ key: "2" }, now), ["part", "part", "part"]);
  assert.equal(await before.mail.result({ key: "3" }, now), "mail");

  // An old worker's link to a result has no scope. It must not lead to the result of another task.
  await after.mail.send({ n: 5 });
  await before.run("default");
  assert.equal(await after.mail.result({ key: "5" }, now), "mail");
  await assert.rejects(after.bill.result({ key: "5" }, now), { name: "NoResult" });
  assert.equal(ran.sort().join(), "bill 4,mail 1,mail 3,mail 4,mail 5,part 1,part 2,part 3");
});

test("the released API is kept", () => {
  const released = ofPackage(old);
  assert(released.has("WorkOptions.concurrency: number"));
  assert.deepEqual(broken(released, ofPackage(source)), []);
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
