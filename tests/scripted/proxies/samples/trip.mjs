// TypeScript's sample: see clients.py.

import { writeFileSync } from "node:fs";
import { App } from "../../../../clients/typescript/dist/index.js";

const { QUEUE: queue, SECONDS_FOR_A_CALL, LENGTH } = process.env;
const app = new App({ queue, timeout: `${SECONDS_FOR_A_CALL}s` });
const run = ({ text }) => {
  console.log("ran");
  writeFileSync("ran", "");
  return text.length;
};
const measure = app.task("measure", run, { keepResult: "1m" });

if (LENGTH === "0") {
  await app.run();
  process.exit();
}
const id = await measure.send({ text: "x".repeat(LENGTH) });
await app.run({ untilEmpty: true });
console.log("result", await measure.result(id));
await app.client.call("DeleteQueue", { queue });
