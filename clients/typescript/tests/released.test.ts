// The package keeps each name and signature that was released.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promises } from "./names.ts";
import { scratch } from "./support.ts";

// Release 0.5.0.
const COMMIT = "08f6389";
const source = fileURLToPath(new URL("..", import.meta.url));

const broken = (before: Set<string>, after: Set<string>) => [...before].filter((fact) => !after.has(fact)).sort();

function ofPackage(folder: string): Set<string> {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const file = (name: string) => join(folder, (exports[name].import ?? exports[name]).replace(/js$/, "d.ts"));
  return promises({ ftqueue: file("."), "ftqueue/testing": file("./testing") });
}

test("the released API is kept", () => {
  const old = scratch();
  execFileSync("git", ["archive", `--output=${old}/all.tar`, `${COMMIT}:clients/typescript`], { cwd: join(source, "../..") });
  execFileSync("tar", ["-xf", "all.tar"], { cwd: old });
  execFileSync("tsc", ["--noCheck", "--emitDeclarationOnly"], { cwd: old });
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
