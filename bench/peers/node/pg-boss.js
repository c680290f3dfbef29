// pg-boss. Its worker sleeps between polls, so draining calls fetch and complete directly. A batch shares one result.

import PgBoss from "pg-boss";
import { CONCURRENCY, handle, range, url } from "./workload.js";

const LOOPS = 2;
const boss = new PgBoss({ connectionString: url, max: 20 });
await boss.on("error", console.error).start();
await boss.createQueue("jobs");

async function drainBatches() {
  for (let batch; (batch = await boss.fetch("jobs", { batchSize: CONCURRENCY })).length;) {
    for (const job of batch) handle(job.data);
    await boss.complete(
      "jobs",
      batch.map((job) => job.id),
    );
  }
}

export default {
  submit: (input) => boss.send("jobs", input),
  submitBulk: (inputs) => boss.insert(inputs.map((data) => ({ name: "jobs", data }))),
  drain: () => Promise.all(range(LOOPS).map(drainBatches)),
  // 0.5 s is the shortest interval that pg-boss accepts.
  listen: () => boss.work("jobs", { pollingIntervalSeconds: 0.5 }, async ([job]) => handle(job.data)),
};
