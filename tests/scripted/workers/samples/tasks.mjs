// The sample of the TypeScript package.

import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { App, Reject, Retry, Snooze, WaitTimeout } from "../../../../clients/typescript/dist/index.js";

const app = new App({ queue: "jobs", name: process.env.APP });
const tasks = {};
const setting = (name) => process.env[name] && `${process.env[name]}s`;
const note = (what, job) => appendFileSync("notes", `${what} ${job.id} ${job.attempt}\n`);
const time = (job) => job.item.headers.seconds * 1000;
const numbers = (length) => Array.from({ length }, (_, n) => ({ n }));
const isOpen = () => existsSync("open");

const handlers = {
  sleep: (_, job) => sleep(time(job), null, { signal: job.signal }),
  async hold(_, job) {
    while (!isOpen() && !existsSync(`open-${job.id}`)) {
      note("tick", job);
      await sleep(100, null, { signal: job.signal });
    }
  },
  patient: (args, job) => handlers.hold(args, job),
  late: (args, job) => handlers.hold(args, job).catch(() => handlers.snooze(args, job)),
  deaf: (args, { id, attempt }) => handlers.hold(args, { id, attempt }),
  blip: (args, job) => job.attempt > 1 || handlers.deaf(args, job),
  async block(_, job) {
    await sleep(time(job));
    while (!isOpen()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  },
  fail() {
    throw new Error(`cannot deliver ${"x".repeat(2000)}`, { cause: new Error("HTTP 503") });
  },
  async crash(_, job) {
    await sleep(time(job));
    process.kill(process.pid, "SIGKILL");
  },
  snooze(_, job) {
    if (!isOpen()) throw new Snooze(time(job), "rate limited");
  },
  retry(_, job) {
    throw new Retry("busy", { delay: time(job) });
  },
  progress(args, job) {
    job.progress(1, 3);
    job.progress(2, 3);
    return handlers.hold(args, job);
  },
  async steps(_, job) {
    const value = await job.step("first", () => {
      note("step", job);
      return 7;
    });
    if (!isOpen()) throw new Error("busy");
    return value;
  },
  async tidy(_, job) {
    try {
      await job.step("first", () => {
        if (!isOpen()) throw new Retry("busy", { delay: "24h" });
      });
    } finally {
      await job.step("second", () => note("step", job));
    }
  },
  async stages(args, job) {
    await job.step("first", () => handlers.hold(args, job));
    try {
      await job.step("second", () => {});
    } catch (cause) {
      note("undo", job);
      throw new Reject("undone", { cause });
    }
  },
  square: ({ n }) => n * n,
  grow({ n }, job) {
    if (n > 0) job.sibling(tasks.grow, { n: n - 1 });
    return n;
  },
  forward: (_, job) => job.followUp(tasks.square, { n: 0 }, { queue: "other" }),
  again: (_, job) => job.followUp(tasks.again, {}, { key: job.item.key }),
  async parent({ task, queue, count, window, rounds, allow_failures }, job) {
    const joins = [];
    for (let round = 0; round < rounds; round++) {
      await job.spawn(`round-${round}`, tasks[task], numbers(count), { queue, window, siblings: true });
      joins.push(await job.join({ allowFailures: allow_failures }));
    }
    return joins;
  },
  fold: ({ count, window }, job) => job.fold("sum", tasks.square, numbers(count), 0, (sum, n) => sum + n, { window }),
  forget: (_, job) => job.spawn("parts", tasks.square, numbers(1), { queue: "other" }),
  async overdue(_, job) {
    await job.sleep(-1000);
    return job.waitFor("answer", { timeout: -1000 }).catch((error) => {
      if (error instanceof WaitTimeout) return "timeout";
      throw error;
    });
  },
  total: ({ results, plus }) => results.reduce((sum, n) => sum + n, plus),
  async mistake(_, job) {
    for (const name of ["a", "a"]) await job.step(name, () => 0);
  },
  play: (_, job) => play(job, JSON.parse(readFileSync("play.json", "utf8"))),
};

/** Makes these calls, and returns their outcomes. */
async function play(job, calls = []) {
  const outcomes = [];
  for (const call of calls) {
    const kind = Object.keys(players).find((it) => it in call);
    outcomes.push(...(await players[kind](job, call)));
  }
  return outcomes;
}

/** Only a `parse` can tell which fields a task knows. */
function onlyN({ n, ...others }) {
  if (Object.keys(others).length) throw new TypeError(`unknown fields: ${Object.keys(others)}`);
  return { n };
}

class Declined extends Error {}

const players = {
  async step(job, { step: name, size, fail, else: fallback, raise }) {
    try {
      const value = await job.step(name, () => {
        note(`step:${name}`, job);
        if (fail && !isOpen()) throw new (fail === "reject" ? Reject : Declined)("declined");
        return size === undefined ? name : "x".repeat(size);
      });
      return [size === undefined ? value : value.length];
    } catch (error) {
      if (!fallback || !(error instanceof Declined || error instanceof Reject)) throw error;
      const outcomes = await play(job, fallback);
      if (raise) throw error;
      return [error.message.includes("declined") ? "caught" : error.message, ...outcomes];
    }
  },
  async steps(job, { steps }) {
    let sum = 0;
    for (let n = 0; n < steps; n++) sum += await job.step(`s${n}`, () => n);
    return [sum];
  },
  sleep: (job, call) => job.sleep(call.sleep * 1000).then(() => []),
  until: (job, { until }) => job.sleepUntil(new Date(until * 1000)).then(() => []),
  async wait(job, { wait: names, timeout, swallow }) {
    const options = { timeout: timeout && timeout * 1000 };
    try {
      if (names.length === 1) return [await job.waitFor(names[0], options)];
      const { name, value } = await job.waitForAny(names, options);
      return [[name, value]];
    } catch (error) {
      if (swallow) {
        note("swallowed", job);
        return play(job, swallow);
      }
      if (error instanceof WaitTimeout) return ["timeout"];
      throw error;
    }
  },
  async loop(job, { loop }) {
    let count = 0;
    while ((await job.waitFor(loop)) !== "end") count++;
    return [count];
  },
  follow(job) {
    job.followUp(tasks.square, { n: 3 }, { queue: "other" });
    return [];
  },
  added: (job, call) => play(job, job.added(call.added) ? call.then : call.else),
  async spawn(job, { spawn, count, queue, lazy, keyed }) {
    const read = () => {
      note("input", job);
      return numbers(count);
    };
    await job.spawn(spawn, tasks.square, lazy ? read : numbers(count), { queue, key: keyed && (({ n }) => `n${n}`) });
    return [];
  },
  join: async (job) => [(await job.join()).reduce((sum, n) => sum + n, 0)],
  send: (job, { send }) => job.send(send, tasks.square, { n: 3 }, { queue: "other" }).then(() => []),
};

for (const [name, handler] of Object.entries(handlers)) {
  tasks[name] = app.task(name, async (args, job) => {
    note("begin", job);
    const value = await handler(args, job);
    note("end", job);
    return value;
  }, {
    timeLimit: name === "patient" ? undefined : setting("TIME_LIMIT"),
    maxAttempts: Number(process.env.MAX_ATTEMPTS ?? 0),
    keepResult: setting("KEEP_RESULT"),
    retryDelay: setting("RETRY_DELAY"),
    maxRetryDelay: process.env.RETRY_DELAY && `${3 * process.env.RETRY_DELAY}s`,
    batch: name === "total",
    parse: name === "square" ? onlyN : undefined,
  });
}
const { TOPIC, TOPIC_QUEUE = "team.events" } = process.env;
if (TOPIC) app.task("event", () => {}, { queue: TOPIC_QUEUE, topics: [TOPIC] });
if (process.env.CRON_QUEUE) app.task("report", () => {}, { queue: process.env.CRON_QUEUE }).schedule("@yearly", {});
for (const [name, key] of process.env.CRONS?.split(" ").map((each) => each.split(":")) ?? []) {
  app.task(name, () => {}, { queue: "cron" }).schedule("@yearly", {}, { key, group: key });
}
if (process.env.COUNT) {
  const parse = ({ n }) => ({ n: BigInt(n) });
  app.task("count", (_, job) => note("end", job), { topics: ["counted"], parse });
  app.task("relay", (_, job) => {
    job.publish("counted", { n: "seven" });
    note("end", job);
  });
  for (const n of ["seven", 7]) await app.publish("counted", { n }, { group: "g" }).catch((error) => console.log(`refused: ${error}`));
}
await app.run({
  concurrency: Number(process.env.CONCURRENCY),
  maxBackoff: setting("MAX_BACKOFF"),
  shutdownTimeout: setting("SHUTDOWN_TIMEOUT"),
  queues: process.env.ONLY_QUEUE?.split(" "),
  health: process.env.HEALTH,
});
