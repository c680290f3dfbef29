import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";
import { App, BadValue, RequestRejected, RequestUnanswered, TestApp, TimeoutError } from "flowfabric";
import { z } from "zod";
import { gate, reaches, until } from "./helpers.js";

const timeout = "5m";
const newApp = () => new App("unused.db", { logger: { warn: () => undefined } });

async function startTestApp(context: TestContext, app: App): Promise<TestApp> {
  const started = await TestApp.start(app);
  context.after(() => started.close());
  return started;
}

test("a run replies, rejects and exposes until its wait times out", async (context) => {
  const app = newApp();
  const cart = app.task("cart", async (task) => {
    task.expose("total", 0);
    await task.step("load", () => task.expose("total", 1));
    await task.signal("add");
    for (let key = 0, total = 1; ; key++) {
      const request = await task.request("add", { key, timeout: "1h", schema: z.number() }).catch(() => undefined);
      if (!request) return total;
      if (request.value < 0) await request.reject("negative");
      else task.expose("total", (total += request.value));
      await request.reply(total);
    }
  });
  const clock = await startTestApp(context, app);
  const run = await cart.submit();
  await reaches(run, "awaiting_signal");
  assert.equal(await run.value("other"), undefined);
  await assert.rejects(run.value("other", { timeout: 10 }), TimeoutError);
  await assert.rejects(run.request("add", -1, { key: "a&b", timeout: 10 }), TimeoutError);
  await run.signal("add");
  await assert.rejects(run.request("add", -1, { key: "a&b", timeout }), {
    name: "RequestRejected",
    message: "negative",
  });
  assert.equal(await run.value("total"), 1);
  await assert.rejects(run.request("add", "many", { timeout }), RequestRejected);
  assert.equal(await run.request<number>("add", 5, { key: "five", timeout }), 6);
  assert.equal(await run.value<number>("total"), 6);

  const unanswered = assert.rejects(run.request("misspelled", 1, { timeout }), RequestUnanswered);
  const unset = run.value("other", { timeout });
  await clock.advance("1h");
  assert.deepEqual(await Promise.all([run.result(), unanswered, unset]), [6, undefined, undefined]);
  assert.equal(await run.request("add", 99, { key: "five" }), 6);
  await assert.rejects(app.run(run.id, { token: await run.token() }).value("total"), BadValue);
});

test("a bad request interrupts no step, and an unread request survives continueAsNew", async (context) => {
  const app = newApp();
  const validated = gate();
  const schema = z.number().refine((number) => (validated.open(), number > 0));
  let calls = 0;
  const busy = app.task("busy", async (task, isFirst: boolean) => {
    const asked = task.request("ask", { schema });
    if (!isFirst) return (await asked).reply("second");
    const work = task.step("work", () => (calls++, validated.opened.then(() => setTimeout(100))));
    await Promise.race([asked, work]);
    await task.signal("next");
    return task.continueAsNew(false);
  });
  await startTestApp(context, app);
  const run = await busy.submit(true);
  await until(() => calls);
  await assert.rejects(run.request("ask", 0, { timeout }), RequestRejected);
  const reply = run.request("ask", 1, { timeout });
  await until(async () => (await run.steps()).some(({ name, seq }) => name === "request ask" && seq));
  await run.signal("next");
  assert.deepEqual([await reply, calls], ["second", 1]);
});

test("rich values keep their types, and limits are checked", async (context) => {
  const app = newApp();
  const [name, tooLarge, date] = [`é/?% ${"n".repeat(122)}`, "v".repeat(65_535), new Date(7)];
  const echo = app.task("echo", { values: "rich", retries: 0 }, async (task) => {
    const request = await task.request<Date>(name);
    assert.throws(() => task.expose(name, tooLarge), BadValue);
    for (let count = 0; count < 100; count++) task.expose(count ? String(count) : name, request.value);
    assert.throws(() => task.expose("one too many", 1), BadValue);
    await assert.rejects(request.reply(tooLarge), BadValue);
    await request.reply(request.value);
  });
  await startTestApp(context, app);
  const run = await echo.submit();
  await assert.rejects(run.request(`${name}n`), BadValue);
  await assert.rejects(run.request(name, tooLarge), BadValue);
  await assert.rejects(run.request(name, 1, { key: "k".repeat(257) }), BadValue);
  assert.deepEqual([await run.request(name, date, { timeout }), await run.value(name)], [date, date]);
});
