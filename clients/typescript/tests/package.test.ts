// The archive works with users' tools. check.sh installs those.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { BINARY, scratch, startCluster } from "./support.ts";

const source = fileURLToPath(new URL("..", import.meta.url));
const { OLD_TOOLS, DEBIAN_NODE, PATH } = process.env;
const { endpoints } = await startCluster(1);
const project = scratch();

function attempt(command: string, files: Record<string, string> = {}, cwd = project) {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const env = { PATH, HOME: project, FTQUEUE_BINARY: BINARY, FTQUEUE_ENDPOINTS: endpoints.join() };
  return spawnSync("sh", ["-ec", command], { cwd, env, encoding: "utf8", timeout: 200_000 });
}

function run(...given: Parameters<typeof attempt>): string {
  const { status, stdout, stderr } = attempt(...given);
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

run(`tar -xzf "$(${source}/pack.sh .)"`, { "package.json": "{}" });
mkdirSync(join(project, "node_modules"));
renameSync(join(project, "package"), join(project, "node_modules/ftqueue"));

test("Jest runs jobs on the fake and on a cluster", () => {
  // Debian's Jest asks Debian's build of Node where the libraries are.
  const debian = `Object.defineProperty(process, "config", {
    value: { ...process.config, variables: { ...process.config.variables, node_prefix: "", node_relative_path: "${DEBIAN_NODE}" } },
  });`;
  const suite = `
    const { App } = require("ftqueue");
    const { Fake } = require("ftqueue/testing");
    test.each([true, false])("with the fake: %s", async (isFake) => {
      const app = new App({ queue: "jest", timeout: "60s" });
      const task = app.task("echo", (args, job) => job.step("copy", () => args), { keepResult: "1h" });
      const fake = isFake && new Fake(app);
      const args = { at: new Date(), ids: new Map([[7n, [Buffer.from("a"), new URL("https://example.com")]]]) };
      const id = await task.send(args);
      await (fake ? fake.run() : app.run({ untilEmpty: true }));
      expect(await task.result(id)).toStrictEqual(args);
      app.client.close();
    }, 90_000);
    test("with fake timers", async () => {
      jest.useFakeTimers();
      const app = new App();
      const [task, fake] = [app.task("echo"), new Fake(app)];
      await task.send({ at: new Date(7) });
      expect(fake.sent(task)).toStrictEqual([{ at: new Date(7) }]);
      fake.close();
    }, 90_000);`;
  const flags = `--runInBand --transform={} --cacheDirectory=${scratch()}`;
  run(`NODE_PATH=${DEBIAN_NODE} node -r ./debian.js ${DEBIAN_NODE}/jest/bin/jest.js ${flags}`, {
    "debian.js": debian,
    "echo.test.js": suite,
  });
});

for (const [format, file] of Object.entries({ esm: "worker.mjs", cjs: "worker.cjs" })) {
  test(`a worker runs as one file, ${file}, and its errors name their place`, () => {
    const worker = `
      import { App } from "ftqueue";
      const app = new App({ queue: "${format}", timeout: "60s" });
      const task = app.task("fail", function guilty() { throw new Error("on purpose"); }, { maxAttempts: 1 });
      task.send({}).then(async (id) => {
        await app.run({ untilEmpty: true });
        console.log("error:", (await task.status(id)).error);
      });`;
    const alone = scratch();
    const flags = `--bundle --minify --keep-names --platform=node --format=${format} --outfile=${alone}/${file}`;
    run(`${OLD_TOOLS}/bin/esbuild entry.mjs ${flags}`, { "entry.mjs": worker });
    assert.match(run(`node ${file}`, {}, alone), /^error: Error: on purpose; at .*guilty/m);
  });

  test(`a fake runs in one file of the format ${format}, and lets Node end without a close`, () => {
    const program = `
      import { App } from "ftqueue";
      import { Fake } from "ftqueue/testing";
      const app = new App();
      const [task, fake] = [app.task("print", ({ n }) => console.log(n)), new Fake(app)];
      task.send({ n: 7 }, { delay: "1h" }).then(() => fake.run({ for: "1h" }));`;
    const alone = scratch();
    const flags = `--bundle --minify --platform=node --format=${format} --outfile=${alone}/${file}`;
    run(`${OLD_TOOLS}/bin/esbuild entry.mjs ${flags}`, { "entry.mjs": program });
    assert.equal(run(`node ${file}`, {}, alone), "7\n");
  });
}

test("import and require share their classes and their types", () => {
  symlinkSync(join(source, "node_modules/@types"), join(project, "node_modules/@types"));
  run("tsc --strict --skipLibCheck --module node16 --lib es2022 main.mts; node main.mjs", {
    "tasks.cts": `
      import { App } from "ftqueue";
      import { Fake } from "ftqueue/testing";
      export const app = new App();
      // @ts-expect-error: the types are there
      export const wrong = () => new Fake(app.noSuchField);`,
    "main.mts": `
      import { App } from "ftqueue";
      import { app } from "./tasks.cjs";
      if (!((app satisfies App) instanceof App)) throw new Error("the package is loaded twice");`,
  });
});

test("an old Node is told which one is needed", () => {
  for (const code of ["require('ftqueue')", "import('ftqueue')", "require('ftqueue/testing')"]) {
    const { stderr } = attempt(`${OLD_TOOLS}/bin/node --eval "${code}"`);
    assert.match(stderr, /^Error: ftqueue needs Node 22.12 or later, but this is Node 18\./m);
  }
});
