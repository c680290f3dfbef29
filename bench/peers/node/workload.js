// What the driver shares with the adapters. An adapter's default export is an object with some of these methods:
//
//   submit(input), submitBulk(inputs)  add jobs to the queue
//   drain(count)                       runs a worker until the store has the outcomes of `count` more jobs
//   results()                          reads the result of every job from the store, if the engine stores results
//   listen()                           starts a worker with the engine's settings for the lowest latency
//   call(input)                        runs a job and returns its result, for an engine that is faster without a queue
//   tenSteps(start)                    runs a workflow that returns addSteps(start, …)
//   fanOut(count)                      runs a parent that returns the sum of its children's numbers

import { EventEmitter } from "node:events";
import { setTimeout } from "node:timers/promises";

const TASKS = 100;
export const STEPS = 10;
export const CALLERS = 64;
export const CONCURRENCY = 256;
export const BATCH = 500; // jobs in each fetch, for the engines that fetch and complete jobs in batches
export const url = process.env.PEER_URL;
export const retentionSeconds = Number(process.env.PEER_RETENTION_S ?? 0); // 0 selects the engine's default
export const jobs = new EventEmitter();

export const range = (count, first = 0) => Array.from({ length: count }, (_, index) => first + index);
export const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
export const inputOf = (number) => ({ number, text: "x".repeat(80) });

/** Names the tasks that bring an app to TASKS. The worker serves them, but they are never submitted. */
export const idleTasks = (used) => range(TASKS - used, used).map((number) => `idle_${number}`);

/** The body of every job. */
export function handle({ number }) {
  jobs.emit("started", number);
  return number;
}

export async function addSteps(start, step) {
  let total = start;
  for (const number of range(STEPS)) total += await step(`step-${number}`, async () => number);
  return total;
}

/** Resolves after `count` more events. */
export function countEvents(emitter, event, count) {
  return new Promise((resolve) => {
    emitter.on(event, function listener() {
      if (--count > 0) return;
      emitter.off(event, listener);
      resolve();
    });
  });
}

export async function until(condition) {
  while (!(await condition())) await setTimeout(5);
}

/** Maps `items` with CALLERS calls in flight. */
export async function inFlight(items, call) {
  const results = [];
  let next = 0;
  async function caller() {
    for (let index; (index = next++) < items.length;) results[index] = await call(items[index]);
  }
  await Promise.all(range(CALLERS).map(caller));
  return results;
}
