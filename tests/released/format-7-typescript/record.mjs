// Wrote all.backup and recorded.json, with the package and the program of commit 7c10ea0. It needs an empty cluster of that program.
//
//   FTQUEUE_ENDPOINTS=HOST:PORT node record.mjs PACKAGE/dist/index.js PROGRAM

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { RICH, SHOPS, shop } from "./shop.mjs";

const [entry, program] = process.argv.slice(2);
// The errors of dead jobs would store this file's path.
Error.stackTraceLimit = 0;
const ftqueue = await import(pathToFileURL(entry));

async function record(name) {
  const options = { name, queue: name, ...(name === "switched" && { defaults: "0.6" }) };
  const { app, charge, mail, order, sum, twins, times, keyed, total, broken, numbers } = shop(ftqueue, options, "old");
  await app.client.call("SetQueue", { queue: name, policy: { maxLeased: 9 } });
  // Unlike a deploy step before the first worker, this notes the earlier settings.
  await app.run({ untilEmpty: true, name: "recorder" });
  await mail.send({ n: 1 });
  await order.sendMany([
    { n: 2, count: 6, window: 2 },
    { n: 3, count: 3 },
    { n: 4, count: 2, nap: true },
    { n: 5, count: 2 },
  ]);
  for (const key of "25") await order.signal({ key }, "answer", "early");
  await sum.send({ n: 6 });
  await twins.sendMany([{ n: 7, allowFailures: true }, { n: 8 }]);
  await times.send({ n: 9 });
  await total.after(keyed, numbers(4)).send({ n: 10 });
  await app.publish(`${name}.saved`, {}, { key: "11" });
  await broken.send({ n: 12, at: RICH.at });
  await app.run({ untilEmpty: true, name: "recorder" });
  await mail.send({ n: 13 });
  await app.publish(`${name}.saved`, {}, { key: "14" });
  await charge.send({ n: 15 });
}

await Promise.all(SHOPS.map(record));
execFileSync(program, ["backup", "--force", join(import.meta.dirname, "all.backup")], { stdio: "inherit" });
writeFileSync(join(import.meta.dirname, "recorded.json"), `${JSON.stringify({ time: new Date() })}\n`);
