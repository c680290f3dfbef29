// The driver for the scenarios of sdk/conformance.

import { appendFileSync, existsSync, statSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { App, StepFailed, type Task, type TaskHandle, TimeoutError } from "flowfabric";
import { z } from "zod";

type Entry =
  | { check: string; script: Entry[] }
  | { schedule: string; name: string; cron: string }
  | { unschedule: string; name: string }
  | { step: string; value?: unknown; gate?: boolean; fails?: string }
  | { sleep: string; ms: number }
  | { expose: string; number: number }
  | { request: string; key: string; ms: number }
  | { publish: string; subject?: string; data?: unknown }
  | { listen: string; subject?: string; ms: number }
  | { signal: string; ms: number }
  | { receive: string; signals: string[]; renamed?: string[]; requests: string[]; count: number; ms: number }
  | { calls: string; keys: (string | null)[]; script: Entry[] }
  | { webhooks: string; keys: string[] }
  | { timed_child: string; queue: string; start_at: number; expires_ms: number }
  | { children: string; count: number; script: Entry[] };

const { FF_URL = "", EFFECTS = "", LEASE_S } = process.env;
const app = new App(FF_URL, { logger: { warn: () => undefined } });

async function happen(entry: Extract<Entry, { step: string }>): Promise<unknown> {
  appendFileSync(EFFECTS, `${entry.step}\n`);
  while (entry.gate && !existsSync(`${EFFECTS}.${entry.step}`)) await setTimeout(10);
  if (entry.fails) throw new Error(entry.fails);
  return entry.value;
}

async function serve(task: Task, { request: name, key, ms }: Extract<Entry, { request: string }>): Promise<number> {
  const request = await task.request(name, { key, timeout: ms, schema: z.number() });
  await (request.value ? request.reply(2 * request.value) : request.reject("zero"));
  return request.value;
}

async function receive(task: Task, entry: Extract<Entry, { receive: string }>): Promise<unknown[]> {
  const withSchemas = (names: string[]) => Object.fromEntries(names.map((name) => [name, z.number()]));
  const hasEffects = statSync(EFFECTS, { throwIfNoEntry: false })?.size;
  const signals = withSchemas(hasEffects && entry.renamed ? entry.renamed : entry.signals);
  const requests = withSchemas(entry.requests);
  const received = [];
  for (let key = 0; key < entry.count; key++) {
    const message = await task.receive(entry.receive, { signals, requests, key, timeout: entry.ms });
    if ("reply" in message) await (message.value ? message.reply(2 * message.value) : message.reject("zero"));
    received.push([message.name, message.value]);
  }
  return received;
}

async function requestWithStart({ calls: key, keys, script }: Extract<Entry, { calls: string }>): Promise<unknown[]> {
  const replies = [];
  for (const [index, requestKey] of keys.entries()) {
    const options = { key, input: { script }, requestKey: requestKey ?? undefined, timeout: 3_600_000 };
    replies.push(await play.requestWithStart("ask", index + 1, options));
  }
  return replies;
}

/** Each receiver finishes before the next delivery. */
async function deliver(key: string, signalKeys: string[]): Promise<unknown[]> {
  const input = { script: [{ signal: "hook", ms: 3_600_000 }] };
  const results = [];
  for (const [index, signalKey] of signalKeys.entries()) {
    results.push(await (await play.signalWithStart("hook", index, { key, input, signalKey })).result());
  }
  return results.flat();
}

async function check(run: string, script: Entry[]): Promise<unknown> {
  const next = new App(FF_URL);
  next.task("play", async (task) => {
    for (const entry of script) await perform(task, entry);
  });
  const [result] = await next.check({ run });
  return [result!.verdict, result!.step ?? null];
}

async function schedule(name: string, cron: string): Promise<unknown> {
  await app.schedule(name, cron, play, { script: [] });
  const listed = [];
  for await (const one of app.schedules({ task: play })) listed.push([one.name, one.cron]);
  return listed;
}

async function perform(task: Task, entry: Entry): Promise<unknown> {
  if ("check" in entry) return task.step(entry.check, () => check(task.id, entry.script));
  if ("schedule" in entry) return task.step(entry.schedule, () => schedule(entry.name, entry.cron));
  if ("unschedule" in entry) return task.step(entry.unschedule, () => app.unschedule(entry.name));
  try {
    if ("step" in entry) return await task.step(entry.step, () => happen(entry));
    if ("receive" in entry) return await receive(task, entry);
    if ("calls" in entry) return await task.step(entry.calls, () => requestWithStart(entry));
    if ("webhooks" in entry) return await task.step(entry.webhooks, () => deliver(entry.webhooks, entry.keys));
    if ("timed_child" in entry) {
      const options = { queue: entry.queue, startAt: new Date(entry.start_at), expires: entry.expires_ms };
      return await task.run(entry.timed_child, play, { script: [] }, options);
    }
    if ("sleep" in entry) return await task.sleep(entry.sleep, entry.ms);
    if ("expose" in entry) return task.expose(entry.expose, entry.number);
    if ("request" in entry) return await serve(task, entry);
    if ("publish" in entry) {
      return await task.step(entry.publish, async (step) => {
        await app.publish(entry.publish, entry.data, { subject: entry.subject, key: step.idempotencyKey });
      });
    }
    if ("listen" in entry) return await task.listen(entry.listen, { subject: entry.subject, timeout: entry.ms });
    if ("signal" in entry) return await task.signal(entry.signal, { timeout: entry.ms });
  } catch (error) {
    if (error instanceof StepFailed) return "failed";
    if (error instanceof TimeoutError) return "timeout";
    throw error;
  }
  const inputs = Array.from({ length: entry.count }, () => ({ script: entry.script }));
  return task.all(entry.children, play, inputs);
}

const play: TaskHandle<{ script: Entry[] }> = app.task(
  "play",
  { retries: 3, on: "play.requested", cancelOn: "play.cancelled" },
  async (task, input: { script: unknown }) => {
    const results = [];
    for (const entry of input.script as Entry[]) results.push((await perform(task, entry)) ?? null);
    return results;
  },
);

await app.worker({ lease: Number(LEASE_S) * 1000, grace: "1s" });
