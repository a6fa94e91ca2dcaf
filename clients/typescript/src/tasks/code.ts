// Tells one deploy from another, so that a flow that meets other code waits for a worker that fits.

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { sha256 } from "../client/names.js";
import { shortened } from "./items.js";

const MOST_ENTRIES = 10_000;
const SOURCE = /\.[cm]?[jt]sx?$|^(package-lock\.json|pnpm-lock\.yaml|yarn\.lock)$/;

let ofFiles: string | undefined;

/** The handler's own text counts too, because it can come from another package. */
export function codeVersion(handler: unknown): string {
  if (process.env.FTQUEUE_CODE_VERSION) return shortened(process.env.FTQUEUE_CODE_VERSION);
  ofFiles ??= hashSources(projectFolder());
  return sha256(ofFiles + String(handler)).slice(0, 12);
}

/** The nearest folder with a package.json above the main file, or else that file's. */
function projectFolder(): string {
  const main = attempt(() => realpathSync(process.argv[1] ?? ""));
  // A process manager or a test runner can be the main file.
  const start = main && process.argv[1] && !main.split(sep).includes("node_modules") ? dirname(main) : process.cwd();
  for (let folder = start; folder !== dirname(folder); folder = dirname(folder)) {
    if (existsSync(join(folder, "package.json"))) return folder;
  }
  return start;
}

function hashSources(root: string): string {
  const hash = createHash("sha256");
  const folders = [root];
  let seen = 0;
  for (const folder of folders) {
    const entries = attempt(() => readdirSync(folder, { withFileTypes: true })) ?? [];
    for (const entry of entries.sort((one, other) => (one.name < other.name ? -1 : 1))) {
      if (++seen > MOST_ENTRIES) return hash.digest("hex");
      if (entry.name.startsWith(".") || entry.name === "node_modules") continue;
      const path = join(folder, entry.name);
      // Below the root of the file system are /proc and /tmp, which differ between processes.
      if (entry.isDirectory() && root !== dirname(root)) folders.push(path);
      if (entry.isFile() && SOURCE.test(entry.name)) hash.update(relative(root, path)).update(attempt(() => loaded(path)) ?? "");
    }
  }
  return hash.digest("hex");
}

/** A deploy in place replaces files while the old process runs. That process must not pass for a new one. */
function loaded(path: string): string {
  const changed = statSync(path).mtimeMs;
  return changed > performance.timeOrigin && changed <= Date.now() ? "replaced" : readFileSync(path, "latin1");
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
