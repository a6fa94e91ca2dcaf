import { App } from "../../clients/typescript/dist/index.js";

const app = new App();
app.task("empty", async () => {});
await app.run({ concurrency: Number(process.argv[2]) });
