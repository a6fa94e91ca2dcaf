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

test("the folders of src import in one direction, also for types", () => {
  const files = readdirSync(source, { recursive: true, encoding: "utf8" }).filter((name) => /\.[cm]?ts$/.test(name));
  const imports = files.flatMap((file) =>
    Array.from(readFileSync(join(source, file), "utf8").matchAll(/\b(?:from|import|require)[ (]"(\.[^"]*)"/g), ([, to = ""]) => ({
      file,
      target: join(dirname(file), to),
    })),
  );
  assert(imports.length > files.length, "the pattern finds the imports");
  assert.deepEqual(
    imports.filter(({ file, target }) => level(target) > level(file)),
    [],
  );
});
