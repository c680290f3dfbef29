// A queue and its worker on BullMQ or on FlowFabric. Both record their calls, and take their own library's options.

import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { App, TestApp } from "flowfabric";

export const connection = { host: "127.0.0.1", port: Number(process.env.VALKEY_PORT) };

export async function until(condition) {
  const deadline = Date.now() + 240_000;
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`still false: ${condition}`);
    await sleep(20);
  }
}

class System {
  calls = [];
  #released = new Promise((resolve) => (this.release = resolve));

  /** The input says what the job does. `job` is BullMQ's job or FlowFabric's task. */
  async perform(input, job, handler) {
    this.calls.push(input);
    if (input === "block") await this.#released;
    if (input === "fail") throw new Error("provider down");
    return handler ? handler(job, input) : input;
  }

  called(count) {
    return until(() => this.calls.length >= count);
  }

  async run(input, options) {
    return this.outcome(await this.add(input, options));
  }

  async outcome(job) {
    await until(async () => ["completed", "failed", "removed"].includes(await this.status(job)));
    return this.status(job);
  }
}

export class OnBullMQ extends System {
  isBullMQ = true;
  queue = new Queue(crypto.randomUUID(), { connection });
  #workers = [];

  start({ handler, worker } = {}) {
    const process = (job) => this.perform(job.data, job, handler);
    this.#workers.push(new Worker(this.queue.name, process, { connection, ...worker }));
  }

  add(input, options) {
    return this.queue.add("job", input, options);
  }

  async status(job) {
    return (await job.getState()).replace("unknown", "removed");
  }

  pass(ms) {
    return sleep(ms);
  }

  async close() {
    await Promise.all(this.#workers.map((worker) => worker.close()));
    await this.queue.close();
  }
}

export class OnFlowFabric extends System {
  isBullMQ = false;
  app = new App("unused.db", { logger: { warn() {} } });

  async start({ handler, worker, task = {} } = {}) {
    this.task = this.app.task("job", task, (task, input) => this.perform(input, task, handler));
    this.clock = await TestApp.start(this.app, worker);
  }

  add(input, options) {
    return this.task.submit(input, options);
  }

  status(run) {
    return run.describe().then(
      ({ status }) => status,
      (error) => (error.code === "execution_not_found" ? "removed" : Promise.reject(error)),
    );
  }

  pass(duration) {
    return this.clock.advance(duration);
  }

  close() {
    return this.clock?.close();
  }
}
