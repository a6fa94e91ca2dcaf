// The application that record.mjs began with the package of 0.6.0. clients/typescript/tests/stored.test.ts finishes it.

/** The first ran without the option `defaults`, and the second with it. Each is the name of its app and of its queue. */
export const SHOPS = ["plain", "switched"];
export const RICH = { at: new Date(1e12), small: 7n, large: 2n ** 64n, tags: new Map([["a", new Set([1])]]) };
export const FOREIGN_TIME = "2001-09-09T03:46:40+02:00";

/** `run` is "old" while it records. Children from the third on then stay unfinished. */
export function shop({ App, Reject, Snooze }, options, run) {
  const app = new App(options);
  const { queue } = options;
  const numbers = (length) => Array.from({ length }, (_, n) => ({ n }));
  const kept = { keepResult: "366d", key: ({ n }) => `${n}` };
  const [failures, receipts] = [[], []];
  app.queue(queue, { keepKeys: "366d" });

  const parts = { queue: `${queue}.parts` };
  const square = ({ n }) => (run === "old" && n >= 2 ? Promise.reject(new Snooze("10s")) : BigInt(n * n));
  const part = app.task("part", square, parts);
  const keyed = app.task("keyed", square, { ...parts, key: ({ n }) => `${n}` });
  const twin = app.task("twin", () => 1, { ...parts, key: "same" });
  // As in another language, its time is a text.
  const foreign = app.task("foreign", () => FOREIGN_TIME, { ...parts, revive: { result: "date" } });
  const echo = app.task("echo", ({ value }) => value, parts);
  const receipt = app.task("receipt", ({ n }) => receipts.push(n), { key: kept.key });

  const handlers = {
    charge(args, job) {
      job.followUp(receipt, args);
      return "charged";
    },
    mail: () => ({ by: run, ...RICH }),
    bill: () => `bill by ${run}`,
    async order({ count, window, nap }, job) {
      const first = await job.step("first", () => ({ by: run, ...RICH }));
      await job.spawn("parts", part, numbers(count), { window });
      const results = await job.join(part);
      if (nap) await job.sleep("10s");
      const answers = [await job.waitFor("answer"), await job.waitFor("answer")];
      return { first, results, answers, last: await job.step("last", () => run) };
    },
    sum: (_, job) => job.fold("sum", part, numbers(5), 100n, (sum, n) => sum + n, { window: 2 }),
    async twins({ allowFailures }, job) {
      await job.spawn("twins", twin, [{}, {}], { key: `${job.id}` });
      const { 0: first, failed, skipped } = await job.join(twin, { allowFailures });
      await job.waitFor("answer");
      return { first, failed, skipped };
    },
    async times(_, job) {
      await job.spawn("foreign", foreign, [{}]);
      const [value] = await job.join(foreign);
      await job.spawn("echo", echo, [{ value }]);
      await job.waitFor("answer");
      return [value, ...(await job.join(echo))];
    },
  };
  const tasks = Object.fromEntries(Object.entries(handlers).map(([name, handler]) => [name, app.task(name, handler, kept)]));
  const total = app.task("total", ({ results }) => results, { ...kept, batch: true });
  const index = app.task("index", () => `index by ${run}`, { keepResult: "366d", topics: [`${queue}.saved`] });
  const onFailure = ({ cause, key }, args) => (run === "old" ? Promise.reject(new Snooze("10s")) : failures.push([cause, key, args]));
  const broken = app.task("broken", () => (run === "old" ? Promise.reject(new Reject("no")) : "mended"), { ...kept, onFailure });
  const report = app.task("report", () => {}, { key: "report" });
  report.schedule("@yearly", {});
  if (run === "old") {
    report.schedule("@yearly", {}, { name: "dropped", key: "dropped" });
    app.task("audit", () => {}, { topics: [`${queue}.dropped`] });
    app.queue(queue, { maxLeased: 3, privateResults: true });
  }
  return { app, ...tasks, keyed, total, index, broken, failures, receipts, numbers };
}
