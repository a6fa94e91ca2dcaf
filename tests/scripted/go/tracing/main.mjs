// The same as main.go.
import { trace } from "@opentelemetry/api";
import { App, Reject, Snooze } from "ftqueue";
import { tracing } from "./hooks.mts";
import { ended } from "./sdk.mjs";

const app = new App({ timeout: "60s" });
app.use(tracing);
const mail = app.task("mail", () => Promise.reject(new Reject("no address")));
const later = app.task("later", () => Promise.reject(new Snooze("1h", "not yet")));
const charge = app.task("charge", (_, job) => job.followUp(mail, {}));

await trace.getTracer("shop").startActiveSpan("request", async (request) => {
  await charge.send({});
  for (const _ of [1, 2]) await later.send({}, { idempotencyKey: "once" });
  request.end();
});
await app.run({ untilEmpty: true });

for (const { name, parentSpanContext, status } of ended) {
  const parent = ended.find((span) => span.spanContext().spanId === parentSpanContext?.spanId);
  console.log(`${name} under ${parent?.name ?? "nothing"}: ${["Unset", "Ok", "Error"][status.code]}`);
}
