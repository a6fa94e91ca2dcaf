import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { BINARY, owned, scratch, startCluster } from "./support.ts";

const source = fileURLToPath(new URL("..", import.meta.url));
const readme = readFileSync(join(source, "README.md"), "utf8");

test("the README's examples run from the installed archive, on a secured cluster", async () => {
  const { endpoints, options } = await startCluster(3, { secure: true });
  const cwd = scratch();
  const env = {
    PATH: process.env.PATH,
    HOME: cwd,
    FTQUEUE_BINARY: BINARY,
    npm_config_offline: "true",
    npm_config_update_notifier: "false",
    FTQUEUE_ENDPOINTS: endpoints.join(),
    FTQUEUE_TLS_CA: options.tlsCa,
    FTQUEUE_TOKEN_FILE: options.tokenFile,
  };
  const run = (program: string, ...words: string[]) =>
    execFileSync(program, words, { cwd, env, encoding: "utf8", timeout: 200_000 });
  run(join(source, "pack.sh"), ".");
  for (const [line] of readme.matchAll(/^npm .*/gm)) run("sh", "-c", line);
  assert.equal(run("node", "--print", "typeof require('ftqueue').App"), "function\n");

  const examples = new Map(
    Array.from(readme.matchAll(/```ts\n\/\/ (\S+)\n(.*?)```/gs), ([, name = "", code = ""]) => [name, code]),
  );
  assert.equal(examples.size, readme.split("```ts").length - 1, "each example begins with its file's name");
  for (const [name, code] of examples) writeFileSync(join(cwd, name), code);
  symlinkSync(join(source, "node_modules/@types"), join(cwd, "node_modules/@types"));
  const flags = "--strict --noEmit --skipLibCheck --module nodenext --lib es2022 --allowImportingTsExtensions";
  run("tsc", ...flags.split(" "), ...examples.keys());

  const worker = owned(spawn("node", ["worker.ts"], { cwd, env, stdio: ["ignore", "ignore", "inherit"] }));
  examples.delete("worker.ts");
  for (const [name, code] of examples) {
    const lines = run("node", name).split("\n");
    for (const [, line = ""] of code.matchAll(/\/\/ prints: (.*)/g)) assert(lines.includes(line), `${name} printed ${lines}`);
  }
  worker.kill();
  assert.deepEqual(await once(worker, "exit"), [0, null]);
});

test("the README's links lead to files", () => {
  for (const [, path = ""] of readme.matchAll(/\]\(([^#)]+)/g)) assert(existsSync(join(source, path)), path);
});
