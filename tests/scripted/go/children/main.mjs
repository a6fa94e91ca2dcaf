// The TypeScript library's worker of test_languages.py.
import { App } from "../../../../clients/typescript/dist/index.js";

const app = new App();
app.task("reverse", async ({ text }) => [...text].reverse().join(""), { queue: "node" });
await app.run();
