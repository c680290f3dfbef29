// A bad item, value or branch fails only its own work, and many callers need only a few resources.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { App, Client, NonRetryable, TestApp } from "flowfabric";
import { gate, temporaryFolder, until } from "./helpers.js";

const logger = { warn() {} };

function openApp(context: TestContext): App {
  context.after(() => app.close()); // before the folder is removed
  const app = new App(join(temporaryFolder(context), "app.db"), { logger });
  return app;
}

async function clientOf(app: App, fetcher: typeof fetch): Promise<Client> {
  const { origin, hash } = new URL(await app.consoleUrl());
  return new Client(origin, { token: hash.replace("#token=", ""), fetch: fetcher, logger });
}

test("a permanent error of a batch is final only for an item that ran alone", async (context) => {
  const app = openApp(context);
  let timesAlone = 0;
  const parse = app.batch("parse", { size: 4, wait: "1h", retries: 9, backoff: [1] }, (_task, items: number[]) => {
    if (items.join() === "2") timesAlone++;
    if (items.includes(2)) throw new NonRetryable("bad item");
  });
  await app.worker();
  const outcomes = await Promise.all([0, 1, 2, 3].map((item) => parse.run(item).catch(() => "failed")));
  assert.deepEqual([outcomes.map((outcome) => outcome === "failed"), timesAlone], [[false, false, true, false], 1]);
});

test("a step beside a failed branch is saved, and its branch starts nothing new", async (context) => {
  const app = openApp(context);
  const [effects, failing] = [[] as string[], gate()];
  let isInStock = false;
  const order = app.task("order", async (task) => {
    const charge = () => failing.opened.then(() => setImmediate()).then(() => effects.push("charged"));
    const shipped = task.step("charge", charge).then(() => task.step("ship", () => effects.push("shipped")));
    await Promise.all([shipped, task.step("reserve", () => assert.ok(isInStock, "sold out"))]).finally(failing.open);
  });
  await app.worker({ grace: "1h" });
  const run = await order.submit();
  await assert.rejects(run.result(), { name: "RunFailed" });
  assert.deepEqual(effects, ["charged"]);
  isInStock = true;
  await run.retry();
  await run.result();
  assert.deepEqual(effects, ["charged", "shipped"]);
});

test("a step beside a failed branch is abandoned after the grace period", async (context) => {
  const app = openApp(context);
  const order = app.task("order", (task) =>
    Promise.all([task.step("hang", () => gate().opened), task.step("reserve", () => assert.fail("sold out"))]),
  );
  await app.worker({ grace: 10 });
  await assert.rejects(order.run(), { name: "RunFailed" });
});

test("a failure is reported before the run's timeout, even if another step is still running", async (context) => {
  const app = new App("unused.db", { logger });
  const order = app.task("order", { timeout: "1s" }, (task) =>
    Promise.all([task.step("hang", () => gate().opened), task.step("reserve", () => assert.fail("sold out"))]),
  );
  const store = await TestApp.start(app, { grace: "1h" }); // its clock is stopped, so a slow machine can't time out
  context.after(() => store.close());
  await assert.rejects(order.run(), /sold out/);
});

test("a signal that is too deep for JSON.stringify doesn't crash the worker", async (context) => {
  const app = openApp(context);
  const count = app.task("count", async (task) => (await task.signal<unknown[]>("list")).length);
  const run = await count.submit();
  const client = await clientOf(app, (url, init) =>
    fetch(url, { ...init, body: "[".repeat(30_000) + "]".repeat(30_000) }),
  );
  await client.run(run.id).signal("list");
  await app.worker();
  assert.equal(await run.result(), 1);
});

test("submissions are split to fit the body limit of a proxy", async (context) => {
  const limited: typeof fetch = async (url, init) =>
    String(init?.body).length > 10_000 ? new Response("<html>", { status: 413 }) : fetch(url, init);
  const index = (await clientOf(openApp(context), limited)).remote("index");
  const outcomes = await Promise.allSettled([6000, 6000, 20_000, 6000].map((size) => index.submit("x".repeat(size))));
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ["fulfilled", "fulfilled", "rejected", "fulfilled"],
  );
});

test("waiting results share connections, and slow runs don't hide a finished one", async (context) => {
  let [open, most] = [0, 0];
  const app = openApp(context);
  const client = await clientOf(app, (url, init) => {
    most = Math.max(most, ++open);
    return fetch(url, init).finally(() => open--);
  });
  const [slow, fast] = [await client.remote("slow").submit(null), await client.remote("fast").submit(null)];
  const waiting = Promise.all(Array.from({ length: 330 }, () => slow.result()));
  await until(() => most >= 288);
  app.task("fast", () => 1);
  await app.worker();
  assert.equal(await fast.result(), 1);
  app.task("slow", () => 2);
  assert.deepEqual([new Set(await waiting), most], [new Set([2]), 288]);
});
