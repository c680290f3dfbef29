// A worker with many slots divides a backlog between two senders, and a client submits one in several batches.

import assert from "node:assert/strict";
import { Socket } from "node:net";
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

test("a bulk submission is stored while it is being encoded, and keeps its order", async (context) => {
  const app = new App(join(temporaryFolder(context), "bulk.db"));
  context.after(() => app.close());
  const started: number[] = [];
  const job = app.task("job", (_task, number: number) => void started.push(number));
  const numbers = Array.from({ length: 300 }, (_, number) => number);
  await job.submit(-1);
  const write = context.mock.method(Socket.prototype, "write");
  const submitted = job.submitMany(numbers.map((input) => ({ input })));
  assert.equal(write.mock.callCount(), 1);
  write.mock.restore();
  const runs = await submitted;
  const worker = await app.worker({ concurrency: 400, lease: "1h" });
  await runs.at(-1)!.result();
  await worker.stop();
  assert.deepEqual(started, [-1, ...numbers]);
});
