// FlowFabric, through the TypeScript SDK of this checkout. It stores every result, except with --no-history.
// The App gets the URL of the database, because its embedded server is quicker to reach than a separate ff-server.

import { ok, strictEqual } from "node:assert";
import {
  addSteps,
  BATCH,
  countEvents,
  handle,
  idleTasks,
  inFlight,
  inputOf,
  jobs,
  range,
  sum,
  url,
} from "./workload.js";

const CONCURRENCY = 2 * BATCH; // the worker executes one batch while the other commits
const { App } = await import(process.env.PEER_SDK);
const app = new App(url);
const history = process.env.PEER_HISTORY === "true";
const job = app.task("job", { history }, (_task, input) => handle(input));
const workflow = app.task("workflow", (task, start) => addSteps(start, (name, work) => task.step(name, work)));
const parent = app.task("parent", async (task, count) =>
  sum(await task.all("children", job, range(count).map(inputOf))),
);
for (const name of idleTasks(3)) app.task(name, () => {});
const runs = [];
let storedResults = 0;
const startWorker = () => app.worker({ concurrency: CONCURRENCY });

/** Without history, it checks that the job completed. The driver checks that each number was handled. */
async function resultOf([position, run]) {
  if (history) return run.result();
  const result = await run.result().catch((error) => strictEqual(error.code, "result_discarded"));
  // The last claim of the warm-up's worker can take runs and release them, after which they are stored in full.
  ok(result === undefined || ++storedResults <= CONCURRENCY, "the jobs stored their results despite history: false");
  return position;
}

export default {
  submit: async (input) => runs.push(await job.submit(input)),
  submitBulk: async (inputs) => runs.push(...(await job.submitMany(inputs.map((input) => ({ input }))))),
  async drain(count) {
    const [, worker] = await Promise.all([countEvents(jobs, "started", count), startWorker()]);
    await worker.stop(); // resolves once every result is stored
  },
  results: () => inFlight([...runs.entries()], resultOf),
  listen: startWorker,
  tenSteps: (start) => workflow.run(start),
  fanOut: (count) => parent.run(count),
};
