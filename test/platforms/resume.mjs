// The TypeScript counterpart of resume.py. Copy it next to the installed node_modules.
// usage: node resume.mjs STORE ACTION

import { writeSync } from "node:fs";
import { App } from "flowfabric";

const [store, action] = process.argv.slice(2);
const app = new App(store);

const parcel = app.task("parcel", async (task, city) => {
  await task.step("charge", () => writeSync(1, "charged\n"));
  await task.sleep("saved", "10ms");
  if (action === "crash") process.kill(process.pid, "SIGKILL");
  return city;
});

await app.worker({ lease: "6s" });
const run = await parcel.submit("Zürich", { key: "parcel-1" });
console.log((await run.result()) === "Zürich" ? "shipped" : "wrong result");
await app.close();
