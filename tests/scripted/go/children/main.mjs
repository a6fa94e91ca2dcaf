// The TypeScript library's worker of test_languages.py.
import { App } from "../../../../clients/typescript/dist/index.js";

const app = new App();
app.task("reverse", async ({ text }) => [...text].reverse().join(""), { queue: "node" });
const arrival = app.task("arrival", { queue: "python" });
app.task("later", ({ at, id }, job) => job.followUp(arrival, { at: new Date(at.getTime() + 1000), id: id + 1n, tags: new Set("a") }), {
  queue: "node",
  revive: { at: "date", id: "bigint" },
  keepResult: "1h",
});
const finish = app.task("finish", { queue: "python" });
const runner = async ({ key }, job) => void (await finish.signal({ key }, "baton", [...(await job.waitFor("baton")), "node"]));
app.task("runner", runner, { queue: "node" });
await app.run();
