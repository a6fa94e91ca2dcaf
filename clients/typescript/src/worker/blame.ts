// What becomes of a running job if a block ends its worker, and no job is found out.
// The job's last error carries that to the next worker.

import type { Item, ReleaseRequest } from "../generated/api.js";

const ALONE = ": it runs alone next time";
const BLOCKED = "stopped, because the event loop was blocked";
const IN_A_ROW = new RegExp(`^${BLOCKED}(?: \\((\\d+) times in a row\\))?(?:${ALONE})?$`);
// A job that is never found out must not end workers for ever. So further blocks in a row cost attempts.
const FREE_BLOCKS = 4;

/** At how many such blocks in a row the job was running. */
export function blocksOf({ lastError }: Item): number {
  const found = IN_A_ROW.exec(lastError);
  return found ? Number(found[1] ?? 1) : 0;
}

/** Whether the job may end its worker, by a crash or a block. */
export function isSuspect(item: Item): boolean {
  return item.suspect || (blocksOf(item) > 0 && item.lastError.endsWith(ALONE));
}

/** `blocks` includes this one. A job that seems innocent is a suspect at its second, because its code can pass for another's. */
export function interrupted(blocks: number, isSuspected: boolean, isGuilty: boolean): ReleaseRequest {
  const error = BLOCKED + (blocks > 1 ? ` (${blocks} times in a row)` : "") + (isSuspected || blocks > 1 ? ALONE : "");
  return { error, untried: !isGuilty && blocks <= FREE_BLOCKS };
}
