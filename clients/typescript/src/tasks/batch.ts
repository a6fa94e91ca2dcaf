// A batch is one job of its last task, which has the other jobs in its body. See docs/reference/task-convention.md.

import { millis } from "../time.js";
import type { Source } from "./children.js";
import { Misfit, Reject } from "./endings.js";
import { BATCH, MAX_BYTES, type Outgoing, shortened, TYPED } from "./items.js";
import { bytes, isPlain, read, readObject, readVerbatim, write } from "./json.js";

interface Jobs {
  queue?: string;
  headers: Record<string, string>;
  bodies: unknown[];
  priority?: number;
  delay?: number;
  ttl?: number;
  keys?: string[];
  key_scope?: string;
  groups?: string[];
  keep_key?: number;
  key_window?: number;
  on_failure?: boolean;
}

/** The parts are of one task, and differ only in body, key, group and the notes of their types. */
export function asBatch(last: Outgoing, parts: Outgoing[], allowFailures: boolean): Outgoing {
  const runs: [Outgoing, ...Outgoing[]][] = [];
  for (const part of parts) {
    const run = runs.at(-1);
    if (run && run[0].item.headers[TYPED] === part.item.headers[TYPED]) run.push(part);
    else runs.push([part]);
  }
  const jobs = runs.map((run): Jobs => {
    const { queue, item } = run[0];
    const column = (name: "key" | "group") =>
      run.some(({ item }) => item[name]) ? run.map(({ item }) => item[name] ?? "") : undefined;
    if (item.dueTime || item.replace || item.maxDelay)
      throw new TypeError("the jobs of a batch cannot have dueTime or replace, nor maxDelay");
    const keyed = run.find(({ item }) => item.key)?.item;
    const times = [item.delay, item.ttl, keyed?.keepKey, keyed?.keyWindow];
    const [delay, ttl, keep_key, key_window] = times.map((time) => time && millis(time) / 1000);
    const bodies = run.map((part) => read(part.item.body));
    return {
      queue,
      headers: item.headers,
      bodies,
      priority: item.priority,
      delay,
      ttl,
      keys: column("key"),
      // The cluster itself gives a job its task as the scope.
      key_scope: keyed?.keyScope === shortened(`${item.headers.task}`) ? undefined : keyed?.keyScope,
      groups: column("group"),
      keep_key,
      key_window,
      on_failure: item.onFailure,
    };
  });
  const body = write({ arguments: { ...readObject(last.item.body), results: undefined }, allow_failures: allowFailures, jobs });
  if (body.length > MAX_BYTES) throw new RangeError("a batch can have 1 MiB of arguments: for more, call job.spawn in a task");
  return { ...last, item: { ...last.item, body, headers: { ...last.item.headers, [BATCH]: "1" } } };
}

/** The children of a batch. Throws unless all of them are allowed. */
export function partsOf(body: Uint8Array, allows: (queue?: string, task?: string) => boolean): Source<() => Outgoing> {
  const { jobs } = read(body) as { jobs: Jobs[] };
  if (!Array.isArray(jobs) || !jobs.every((each) => isPlain(each) && Array.isArray(each.bodies))) {
    throw new Reject("the body is not that of a batch");
  }
  // A nested batch can start any job in its own queue, so its task does not count.
  const foreign = jobs.find(({ queue, headers }) => !allows(queue, headers?.[BATCH] === undefined ? headers?.task : undefined));
  if (foreign) {
    throw new Misfit(`this worker lets no batch start '${foreign.headers?.task}' in '${foreign.queue}': see batchQueues`);
  }
  // The children can be of a language in which 1.0 is not 1.
  const verbatim = readVerbatim(body) as { jobs: Jobs[] };
  const inputs = jobs.flatMap(({ queue, headers, priority, keys, key_scope, groups, on_failure, ...given }, at) => {
    const times = [given.delay, given.ttl, given.keep_key, given.key_window];
    const [delay, ttl, keepKey, keyWindow] = times.map((seconds) => (seconds ? seconds * 1000 : undefined));
    return (verbatim.jobs[at]?.bodies ?? []).map((args, index) => () => {
      const [key, group] = [keys?.[index], groups?.[index]];
      const options = {
        priority,
        delay,
        ttl,
        key,
        group,
        onFailure: on_failure,
        ...(key && { keyScope: key_scope, keepKey, keyWindow }),
      };
      return { queue, item: { body: bytes(JSON.stringify(args)), headers: { ...headers }, ...options } };
    });
  });
  const [task, ...others] = new Set(jobs.map(({ headers }) => headers?.task));
  return { task: others.length ? undefined : task, inputs, encode: (part) => part(), siblings: true };
}
