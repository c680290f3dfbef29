// Submissions, events and signals that a handler sends outside steps.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Snooze } from "flowfabric";
import { collect, startApp } from "./helpers.js";

const KEYS = [["k1", "1a".repeat(32)]] as const;

for (const encryptionKeys of [undefined, KEYS]) {
  test(`a replay repeats no call, and gets the same results: ${encryptionKeys ? "encrypted" : "plain"}`, async (context) => {
    const { app, clock, warnings } = await startApp(context, { encryptionKeys });
    const [received, results] = [[] as string[], new Set<string>()];
    const mail = app.task(
      "mail",
      { on: "paid" },
      (_task, { to }: { to: string; at?: string }) => void received.push(to),
    );
    const cart = app.task("cart", async (task) => {
      await task.sleep("open", "1w");
      return task.signals("add");
    });
    let invocations = 0;
    const order = app.task("order", async (task) => {
      const at = new Date(Date.now() + invocations++).toISOString();
      const runs = [await mail.submit({ to: "stamped", at }), await mail.submit({ to: "keyed" }, { key: "7" })];
      runs.push(...(await mail.submitMany([{ input: { to: "bulk" } }, { input: { to: "bulk" } }])));
      const receiver = await cart.signalWithStart("add", "tea", { key: "ann", input: undefined });
      await receiver.signal("add", "milk");
      results.add([...runs.map(({ id }) => id), receiver.id, await app.publish("paid", { to: "event" })].join());
      for (const key of [1, 2]) await task.sleep("pause", "2d", { key });
    });
    const run = await order.submit();
    await clock.advance("8d");
    await run.result();
    assert.deepEqual(
      [received.sort(), results.size, invocations],
      [["bulk", "bulk", "event", "keyed", "stamped"], 1, 3],
    );
    assert.deepEqual([await (await cart.find("ann"))!.result(), warnings], [["tea", "milk"], []]);
  });
}

test("a loop sends its new rows, and a single call with another input fails the run", async (context) => {
  const { app, clock } = await startApp(context);
  const sent: string[] = [];
  const mail = app.task("mail", (_task, to: string) => void sent.push(to));
  const rows: Record<string, string[][]> = {
    loop: [
      ["a", "b"],
      ["c", "b", "a"],
    ],
    single: [["x"], ["y"]],
  };
  const notify = app.task("notify", { retries: 3 }, async (task, name: string) => {
    for (const to of rows[name]!.shift()!) await mail.submit(to).catch(String);
    await task.sleep("pause", "1m");
  });
  const [loop, single] = [await notify.submit("loop"), await notify.submit("single")];
  await clock.advance("1h");
  await loop.result();
  await assert.rejects(single.result(), /"submit mail" has another input.*Pass a key/);
  assert.deepEqual(sent.sort(), ["a", "b", "c", "x"]);
});

test("calls after the last step are sent, and a retry or a snooze doesn't repeat them", async (context) => {
  const { app, clock } = await startApp(context);
  const ping = app.task("ping", () => {});
  const errors = [new Error("down"), new Snooze("1m")];
  const work = app.task("work", { retries: 1 }, async (task) => {
    await task.step("import", () => 1);
    await ping.submit();
    await ping.submit();
    const error = errors.shift();
    if (error) throw error;
  });
  const run = await work.submit();
  await clock.advance("1h");
  await run.result();
  assert.deepEqual([(await collect(app.runs({ task: "ping" }))).length, (await run.steps()).length], [2, 1]);
});

test("a call that is in flight delays the suspension", async (context) => {
  const { app, clock } = await startApp(context);
  const ping = app.task("ping", () => {});
  let submissions = 0;
  app.use(async ({ kind, task }, next) => {
    await next();
    if (kind === "submit" && task === "ping") await new Promise((resolve) => setTimeout(resolve, 100, submissions++));
  });
  const run = await app
    .task("work", (task) => Promise.all([task.sleep("pause", "1m"), ping.submit()]).then(() => 1))
    .submit();
  await clock.advance("1h");
  assert.deepEqual([await run.result(), submissions], [1, 1]);
});

test("a call that is in flight when another branch throws is not repeated", async (context) => {
  const { app, clock } = await startApp(context);
  const ping = app.task("ping", () => {});
  const work = app.task("work", { retries: 1 }, async (task) => {
    await task.step("import", () => 1);
    await Promise.all([ping.submit(), task.attempt === 0 && Promise.reject(new Error("down"))]);
  });
  const run = await work.submit();
  await clock.advance("1h");
  await run.result();
  assert.equal((await collect(app.runs({ task: "ping" }))).length, 1);
});

test("the calls of a step's middleware are not taken for the handler's", async (context) => {
  const { app, clock } = await startApp(context);
  const audit = app.task("audit", () => {});
  app.use(({ kind }, next) => (kind === "step" ? audit.submit().then(next) : next()));
  const work = app.task("work", async (task) => {
    await task.step("before", () => 1);
    await task.sleep("pause", "1m");
    await task.step("after", () => 2);
  });
  await work.submit();
  await clock.advance("1h");
  assert.equal((await collect(app.runs({ task: "audit" }))).length, 2);
});

test("check sends nothing, and the records' name is reserved", async (context) => {
  const { app, clock } = await startApp(context);
  const ping = app.task("ping", () => {});
  let pings = 1;
  const work = app.task("work", async (task) => {
    for (let count = 0; count < pings; count++) await ping.submit();
    await task.signal("go");
  });
  await work.submit();
  await clock.advance();
  pings = 2;
  assert.deepEqual(
    (await app.check()).map(({ verdict }) => verdict),
    ["ok"],
  );
  assert.equal((await collect(app.runs({ task: "ping" }))).length, 1);
  await assert.rejects(app.task("reserved", (task) => task.step("recorded calls", () => 1)).run(), /is reserved/);
});

const START = Date.now();
const HOUR_MS = 3_600_000;
const CHANGES: [name: string, extra: (invocation: number) => object, status: string][] = [
  ["a distant date", (invocation) => ({ expires: new Date(START + (200 + invocation) * HOUR_MS) }), "completed"],
  ["an old and a current time", () => ({ created: START, sent: Date.now() }), "completed"],
  ["a new field", (invocation) => (invocation > 0 ? { locale: "en" } : {}), "completed"],
  ["a random token", () => ({ token: crypto.randomUUID() }), "failed"],
];
for (const [name, extra, status] of CHANGES) {
  test(`a replay repeats neither of two calls whose inputs have ${name}`, async (context) => {
    const { app, clock } = await startApp(context);
    const sent: string[] = [];
    const mail = app.task("mail", (_task, { to }: { to: string }) => void sent.push(to));
    let invocation = 0;
    const invite = app.task("invite", async (task) => {
      const later = Date.now() + 2 * HOUR_MS * invocation;
      const now = context.mock.method(Date, "now", () => later);
      const submitted = mail.submitMany(["ann", "bob"].map((to) => ({ input: { to, ...extra(invocation) } })));
      now.mock.restore();
      invocation++;
      await submitted;
      await task.sleep("pause", "1m");
    });
    const run = await invite.submit();
    await clock.advance("1h");
    assert.deepEqual([(await run.describe()).status, sent.sort()], [status, ["ann", "bob"]]);
  });
}

test("a call with a timestamp isn't repeated after a deploy inserts a step before it", async (context) => {
  const { app, clock } = await startApp(context);
  let invocations = 0;
  const stamps: number[] = [];
  const mail = app.task("mail", (_task, at: number) => void stamps.push(at));
  const work = app.task("work", async (task) => {
    if (invocations++ > 0) await task.step("audit", () => 1);
    await mail.submit(Date.now() + invocations);
    await task.sleep("pause", "1m");
  });
  const run = await work.submit();
  await clock.advance("1h");
  assert.deepEqual([(await run.describe()).status, stamps.length], ["completed", 1]);
});

test("a retry repeats the submission whose run has failed, and a lookup that found nothing", async (context) => {
  const { app, clock } = await startApp(context);
  let calls = 0;
  const quote = app.task("quote", () => (calls++ === 0 ? Promise.reject(new Error("down")) : "quoted"));
  const work = app.task("work", { retries: 1, backoff: ["1m"] }, async (task) => {
    await task.step("load", () => 1);
    const found = await quote.find("late");
    return [await quote.run(undefined), found?.id];
  });
  const run = await work.submit();
  await clock.advance();
  const late = await quote.submit(undefined, { key: "late" });
  await clock.advance("1h");
  assert.deepEqual(await run.result(), ["quoted", late.id]);
});

test("a replay finds the same run, although a newer one has its key", async (context) => {
  const { app, clock } = await startApp(context);
  const cart = app.task("cart", (task) => task.signal("checkout"));
  const work = app.task("work", async (task) => {
    await (await cart.find("ann"))!.signal("checkout");
    await task.sleep("pause", "1h");
  });
  const openCart = () => cart.submit(undefined, { key: "ann", uniqueUntil: "finished" });
  await openCart();
  const run = await work.submit();
  await clock.advance();
  const newer = await openCart();
  await clock.advance("2h");
  await run.result();
  assert.deepEqual([newer.existed, (await newer.describe()).status], [false, "awaiting_signal"]);
});
