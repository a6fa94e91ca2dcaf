import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

// The files and folders of src, from the bottom.
const ORDER = ["runtime", "time", "schema", "generated", "client", "tasks", "worker", "app", "outbox", "testing", "index"];
const source = fileURLToPath(new URL("../src", import.meta.url));

function level(path: string): number {
  const found = ORDER.indexOf(path.replace(/[./].*/, ""));
  assert(found >= 0, `give ${path} a place in ORDER`);
  return found;
}

const withoutEnding = (path: string) => path.replace(/(\.d)?\.[cm]?[jt]s$/, "");
const files = readdirSync(source, { recursive: true, encoding: "utf8" }).filter((name) => /\.[cm]?ts$/.test(name));
const imports = files.flatMap((file) =>
  Array.from(readFileSync(join(source, file), "utf8").matchAll(/\b(?:from|import|require)[ (]"(\.[^"]*)"/g), ([, to = ""]) => ({
    file: withoutEnding(file),
    target: withoutEnding(join(dirname(file), to)),
  })),
);

test("the folders of src import in one direction, also for types", () => {
  assert(imports.length > files.length, "the pattern finds the imports");
  assert.deepEqual(
    imports.filter(({ file, target }) => level(target) > level(file)),
    [],
  );
});

test("no files of src import each other in a circle, also for types", () => {
  const [known, cleared] = [files.map(withoutEnding), new Set<string>()];
  function visit(file: string, path: string[]): void {
    assert(known.includes(file), `${path.at(-1)} imports ${file}, which is not there`);
    assert(!path.includes(file), `a circle: ${[...path.slice(path.indexOf(file)), file].join(" > ")}`);
    if (cleared.has(file)) return;
    for (const { target } of imports.filter((it) => it.file === file)) visit(target, [...path, file]);
    cleared.add(file);
  }
  for (const file of known) visit(file, []);
});
