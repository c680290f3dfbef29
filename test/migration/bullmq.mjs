// Each BullMQ row of the migration guide, on both systems. A result that depends on the system is stated in the row.

import { deepEqual, equal, match } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { FlowProducer, UnrecoverableError } from "bullmq";
import { App, NonRetryable } from "flowfabric";
import { connection, OnBullMQ, OnFlowFabric, until } from "./queues.mjs";

/** rows.py looks for `firstCell` in the guide. The scenario gets `pick(forBullMQ, forFlowFabric)`. */
function row(firstCell, scenario) {
  for (const System of [OnBullMQ, OnFlowFabric]) {
    test(`${System.name}: ${firstCell}`, async (context) => {
      const system = new System();
      context.after(() => (system.release(), system.close()));
      await scenario(system, (theirs, ours) => (system.isBullMQ ? theirs : ours), context);
    });
  }
}

row("`queue.add`, `queue.addBulk`", async (system) => {
  await system.start();
  const inputs = ["a", "fail", "a"];
  const jobs = system.isBullMQ
    ? await system.queue.addBulk(inputs.map((data) => ({ name: "job", data })))
    : await system.task.submitMany(inputs.map((input) => ({ input })));
  deepEqual(await Promise.all(jobs.map((job) => system.outcome(job))), ["completed", "failed", "completed"]);
  await system.run("a", { delay: -1 });
  deepEqual(system.calls.sort(), ["a", "a", "a", "fail"]);
});

row("`attempts: 5`", async (system, pick) => {
  await system.start();
  for (const before of [0, 5]) {
    const job = await system.add("fail", pick({ attempts: 5 }, { retries: 4 }));
    if (!system.isBullMQ) {
      await system.pass(999);
      equal(system.calls.length, before + 1);
      await system.pass("15s");
    }
    deepEqual([await system.outcome(job), system.calls.length], ["failed", before + 5]);
  }
});

row("`priority`, where 1 starts first", async (system, pick) => {
  await system.start({ worker: { concurrency: 1 } });
  await system.add("block");
  await system.called(1);
  await system.add("low", { priority: pick(2, 1) });
  await system.add("none");
  for (const input of ["high", "fail"]) await system.add(input, { priority: pick(1, 2) });
  system.release();
  await system.called(5);
  deepEqual(system.calls.slice(1), pick(["none", "high", "fail", "low"], ["high", "fail", "low", "none"]));
});

/** Submits one ID while its job runs, after a completion and after a failure. Returns the inputs that were executed. */
async function repeatId(system, options) {
  const first = await system.add("block", options);
  await system.called(1);
  equal((await system.add("duplicate", options)).id, first.id);
  system.release();
  await system.outcome(first);
  for (const input of ["fail", "last"]) await system.run(input, options);
  return system.calls;
}

row("`jobId`", async (system, pick) => {
  await system.start();
  const options = pick({ jobId: "scan" }, { key: "scan", uniqueUntil: "30d" });
  deepEqual(await repeatId(system, options), ["block"]);
  if (system.isBullMQ) return;
  await system.run("a", { key: "default" });
  await system.pass("25h");
  const repeats = [await system.add("a", options), await system.add("a", { key: "default" })];
  deepEqual([repeats[0].existed, repeats[1].existed], [true, false]);
});

row("`jobId` with `removeOnComplete: true`", async (system, pick) => {
  await system.start({ task: { retention: "1s", failureRetention: "14d" } });
  const options = pick({ jobId: "scan", removeOnComplete: true }, { key: "scan", uniqueUntil: "resolved" });
  deepEqual(await repeatId(system, options), ["block", "fail"]);
  await (system.isBullMQ ? system.queue.remove("scan") : (await system.task.find("scan")).dismiss());
  for (const input of ["a", "b"]) {
    await system.run(input, options);
    await system.pass(pick(0, "1h"));
  }
  deepEqual(system.calls, ["block", "fail", "a", "b"]);
});

row("`jobId` with `removeOnComplete: true` and `removeOnFail: true`", async (system, pick) => {
  await system.start({ task: { retention: "1s" } });
  const theirs = { jobId: "scan", removeOnComplete: true, removeOnFail: true };
  deepEqual(await repeatId(system, pick(theirs, { key: "scan", uniqueUntil: "finished" })), ["block", "fail", "last"]);
});

row("`deduplication: { id }`", async (system, pick) => {
  await system.start();
  const options = pick({ deduplication: { id: "scan" } }, { key: "scan", uniqueUntil: "finished" });
  deepEqual(await repeatId(system, options), ["block", "fail", "last"]);
});

row("`deduplication: { id, ttl }`", async (system, pick) => {
  await system.start();
  const options = (id, ttl) => pick({ deduplication: { id, ttl } }, { key: id, uniqueUntil: ttl });
  deepEqual(await repeatId(system, options("long", 3_600_000)), ["block"]);
  await system.run("fail", options("short", 1000));
  await system.pass(1100);
  await system.run("later", options("short", 1000));
  deepEqual(system.calls, ["block", "fail", "later"]);
});

row("`deduplication` with `extend`, `replace` and a `delay`", async (system, pick) => {
  await system.start();
  const theirs = { delay: 2000, deduplication: { id: "doc", ttl: 2000, extend: true, replace: true } };
  const options = pick(theirs, { key: "doc", debounce: 2000 });
  for (const last of ["fail", "final"]) {
    const [, job] = await Promise.all([system.add("draft", options), system.add(last, options)]);
    await system.pass(2100);
    await system.outcome(job);
  }
  deepEqual(system.calls, ["fail", "final"]);
});

row("`UnrecoverableError`", async (system, pick) => {
  await system.start({ handler: () => Promise.reject(new (pick(UnrecoverableError, NonRetryable))("invalid")) });
  for (const input of ["a", "b"]) equal(await system.run(input, pick({ attempts: 5 }, { retries: 4 })), "failed");
  deepEqual(system.calls, ["a", "b"]);
});

row("`limiter`", async (system, pick) => {
  system.app?.limit("api", { per: { "1h": 2 } });
  await system.start(pick({ worker: { limiter: { max: 2, duration: 3_600_000 } } }, { task: { limits: ["api"] } }));
  await system.run("fail");
  for (const input of ["a", "b", "c", "d"]) await system.add(input);
  await system.called(2);
  await system.pass(500);
  deepEqual(system.calls, ["fail", "a"]);
  if (system.isBullMQ) {
    await system.queue.removeRateLimitKey(); // ends the window, which only a new worker notices at once
    system.start({ worker: { limiter: { max: 2, duration: 3_600_000 } } });
  }
  await system.pass(pick(500, "90m"));
  await system.called(4);
  deepEqual(system.calls.sort(), ["a", "b", "c", "fail"]);
});

row("A `Worker` with `concurrency`", async (system, pick, context) => {
  await system.start({ worker: { concurrency: 2, ...pick({}, { queues: ["job"] }) } });
  for (const input of ["fail", "block", "block", "third"]) await system.add(input);
  await system.called(3);
  if (system.isBullMQ) {
    const other = new OnBullMQ();
    context.after(() => other.close());
    other.start();
    await other.run("a");
  } else {
    const other = system.app.task("other", () => undefined);
    const worker = await system.app.worker({ queues: ["other"], concurrency: 1 });
    await other.run().finally(() => worker.stop());
  }
  equal(system.calls.length, 3);
  system.release();
  await system.called(4);
});

row("`FlowProducer`", async (system, pick, context) => {
  const collected = [];
  const children = async (job, inputs) =>
    system.isBullMQ ? Object.values(await job.getChildrenValues()) : job.all("parts", system.task, inputs);
  await system.start({
    handler: async (job, input) => (Array.isArray(input) ? collected.push((await children(job, input)).sort()) : input),
  });
  const flows = new FlowProducer({ connection });
  context.after(() => flows.close());
  const node = (data) => ({ name: "job", queueName: system.queue.name, data });
  const addParent = async (inputs) =>
    system.isBullMQ ? (await flows.add({ ...node(inputs), children: inputs.map(node) })).job : system.add(inputs);
  const broken = await addParent(["fail", "c"]);
  equal(await system.outcome(await addParent(["a", "b", "a"])), "completed");
  await system.pass(0);
  deepEqual([collected, await system.status(broken)], [[["a", "a", "b"]], pick("waiting-children", "failed")]);
  deepEqual(system.calls.filter((input) => !Array.isArray(input)).sort(), ["a", "a", "b", "c", "fail"]);
});

row("Job schedulers", async (system) => {
  // The first run fails, and the later ones stay unfinished.
  let started = 0;
  const isFirst = () => ++started === 1 && Promise.reject(new Error("provider down"));
  if (system.isBullMQ) {
    system.start({ worker: { concurrency: 3 }, handler: () => isFirst() || system.perform("block") });
    await system.queue.upsertJobScheduler("tick", { every: 86_400_000 });
    await system.called(1);
    await system.queue.upsertJobScheduler("tick", { every: 200 });
    await until(() => started >= 3);
    return equal(await system.queue.getJobSchedulersCount(), 1);
  }
  const handler = (task) => task.step("start", isFirst).then(() => task.sleep("busy", "150m"));
  await system.start({ task: { schedule: "every 1h" }, handler });
  const counts = [];
  for (const duration of [0, "1h", "1h", "1h", "1h", "1h"])
    counts.push(await system.pass(duration).then(() => started));
  deepEqual(counts, [0, 1, 2, 2, 2, 3]);
});

row("`removeOnComplete`, `removeOnFail`", async (system, pick) => {
  await system.start({ task: { retention: "1s", failureRetention: "14d" } });
  const jobs = [];
  for (const input of ["a", "fail", "a"]) jobs.push(await system.add(input, pick({ removeOnComplete: true }, {})));
  await system.pass(pick(0, "1h"));
  deepEqual(await Promise.all(jobs.map((job) => system.outcome(job))), ["removed", "failed", "removed"]);
  await jobs[1].retry();
  await system.called(4);
  const last = await system.add("fail", pick({ removeOnFail: true }, {}));
  await system.pass(pick(0, "15d"));
  equal(await system.outcome(last), "removed");
});

row("`job.updateProgress`, `job.log`", async (system, pick, context) => {
  async function report(job) {
    for (const progress of [NaN, { rows: 3 }, 110]) await job[pick("updateProgress", "progress")](progress);
    await job.log("imported");
    if ((job.attemptsMade ?? job.attempt) === 0) throw new Error("provider down");
  }
  if (system.isBullMQ) {
    system.start({ handler: report });
    const job = await system.add("a", { attempts: 2 });
    equal(await system.outcome(job), "completed");
    equal((await system.queue.getJob(job.id)).progress, 110);
    return deepEqual((await system.queue.getJobLogs(job.id)).logs, ["imported", "imported"]);
  }
  const app = new App("logs.db", { logger: { warn() {} } }); // a file, so that ff can read the log
  context.after(() => app.close());
  const task = app.task("report", { retries: 1 }, report);
  await app.worker();
  const run = await task.submit();
  await run.result();
  equal((await run.describe()).progress.percent, 100);
  match(execFileSync(process.env.FF, ["--url", "sqlite:logs.db", "tail", run.id], { encoding: "utf8" }), /imported/);
});
