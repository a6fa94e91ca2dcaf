// It makes the calls of test_fakes.py on TypeScript's fake. That file describes the lines.
import { createInterface } from "node:readline";
import { decode, encode } from "../../../clients/typescript/dist/client/codec.js";
import { App } from "../../../clients/typescript/dist/index.js";
import { Fake } from "../../../clients/typescript/dist/testing/fake.js";

const app = new App();
let fake;
for await (const line of createInterface({ input: process.stdin })) {
  const { method, json, seconds } = JSON.parse(line);
  let response = {};
  try {
    if (method === "reset") fake = new Fake(app);
    else if (method === "advance") fake.advance(seconds * 1000);
    else response = { json: encode(`${method}Response`, await app.client.call(method, decode(`${method}Request`, json))) };
  } catch (error) {
    response = { reason: error.reason ?? error.name, message: error.message };
  }
  console.log(JSON.stringify(response));
}
