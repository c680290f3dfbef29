// A worker with many slots divides a backlog between two senders.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { App } from "flowfabric";
import { temporaryFolder } from "./helpers.js";

test("each run of a large backlog executes once and keeps its commands in order", async (context) => {
  const app = new App(join(temporaryFolder(context), "backlog.db"));
  context.after(() => app.close());
  let started = 0;
  const job = app.task("job", (task, number: number) => {
    started++;
    task.emit(number);
  });
  const runs = await job.submitMany(Array.from({ length: 300 }, (_, input) => ({ input })));
  const worker = await app.worker({ concurrency: 128, lease: "1h" });
  for (const [number, run] of runs.entries()) {
    const values = [];
    for await (const event of run.stream()) values.push("value" in event && event.value);
    assert.deepEqual(values, [number]);
  }
  await worker.stop();
  assert.equal(started, runs.length);
});
