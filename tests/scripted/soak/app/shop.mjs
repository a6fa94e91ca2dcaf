// The tasks of shop.py, in TypeScript.

import { setTimeout as sleep } from "node:timers/promises";
import { App, Reject } from "../../../../clients/typescript/dist/index.js";

const release = process.env.RELEASE;
const app = new App({ name: "shop-typescript", queue: "typescript" });
app.queue("typescript", { lease: "10s", keepDead: "20s", keepKeys: "20s", maxLeasedPerGroup: 0 });
const foreign = new App();
const receipt = foreign.task("receipt", { queue: "receipts" });
const foreignPart = foreign.task("part", { queue: "go" });

function finish(job, order, value) {
  job.followUp(receipt, { order, value, release });
  return value;
}

for (const name of process.env.MAILS.split(" ")) app.task(name, ({ order, text }, job) => finish(job, order, text.length));

app.task("quote", ({ order, n }, job) => {
  if (job.attempt === 1) throw new Error(`no price for ${order} yet`);
  return finish(job, order, 2 * n);
}, { keepResult: "60s" });

app.task("part", ({ n }) => n + 1).schedule("@every 30s", { n: 0 }, { name: `report-${release}` });

app.task("flow", async ({ order, n }, job) => {
  const first = await job.step("first", () => n);
  await job.spawn("parts", foreignPart, [{ n: first }, { n: first + 1 }]);
  const parts = await job.join();
  await job.sleep("1s");
  finish(job, order, parts.reduce((sum, each) => sum + each));
});

app.task("approval", async ({ order }, job) => finish(job, order, await job.waitFor("approved", { timeout: "1h" })));

app.task("doomed", ({ order }) => {
  throw new Reject(`${order} is declined`);
}, { onFailure: (_, { order, n }, job) => finish(job, order, -n) });

app.task("slow", async ({ order, n }, job) => {
  if (job.attempt === 1) await sleep(3_600_000, null, { signal: job.signal });
  finish(job, order, n);
}, { timeLimit: "2s" });

app.task("event", ({ order, n }, job) => finish(job, order, n), { topics: ["typescript.*"] });

app.task("tick", (_, job) => finish(job, "tick typescript", Math.floor(job.item.dueTime / 1000))).schedule("@every 5s", {});

await app.run();
