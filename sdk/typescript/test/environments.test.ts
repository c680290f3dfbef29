// The SDK under bundlers, hot reloads, edge runtimes and outages.

import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import * as sdk from "flowfabric";
import { AlreadyAnswered, App, Client, RunNotFound, TestApp } from "flowfabric";
import { collect, gate, reaches, temporaryFolder, until } from "./helpers.js";

const require = createRequire(import.meta.url);
const URL = "http://127.0.0.1:1"; // never opened, because each client has a fetch of its own

test("a second copy of the SDK shares the error classes and the current step", async (context) => {
  const folder = temporaryFolder(context);
  cpSync(dirname(require.resolve("flowfabric")), folder, { recursive: true });
  const copy = require(join(folder, "index.js")) as typeof sdk;
  assert.notEqual(copy.NonRetryable, sdk.NonRetryable);
  const app = new App("unused.db", { logger: { warn() {} } });
  const seen: unknown[] = [];
  const charge = () => {
    seen.push(copy.currentStep()?.name);
    throw new copy.NonRetryable("declined");
  };
  const pay = app.task("pay", { retries: 3, backoff: [0] }, (task) => task.step("charge", charge));
  const store = await TestApp.start(app);
  context.after(() => store.close());
  await assert.rejects(pay.run(), (error) => error instanceof copy.RunFailed && !(error instanceof copy.StepFailed));
  assert.deepEqual(seen, ["charge"]);
  class Declined extends sdk.NonRetryable {}
  assert.ok(new Declined("") instanceof Declined && !(new sdk.NonRetryable("") instanceof Declined));
});

test("a reloaded module replaces its tasks, and another module causes a warning", async (context) => {
  const folder = temporaryFolder(context);
  const warnings: string[] = [];
  const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
  async function load(file: string, edition: number) {
    writeFileSync(join(folder, file), `export default (app) => { app.task("send", () => ${edition}); };`);
    (await import(`${pathToFileURL(join(folder, file))}?${edition}`)).default(app);
  }
  await load("mail.mjs", 1);
  await load("mail.mjs", 2);
  assert.equal(warnings.length, 0);
  await load("payouts.mjs", 3);
  assert.match(warnings.join(), /"send" of .*payouts\.mjs replaces the one of .*mail\.mjs\./);
  app.task("twice", () => 1);
  assert.throws(() => app.task("twice", () => 2), /"twice" is already defined in .*environments/);
  assert.deepEqual([...app.tasks.keys()], ["send", "twice"]);
});

test("in an edge runtime, a submission doesn't wait for that of another request", async (context) => {
  const { any } = AbortSignal;
  Object.assign(globalThis, { EdgeRuntime: "test" });
  Object.assign(AbortSignal, { any: undefined });
  context.after(() => (Reflect.deleteProperty(globalThis, "EdgeRuntime"), Object.assign(AbortSignal, { any })));
  const sizes: number[] = [];
  const fetch: typeof globalThis.fetch = async (_url, init) => {
    if (!init?.body) return Response.json({ status: "completed", result: "done" });
    const { runs } = JSON.parse(String(init.body)) as { runs: unknown[] };
    if (sizes.push(runs.length) === 1) await gate().opened; // the runtime has dropped this request
    return Response.json({ runs: runs.map(() => ({ id: "1.run" })) });
  };
  const greet = new Client(URL, { fetch }).remote("greet");
  void greet.submit(1);
  await until(() => sizes.length === 1);
  const [run] = await greet.submitMany([{ input: 2 }, { input: 3 }]);
  assert.deepEqual(sizes, [1, 2]);
  assert.equal(await run?.result({ timeout: "1h", signal: new AbortController().signal }), "done");
});

test("a programming error is not retried as an outage", async () => {
  const client = new Client(URL, { fetch: () => Promise.reject(new TypeError("agent.open is not a function")) });
  await assert.rejects(client.remote("greet").submit(1), TypeError);
});

test("the timeout of result holds while the server is down or silent", async () => {
  const refused = new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED") });
  const down = new Client(URL, { fetch: () => Promise.reject(refused) });
  await assert.rejects(down.run("1.run").result({ timeout: 0 }), { name: "TimeoutError", message: /ECONNREFUSED/ });
  const silent = new Client(URL, { fetch: () => new Promise(() => undefined) });
  await assert.rejects(silent.run("1.run").result({ timeout: 0 }), { name: "TimeoutError" });
});

test("submit takes a signal and a date, and a run reports its input and typed errors", async (context) => {
  const app = new App("unused.db");
  const ask = app.task("ask", async (task, question: string) => {
    await task.approval("ship", question);
    await task.signal("never");
  });
  const store = await TestApp.start(app);
  context.after(() => store.close());
  const controller = new AbortController();
  const aborted = ask.submit("aborted", { signal: controller.signal });
  controller.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  await assert.rejects(ask.submit("invalid", { delay: new Date(NaN) }), { field: "delay" });
  const later = await ask.submit("later", { delay: new Date(Date.now() + 86_400_000) });
  assert.equal((await later.describe()).status, "scheduled");
  const run = await ask.submit("Ship it?", { delay: new Date(0) });
  assert.equal((await collect(app.runs())).length, 2);
  assert.equal(await run.input(), "Ship it?");
  await reaches(run, "awaiting_approval");
  await run.approve("ship");
  await assert.rejects(run.reject("ship"), AlreadyAnswered);
  await assert.rejects(app.run("unknown").describe(), RunNotFound);
});

test("an aborted submission is not resent", async () => {
  const controller = new AbortController();
  let attempts = 0;
  const fetch = () => {
    controller.abort();
    return Promise.resolve(
      Response.json({ runs: [{ id: "run", status: "queued" }] }, { status: ++attempts === 1 ? 503 : 200 }),
    );
  };
  const job = new Client(URL, { fetch }).remote<null, null>("job");
  await assert.rejects(job.submit(null, { signal: controller.signal }), { name: "AbortError" });
  await job.submit(null);
  assert.equal(attempts, 2);
});
