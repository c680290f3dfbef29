// Graphile Worker, draining with its documented batch settings. It deletes finished jobs and stores no results.

import { Logger, makeWorkerUtils, run } from "graphile-worker";
import pg from "pg";
import { BATCH, CONCURRENCY, countEvents, handle, idleTasks, jobs, until, url } from "./workload.js";

const logger = new Logger(() => () => {});
const pgPool = new pg.Pool({ connectionString: url, max: 20 });
pgPool.on("error", console.error).on("connect", (client) => client.on("error", console.error));
const utils = await makeWorkerUtils({ pgPool, logger });
await utils.migrate();

const batching = { worker: { localQueue: { size: BATCH }, completeJobBatchDelay: 0, failJobBatchDelay: 0 } };
const taskList = { job: async (input) => void handle(input) };
for (const name of idleTasks(1)) taskList[name] = async () => {};
const startWorker = (concurrency, preset) =>
  run({ connectionString: url, concurrency, maxPoolSize: 20, noHandleSignals: true, logger, taskList, preset });
const isEmpty = async () => !(await pgPool.query("select from graphile_worker._private_jobs limit 1")).rowCount;

export default {
  submit: (input) => utils.addJob("job", input),
  submitBulk: (inputs) => utils.addJobs(inputs.map((payload) => ({ identifier: "job", payload }))),
  async drain(count) {
    const [, runner] = await Promise.all([countEvents(jobs, "started", count), startWorker(CONCURRENCY, batching)]);
    await until(isEmpty);
    await runner.stop();
  },
  listen: () => startWorker(8, {}),
};
