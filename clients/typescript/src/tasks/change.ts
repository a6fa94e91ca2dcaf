// Cancels and retries.

import type { Caller } from "../client/client.js";
import { CallError, ignore, is } from "../client/errors.js";
import type { ChangeFlowRequest, Item } from "../generated/api.js";
import { chunks, sharesKey } from "./items.js";
import { currentLetter, lettersByQueue } from "./letters.js";
import { pages } from "./pages.js";
import type { Target } from "./results.js";

/** Returns how many jobs have changed, with the descendants. */
export async function changeFlow(client: Caller, target: Target, action: ChangeFlowRequest["action"]): Promise<number> {
  let [changed, unreached, skipped] = [0, 0, 0];
  for await (const page of pages((pageToken) => client.call("ChangeFlow", { ...target, action, pageToken }))) {
    changed += Number(page.jobs + page.descendants);
    unreached += Number(page.unreached);
    skipped += Number(page.skipped);
  }
  if (skipped) throw keyUsed(target.queue, skipped, changed);
  if (!unreached) return changed;
  const message = `${unreached} descendants of the job in ${target.queue} are beyond the caller's permissions`;
  throw new CallError(message, "PERMISSION_DENIED", "RIGHT_MISSING", "unknown");
}

/** A job that has become a dead letter moves back. */
export async function retry(client: Caller, target: Target): Promise<number> {
  try {
    return await changeFlow(client, target, "ACTION_RETRY");
  } catch (error) {
    if (!is(error, "NOT_FOUND")) throw error;
    const { queue, id, key, keyScope } = target;
    const wanted = { sourceQueue: queue, sourceIds: id === undefined ? [] : [id], key };
    const letter = await currentLetter(client, wanted, keyScope);
    if (!letter) throw error;
    if (letter.state !== "STATE_READY") return 0;
    const { moved, skipped } = await client.call("MoveItemsById", { queue: letter.queue, ids: [letter.id] });
    if (skipped) throw keyUsed(queue, skipped, moved);
    return moved;
  }
}

/** Their children go on. */
export async function cancelOnly(client: Caller, target: Target): Promise<number> {
  // It throws if there is no such job, or only a superseded one.
  const demandJob = () => client.call("GetItem", target);
  if (target.key) await demandJob();
  const changed = await cancelIds(client, target.queue, await idsOf(client, target));
  if (!target.key && !changed) await demandJob();
  return changed;
}

/** Cancels the ready dead letters of a target. Returns undefined if it has no letter that the caller may read and manage. */
export async function cancelLetters(
  client: Caller,
  { queue: sourceQueue, id, key, keyScope }: Target,
  isWanted = (letter: Item) => sharesKey(keyScope, letter.keyScope),
): Promise<number | undefined> {
  let changed: number | undefined;
  const outOfReach = ignore("NOT_FOUND", "PERMISSION_DENIED");
  for await (const found of lettersByQueue(client, { sourceQueue, sourceIds: id === undefined ? [] : [id], key })) {
    const queue = found[0]?.queue ?? "";
    for (const [scope, letters] of Map.groupBy(found.filter(isWanted), (it) => keyScope && (it.keyScope || keyScope))) {
      // Filters still find a superseded letter, but its key and scope do not.
      const newest = scope ? await client.call("GetItem", { queue, key, keyScope: scope }).catch(outOfReach) : undefined;
      const ids = letters.map((it) => it.id).filter((it) => !scope || it <= (newest?.item.id ?? 0n));
      const count = ids.length ? await cancelIds(client, queue, ids, ["STATE_READY"]).catch(outOfReach) : undefined;
      if (count !== undefined) changed = (changed ?? 0) + count;
    }
  }
  return changed;
}

async function cancelIds(client: Caller, queue: string, all: bigint[], states?: Item["state"][]): Promise<number> {
  let changed = 0;
  for (const ids of chunks(all, 1000)) {
    changed += (await client.call("ChangeItems", { queue, action: "ACTION_CANCEL", ids, states })).changed;
  }
  return changed;
}

async function idsOf(client: Caller, { queue, id, key, keyScope }: Target): Promise<bigint[]> {
  if (id !== undefined) return [id];
  const ids: bigint[] = [];
  const find = (pageToken: string) => client.call("FindItems", { queue, filter: { key }, idsOnly: !keyScope, pageToken });
  for await (const page of pages(find)) {
    ids.push(...(keyScope ? page.items.flatMap((item) => (sharesKey(keyScope, item.keyScope) ? item.id : [])) : page.ids));
  }
  return ids;
}

function keyUsed(queue: string, skipped: number, changed: number): CallError {
  const cure =
    "so do their parents, unless you retry those alone; to retry them anyway, free their keys with `ftqueue key QUEUE KEY --free`";
  const message = `${skipped} jobs of this retry in ${queue} stay dead, because other jobs have used their keys since: ${cure}`;
  return new CallError(message, "FAILED_PRECONDITION", "KEY_USED", changed ? "unknown" : "executed");
}
