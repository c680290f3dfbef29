// pg-boss, with a queue and a worker for each task. Two workers drain in burst mode, and a batch shares one result.
// NOTIFY serializes commits, so the measured queue uses it only for the latency.

import { PgBoss } from "pg-boss";
import { BATCH, countEvents, handle, idleTasks, jobs, retentionSeconds, url } from "./workload.js";

const options = { connectionString: url, max: 20, useListenNotify: true, openTelemetry: { enabled: false } };
// pg-boss deletes old jobs once a day by default. With this setting, its supervisor does so every minute.
if (retentionSeconds) options.maintenanceIntervalSeconds = 30;
const boss = new PgBoss(options);
await boss.on("error", console.error).on("warning", console.error).start();
await boss.createQueue("jobs", retentionSeconds ? { deleteAfterSeconds: retentionSeconds } : {});
for (const name of idleTasks(1)) {
  await boss.createQueue(name, { notify: true }); // its worker then polls only every 30 s
  await boss.work(name, async () => {});
}

const batching = { batchSize: BATCH, localConcurrency: 2, burstWhenBatchFull: true };
const handleBatch = async (batch) => batch.forEach((job) => handle(job.data));
const toJob = (data) => ({ data });

export default {
  submit: (input) => boss.send("jobs", input),
  submitBulk: (inputs) => boss.insert("jobs", inputs.map(toJob)),
  async drain(count) {
    await Promise.all([countEvents(jobs, "started", count), boss.work("jobs", batching, handleBatch)]);
    await boss.offWork("jobs", { wait: true }); // resolves once every batch is completed
  },
  async results() {
    const { rows } = await boss
      .getDb()
      .executeSql("select data from pgboss.job where name = 'jobs' and state = 'completed'");
    return rows.map(({ data }) => data.number);
  },
  async listen() {
    await boss.updateQueue("jobs", { notify: true });
    await boss.work("jobs", async ([job]) => handle(job.data));
  },
};
