// What only JavaScript can get wrong. tests/scripted/relay has the rules of all senders.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, Outbox } from "ftqueue";

test("an outbox refuses an option of the wrong type before the commit", async () => {
  const app = new App();
  const [charge, outbox] = [app.task("charge"), new Outbox(app)];
  let writes = 0;
  const query = async () => writes++;
  // A driver's rows have the type `any`, so the compiler lets these pass.
  const wrong: object[] = [
    { headers: { tenant: 5 } },
    { headers: { tenant: 0 } },
    { headers: { paid: true } },
    { dueTime: "2030-01-01" },
    { idempotencyKey: { order: 7 } },
  ];
  for (const options of wrong) await assert.rejects(outbox.send(query, charge, {}, options), /^TypeError: .* must be a/);
  for (const job of [7n, { key: 7 }, { key: "" }, null] as never[]) {
    await assert.rejects(outbox.cancel(query, charge, job), /^TypeError: the outbox names a job by/);
  }
  app.use({ onSend: ({ headers }) => void Object.assign(headers, { tenant: 5 }) });
  await assert.rejects(outbox.publish(query, "paid", {}), /^TypeError: cannot send 'paid': its header 'tenant' must be a string/);
  assert.equal(writes, 0);
});
