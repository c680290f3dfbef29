// Measures one engine, with its producer and its worker in this process, and verifies every result.

import { deepStrictEqual } from "node:assert";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { inFlight, inputOf, jobs, range, STEPS, sum } from "./workload.js";

const BULK = 1000;
const MIN_SAMPLES = 10;
const STEP_SUM = sum(range(STEPS));
const plan = JSON.parse(process.env.PEER_PLAN);
const { default: engine } = await import(`./${plan.adapter}.js`);
let submitted = 0;

const newInputs = (count) => range(count, (submitted += count) - count).map(inputOf);
const ascending = (numbers) => numbers.toSorted((a, b) => a - b);

async function perSecond(count, action) {
  const began = performance.now();
  await action();
  return (count * 1000) / (performance.now() - began);
}

async function submitInBulk(inputs) {
  for (let first = 0; first < inputs.length; first += BULK) await engine.submitBulk(inputs.slice(first, first + BULK));
}

/** Submits jobs one per call and then in bulk. A worker then drains all of them. */
async function measureQueue(single, bulk) {
  const figures = { single: await perSecond(single, () => inFlight(newInputs(single), engine.submit)) };
  if (bulk) figures.bulk = await perSecond(bulk, () => submitInBulk(newInputs(bulk)));
  const total = single + bulk;
  figures.drain = await perSecond(total, () => engine.drain(total));
  return figures;
}

async function measureCalls(count) {
  const call = async (input) => deepStrictEqual(await engine.call(input), input.number);
  return { calls: await perSecond(count, () => inFlight(newInputs(count), call)) };
}

async function measureJobs() {
  const started = new Set();
  const record = (number) => started.add(number);
  const measure = engine.call ? measureCalls : measureQueue;
  jobs.on("started", record);
  await measure(Math.ceil(plan.single / 5), Math.ceil(plan.bulk / 10)); // warms up
  const figures = await measure(plan.single, plan.bulk);
  jobs.off("started", record);
  deepStrictEqual(ascending([...started]), range(submitted));
  if (engine.results) deepStrictEqual(ascending(await engine.results()), range(submitted));
  return figures;
}

/** Makes one call at a time, 5 ms apart. `call` returns the time at which the measured interval ended. */
async function sampleLatency(name, call) {
  const times = [];
  for (const number of range(3)) await call(number);
  const deadline = performance.now() + plan.sample_seconds * 1000;
  while (times.length < MIN_SAMPLES || performance.now() < deadline) {
    await setTimeout(5);
    const began = performance.now();
    times.push((await call(times.length)) - began);
  }
  return percentiles(name, times);
}

function percentiles(name, times) {
  const percentile = (share) => ascending(times)[Math.floor(times.length * share)];
  return { [`${name}_p50`]: percentile(0.5), [`${name}_p95`]: percentile(0.95) };
}

async function timeUntilHandler() {
  const [input] = newInputs(1);
  const started = once(jobs, "started").then(([number]) => [number, performance.now()]);
  const [[number, time]] = await Promise.all([started, (engine.call ?? engine.submit)(input)]);
  deepStrictEqual(number, input.number);
  return time;
}

async function runTenSteps(start) {
  deepStrictEqual(await engine.tenSteps(start), start + STEP_SUM);
  return performance.now();
}

async function measureFanOut() {
  const began = performance.now();
  for (let children = plan.children; ; children += plan.children) {
    deepStrictEqual(await engine.fanOut(plan.children), sum(range(plan.children)));
    const seconds = (performance.now() - began) / 1000;
    if (seconds >= plan.fan_out_seconds) return children / seconds;
  }
}

async function measureWorkflows() {
  await inFlight(range(Math.ceil(plan.workflows / 5)), runTenSteps); // warms up
  return {
    steps: await perSecond(plan.workflows * STEPS, () => inFlight(range(plan.workflows), runTenSteps)),
    ...(await sampleLatency("ten_steps", runTenSteps)),
    ...(engine.fanOut && { fan_out: await measureFanOut() }),
  };
}

async function passBacklog(count) {
  const started = new Set();
  const record = (number) => started.add(number);
  jobs.on("started", record);
  await measureQueue(0, count);
  jobs.off("started", record);
  deepStrictEqual(ascending([...started]), range(submitted));
}

async function submitSteadily(count) {
  const times = [];
  const first = performance.now();
  for (const number of range(count, 1)) {
    await setTimeout(Math.max(0, first + number * plan.interval_ms - performance.now()));
    const began = performance.now();
    times.push((await timeUntilHandler()) - began);
  }
  return percentiles("latency", times);
}

/** Executes the commands of peers/in_use.py. */
async function executeCommands() {
  const commands = { backlog: passBacklog, listen: async () => void (await engine.listen()), steady: submitSteadily };
  console.log("{}");
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, count] = line.split(" ");
    console.log(JSON.stringify((await commands[command](Number(count))) ?? {}));
  }
  process.exit();
}

if (plan.in_use) await executeCommands();
const figures = await measureJobs();
await engine.listen?.();
Object.assign(figures, await sampleLatency("latency", timeUntilHandler));
if (engine.tenSteps) Object.assign(figures, await measureWorkflows());
writeFileSync(plan.output, JSON.stringify(figures));
process.exit();
