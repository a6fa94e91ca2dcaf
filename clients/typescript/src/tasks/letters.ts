// Finds the dead letters that a call changes.

import type { Caller } from "../client/client.js";
import { ignore } from "../client/errors.js";
import type { Item, ItemFilterInput } from "../generated/api.js";
import { sharesKey } from "./items.js";

// How many dead-letter queues in a row are followed.
const DEPTH = 4;

/** Leaves out a letter that a later job has superseded. Filters still find that, but its key and scope do not. */
export async function currentLetter(
  client: Caller,
  filter: ItemFilterInput & { sourceQueue: string },
  keyScope?: string,
  signal?: AbortSignal,
): Promise<Item | undefined> {
  const letter = await findLetter(client, filter, (item) => sharesKey(keyScope, item.keyScope), signal);
  if (!letter || !filter.key || !keyScope) return letter;
  const asked = client.call("GetItem", { queue: letter.queue, key: letter.key, keyScope }, { signal });
  return (await asked.catch(ignore("NOT_FOUND"))) && letter;
}

/** The newest dead letter that matches, if the caller may read its queue. */
async function findLetter(
  client: Caller,
  filter: ItemFilterInput & { sourceQueue: string },
  isWanted: (item: Item) => boolean,
  signal?: AbortSignal,
): Promise<Item | undefined> {
  for await (const letters of lettersByQueue(client, filter, signal)) {
    const last = letters.findLast(isWanted);
    if (last) return last;
  }
  return undefined;
}

/** The dead letters that match, for each dead-letter queue in a row that the caller may read. */
export async function* lettersByQueue(
  client: Caller,
  filter: ItemFilterInput & { sourceQueue: string },
  signal?: AbortSignal,
): AsyncGenerator<Item[]> {
  const unreadable = ignore("NOT_FOUND", "PERMISSION_DENIED");
  for (let queue = filter.sourceQueue, depth = 0; depth < DEPTH; depth++) {
    queue = (await client.call("GetQueue", { queue }, { signal }).catch(unreadable))?.queue.policy?.deadQueue ?? "";
    if (!queue || queue === filter.sourceQueue) break;
    const letters: Item[] = [];
    let pageToken = "";
    do {
      const page = await client.call("FindItems", { queue, filter, pageToken }, { signal }).catch(unreadable);
      letters.push(...(page?.items ?? []));
      pageToken = page?.nextPageToken ?? "";
    } while (pageToken);
    yield letters;
  }
}
