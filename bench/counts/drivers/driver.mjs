// The Node.js app. session.py lists its commands. Its first argument is the SDK's entry point.

import { EventEmitter, on } from "node:events";
import { createInterface } from "node:readline";

const TEXT = "x".repeat(80);
const { App } = await import(process.argv[2]);
const app = new App(process.argv[3]);
const events = new EventEmitter();
const [progress, stepCounts] = [on(events, "progress"), on(events, "steps")];
let worker;

const job = app.task("job", () => {
  events.emit("progress");
  return 1;
});
const held = app.task("held", async (task) => {
  events.emit("progress");
  for (let count, number = 0; (count = (await stepCounts.next()).value[0]); events.emit("progress")) {
    while (count--) await task.step(`step-${number++}`, () => 1);
  }
  events.emit("progress");
  return 1;
});
for (let number = 0; number < 98; number++) app.task(`idle_${number}`, () => {});

const commands = {
  work: async (concurrency) => (worker = await app.worker({ concurrency, lease: "1h" })),
  stop: () => worker.stop(),
  start: () => Promise.all([held.submit(TEXT), progress.next()]),
  steps(count) {
    events.emit("steps", count);
    return progress.next();
  },
  finish: () => commands.steps(0),
  enqueue: (count) => job.submitMany(Array(count).fill({ input: TEXT })),
  async bulk(count) {
    await commands.enqueue(count);
    while (count--) await progress.next();
  },
};

for await (const line of createInterface(process.stdin)) {
  const [command, count] = line.split(" ");
  await commands[command](Number(count));
  console.log("done");
}
