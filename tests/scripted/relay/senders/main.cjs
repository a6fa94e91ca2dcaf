// A sender in TypeScript's library, with node-postgres: see plain.py.

const { createInterface } = require("node:readline");
const { App, Outbox } = require("ftqueue");
const { Pool } = require("pg");

const app = new App();
const charge = app.task("charge");
const outbox = new Outbox(app);
const pool = new Pool({ connectionString: process.argv[2] });
pool.on("error", () => {}).on("connect", (client) => client.on("error", () => {}));

async function send({ order, topic, padding = "", rollback, call, key, name, value, options: { due_time, max_delay, once, ...rest } }) {
  const options = { ...rest, dueTime: due_time && new Date(due_time), maxDelay: max_delay, idempotencyKey: once };
  const client = await pool.connect();
  try {
    await client.query("BEGIN");
    await client.query("INSERT INTO orders VALUES ($1)", [order]);
    if (call === "signal") await outbox.signal(client, charge, { key, ...rest }, name, value);
    else if (call) await outbox.cancel(client, charge, { key, ...rest });
    else if (topic === undefined) await outbox.send(client, charge, { order, padding }, options);
    else await outbox.publish((sql, values) => client.query(sql, values), topic, { order, padding }, options);
    await client.query(rollback ? "ROLLBACK" : "COMMIT");
  } catch (error) {
    client.release(true);
    throw error;
  }
  client.release();
}

(async () => {
  for await (const line of createInterface(process.stdin)) {
    const failed = (error) => (error instanceof RangeError ? "invalid" : `failed ${error.message}`);
    console.log(await send(JSON.parse(line)).then(() => "ok", failed));
  }
})();
