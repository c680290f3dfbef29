// The workers of a process share one heartbeat thread and one set of listeners.

import assert from "node:assert/strict";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import type { Worker as Thread } from "node:worker_threads";
import { App } from "flowfabric";
import { Pulse } from "../src/runtime/health.js";
import { startHeartbeat } from "../src/runtime/heartbeat.js";
import { startProxy, temporaryFolder, until } from "./helpers.js";

test("the first worker adds the thread and the listeners, and the last one removes them", async (context) => {
  const threads: Thread[] = [];
  process.on("worker", (thread) => threads.push(thread));
  const events = ["SIGTERM", "SIGINT", "unhandledRejection"];
  const before = events.map((name) => process.listenerCount(name));
  const added = () => events.map((name, index) => process.listenerCount(name) - before[index]!);
  const app = new App(join(temporaryFolder(context), "queues.db"));
  context.after(() => app.close());
  const tasks = Array.from({ length: 12 }, (_, index) => app.task(`queue-${index}`, () => index));
  const workers = await Promise.all(tasks.map(({ name }) => app.worker({ queues: [name] })));
  assert.deepEqual([added(), threads.length], [[1, 1, 1], 1]);
  await Promise.all(workers.slice(0, -1).map((worker) => worker.stop()));
  assert.deepEqual([added(), await tasks[11]!.run()], [[1, 1, 1], 11]);
  await app.close();
  assert.deepEqual([added(), threads[0]!.threadId], [[0, 0, 0], -1]);
});

test("stopping a worker ends only its own heartbeats", async (context) => {
  const seen: string[] = [];
  const url = await startProxy(async (request) => {
    const { worker, leases } = (await json(request)) as { worker: string; leases: string[] };
    seen.push(`${worker} ${leases.join()}`);
    return JSON.stringify({ register: worker === "b" });
  });
  const notified = new Set<string>();
  const [first] = ["a", "b"].map((name) => {
    const heartbeat = startHeartbeat(name, 150, new Pulse(), false).on("message", () => notified.add(name));
    context.after(() => heartbeat.terminate());
    heartbeat.postMessage({ address: { host: "127.0.0.1", port: new URL(url).port, path: "" }, leases: [name] });
    return heartbeat;
  });
  await until(() => seen.includes("a a"));
  await first!.terminate();
  seen.length = 0;
  await until(() => seen.length >= 10 && seen.slice(-10).every((entry) => entry === "b b"));
  assert.deepEqual([...notified], ["b"]);
});
