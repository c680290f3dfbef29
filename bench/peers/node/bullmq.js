// BullMQ on its Redis or PostgreSQL backend. It stores every result. Tasks are named jobs in one queue.

import { createPostgresBackend, Queue, runMigrations, Worker } from "bullmq";
import pg from "pg";
import { CONCURRENCY, countEvents, handle, idleTasks, retentionSeconds, url } from "./workload.js";

let connection = { host: "127.0.0.1", port: Number(new URL(url).port), maxRetriesPerRequest: null };
let backend;
if (url.startsWith("postgres")) {
  const client = new pg.Client(url);
  await client.connect();
  await runMigrations(client);
  await client.end();
  [connection, backend] = [{ connectionString: url, max: 20 }, createPostgresBackend];
}
const queue = new Queue("jobs", { connection }, backend);
const tasks = Object.fromEntries(["job", ...idleTasks(1)].map((name) => [name, handle]));
const options = { connection, concurrency: CONCURRENCY };
if (retentionSeconds) options.removeOnComplete = { age: retentionSeconds };
const startWorker = () => new Worker("jobs", async (job) => tasks[job.name](job.data), options, backend);

export default {
  submit: (input) => queue.add("job", input),
  submitBulk: (inputs) => queue.addBulk(inputs.map((data) => ({ name: "job", data }))),
  async drain(count) {
    const worker = startWorker();
    await countEvents(worker, "completed", count);
    await worker.close();
  },
  results: async () => (await queue.getJobs("completed")).map((job) => job.returnvalue),
  listen: () => startWorker().waitUntilReady(),
};
