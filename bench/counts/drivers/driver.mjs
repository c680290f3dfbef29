// The Node.js app. session.py lists its commands. Its first argument is the SDK's entry point.

import { EventEmitter, on } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";

const TEXT = "x".repeat(80);
const CLAIM_DELAY_MS = 20; // as in driver.py
const { App } = await import(process.argv[2]);
const app = new App(process.argv[3]);
const events = new EventEmitter();
const [progress, stepCounts] = [on(events, "progress"), on(events, "steps")];
const emits = on(events, "emit");
let worker, run;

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
const child = app.task("child", () => setTimeout(CLAIM_DELAY_MS, 1));
const waits = {
  listen: (task, key) => task.signal("next", { key }),
  serve: async (task, key) => (await task.request("next", { key })).reply(1),
  children: (task, key) => setTimeout(CLAIM_DELAY_MS).then(() => task.run("child", child, null, { key })),
  sleeps: (task, key) => task.sleep("nap", "200ms", { key }),
  open: (task) => emits.next().then(() => task.emit(1)),
};
const waiter = app.task("waiter", async (task, { command, count }) => {
  for (let number = 0; number < count; number++) await waits[command](task, String(number));
});
for (let number = 0; number < 96; number++) app.task(`idle_${number}`, () => {});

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
  listen: async (count) => (run = await waiter.submit({ command: "listen", count })),
  signal: () => run.signal("next", 1),
  serve: async (count) => (run = await waiter.submit({ command: "serve", count })),
  request: () => run.request("next", 1),
  open: async (count) => void readStream(await waiter.submit({ command: "open", count })),
  emit() {
    events.emit("emit");
    return progress.next();
  },
  children: (count) => waiter.run({ command: "children", count }),
  sleeps: (count) => waiter.run({ command: "sleeps", count }),
};

async function readStream(streaming) {
  for await (const _ of streaming.stream()) events.emit("progress");
}

for await (const line of createInterface(process.stdin)) {
  const [command, count] = line.split(" ");
  await commands[command](Number(count));
  console.log("done");
}
