// Shows how much memory a worker keeps after 10,000 runs were suspended on a sleep. It fails above 20 MB.
// usage: node memory.js [RUNS]

import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { App } from "../dist/cjs/index.js";

const LIMIT_MB = 20;
const SETTLE_MS = 240_000;

if (process.send) {
  const app = new App(process.argv[2]);
  let invoked = 0;
  app.task("nap", (task) => {
    if (++invoked === Number(process.argv[3])) process.send("invoked");
    return task.sleep("nap", "1d");
  });
  await app.worker();
  process.on("message", () => process.send(process.memoryUsage()));
  process.on("disconnect", () => app.close());
  process.send("ready");
} else {
  const count = Number(process.argv[2] ?? 10_000);
  const folder = mkdtempSync(join(tmpdir(), "flowfabric-bench-"));
  const app = new App(join(folder, "memory.db"));
  const worker = fork(import.meta.filename, [join(folder, "memory.db"), count]);
  await once(worker, "message");
  async function residentMb() {
    await setTimeout(3000);
    worker.send("measure");
    return (await once(worker, "message"))[0].rss / 1e6;
  }

  const idle = await residentMb();
  const invoked = once(worker, "message");
  await app.remote("nap").submitMany(Array.from({ length: count }, () => ({ input: null })));
  await invoked;
  for (let sleeping = 0; sleeping < count; await setTimeout(500)) {
    sleeping = 0;
    for await (const _ of app.runs({ status: "sleeping" })) sleeping++;
  }
  // No collection is forced. V8 returns memory once the process has been idle for a while.
  const began = Date.now();
  let after = await residentMb();
  while (after - idle > LIMIT_MB && Date.now() - began < SETTLE_MS) after = await residentMb();
  const seconds = Math.round((Date.now() - began) / 1000);
  console.log(`${idle.toFixed(1)} MB idle, ${after.toFixed(1)} MB with ${count} sleeping runs after ${seconds} s`);
  process.exitCode = after - idle > LIMIT_MB ? 1 : 0;
  worker.disconnect();
  await Promise.all([once(worker, "exit"), app.close()]);
  rmSync(folder, { recursive: true });
}
