// The driver for the worker rules of sdk/conformance.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { App, type Schema, Snooze, type Task } from "flowfabric";

type CallOptions = { emits?: number; spawns?: boolean; freeze?: boolean };
interface StepEntry extends CallOptions {
  step: string;
  at_most_once?: boolean;
  cleanup?: boolean;
  timeout_ms?: number;
  retries?: number;
  limits?: string[];
  unstorable?: boolean;
  catch?: boolean;
}
type Entry =
  | StepEntry
  | ({ call: string } & CallOptions)
  | { children: number; script: Entry[] }
  | { try: Entry[]; finally: Entry[] }
  | { signal: string }
  | { all: Entry[][] };

const { FF_URL = "", REPLIES = "", ISOLATED, SLOTS, LEASE_S, GRACE_MS, QUEUE: queue } = process.env;
export const app = new App(FF_URL);
const report = (message: object) => process.stdout.write(`${JSON.stringify(message)}\n`);
const validate = (value: unknown) =>
  Number.isInteger(value) ? { value } : { issues: [{ message: "not an integer" }] };
const integer = { "~standard": { version: 1, vendor: "rules", validate } } as Schema;

async function call(task: Task, name: string, options: CallOptions, key?: string): Promise<unknown> {
  const { emits = 0, spawns, freeze } = options;
  for (let count = 0; count < emits; count++) task.emit("x".repeat(1000));
  const startSleeper = (detached: boolean) => spawn("sleep", ["600"], { detached, stdio: "ignore" }).pid;
  const path = `${REPLIES}/${crypto.randomUUID()}`;
  const pids = [process.pid, ...(spawns ? [false, true].map(startSleeper) : [])];
  report({ run: task.id, name, call: path, pids, idempotency_key: key });
  while (!existsSync(path) && existsSync(REPLIES)) {
    if (freeze) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    else await setTimeout(20);
  }
  const reply = JSON.parse(readFileSync(path, "utf8")) as { value?: unknown; error?: string; snooze_ms?: number };
  if (reply.snooze_ms !== undefined) throw new Snooze(reply.snooze_ms);
  if (reply.error !== undefined) throw new Error(reply.error);
  return reply.value;
}

async function step(task: Task, entry: StepEntry): Promise<void> {
  const { step: name, at_most_once: atMostOnce, timeout_ms: timeout, cleanup, retries, limits } = entry;
  const work = async ({ idempotencyKey }: { idempotencyKey: string }) => {
    const value = await call(task, name, entry, idempotencyKey);
    return entry.unstorable ? new Response() : value;
  };
  await task.step(name, work, { atMostOnce, timeout, cleanup, retries, limits }).catch((error: unknown) => {
    if (!entry.catch) throw error;
  });
}

async function runChildren(task: Task, length: number, script: Entry[]): Promise<void> {
  const inputs = Array.from({ length }, () => ({ script }));
  await task.all("children", rules, inputs, { concurrency: 1, queue });
}

async function play(task: Task, { script }: { script: unknown }): Promise<void> {
  for (const entry of script as Entry[]) {
    if ("step" in entry) await step(task, entry);
    else if ("call" in entry) await call(task, entry.call, entry);
    else if ("children" in entry) await runChildren(task, entry.children, entry.script);
    else if ("try" in entry)
      await play(task, { script: entry.try }).finally(() => play(task, { script: entry.finally }));
    else if ("signal" in entry) await task.signal(entry.signal, { schema: integer });
    else await Promise.all(entry.all.map((script) => play(task, { script })));
  }
}

app.limit("single", { running: 1 });
const isolation = ISOLATED ? "process" : undefined;
const rules = app.task("rules", { queue, isolation }, play);
app.task("concurrent_rules", { queue, isolation }, play);
app.task("timed_rules", { queue, isolation, timeout: "1h" }, play);
app.onFailure(({ runId, error, willRetry }) => report({ run: runId, failure: String(error), will_retry: willRetry }));

const module = fileURLToPath(import.meta.url);
if (process.argv[1] && realpathSync(process.argv[1]) === module) {
  const settings = { concurrency: Number(SLOTS), lease: Number(LEASE_S) * 1000, grace: Number(GRACE_MS), module };
  const worker = await app.worker({ ...settings, useFullGrace: "FULL_GRACE" in process.env });
  await Promise.race([worker.stopped, once(process.stdin.resume(), "end")]); // The input ends if the harness is gone.
  process.exit();
}
