// Compiles the package for `import` and for `require`. It needs tsc, and checks no types.
//
//   node clients/typescript/build.mjs FOLDER

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { posix, resolve } from "node:path";
import { fileURLToPath } from "node:url";

// package.json gives Node and bundlers the ES build also for `require`, so that no process has two classes `Reject`.
// The CommonJS build is for loaders that cannot do that, such as Jest.

const dist = resolve(process.argv[2]);
const project = fileURLToPath(new URL(".", import.meta.url));
const tsc = (...flags) => execFileSync("tsc", ["--project", project, "--noCheck", ...flags], { stdio: ["ignore", 2, 2] });
const put = (name, text) => writeFileSync(`${dist}/${name}`, `${text}\n`);

tsc("--outDir", dist);
tsc(
  "--outDir",
  `${dist}/cjs`,
  ..."--module commonjs --esModuleInterop --verbatimModuleSyntax false --declaration false".split(" "),
);
put("cjs/package.json", '{ "type": "commonjs" }');

// Both builds share their types, or an App of one would not fit a function that is declared with the other.
const shared = (path) => `// @ts-ignore: only types come from the ES module\nexport * from "${path}";`;
put("cjs/index.d.ts", shared("../index.js"));
put("cjs/testing/fake.d.ts", shared("../../testing/fake.js"));

// A second thread gets its code as a text, because a bundle has no file for it.
function collect(name, modules = new Map()) {
  if (modules.has(name)) return modules;
  modules.set(name, "");
  const code = readFileSync(`${dist}/cjs/${name}`, "utf8").replace(/\brequire\("(\.[^"]+)"\)/g, (_, path) => {
    const other = posix.join(name, "..", path);
    collect(other, modules);
    return `load("${other}")`;
  });
  return modules.set(name, `"${name}"(exports) {\n${code}\n}`);
}
for (const folder of ["worker", "testing"]) {
  const code = JSON.stringify(`const modules = {${[...collect(`${folder}/thread.js`).values()].join(",\n")}};
const loaded = {};
function load(name) {
  if (!loaded[name]) modules[name]((loaded[name] = {}));
  return loaded[name];
}
load("${folder}/thread.js");`);
  put(`${folder}/thread-code.js`, `export const THREAD_CODE = ${code};`);
  put(`cjs/${folder}/thread-code.js`, `exports.THREAD_CODE = ${code};`);
}
