// Middleware that fails before it calls `next()` keeps the wrapped code from running.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Activity, App, NonRetryable, Snooze, TestApp } from "flowfabric";
import { collect } from "./helpers.js";

/** The inner middleware throws `error` once, in the first activity of that kind. */
async function startFailingOnce(context: TestContext, kind: Activity["kind"], error: Error) {
  const app = new App("unused.db", { logger: { warn: () => undefined } });
  const [errors, effects, failures] = [[error], [] as string[], [] as string[]];
  app.use((activity, next) => next().catch(() => failures.push(`${activity.kind} ${activity.outcome}`)));
  app.use((activity) => {
    if (activity.kind === kind && errors.length > 0) throw errors.pop()!;
  });
  const report = app.task("report", { retries: 1, backoff: ["1m"] }, async (task) => {
    effects.push("handler");
    await task.step("export", ({ attempt }) => effects.push(`step ${attempt}`));
  });
  const clock = await TestApp.start(app, { lease: "1d" });
  context.after(() => clock.close());
  return { app, clock, report, effects, failures };
}

test("failing middleware submits nothing", async (context) => {
  const { app, report, failures } = await startFailingOnce(context, "submit", new Error("no tenant"));
  await assert.rejects(report.submit(), /no tenant/);
  assert.deepEqual([await collect(app.runs()), failures], [[], ["submit failed"]]);
});

for (const [kind, expected] of [
  ["invocation", []],
  ["step", ["handler"]],
] as const) {
  test(`failing middleware fails one attempt of the ${kind}`, async (context) => {
    const { clock, report, effects, failures } = await startFailingOnce(context, kind, new Error("no tenant"));
    const run = await report.submit();
    await clock.advance();
    assert.deepEqual([(await run.describe()).status, effects, failures], ["retrying", expected, [`${kind} failed`]]);
    await clock.advance("2m");
    assert.equal((await run.describe()).status, "completed");
  });

  test(`middleware rejects the ${kind} with NonRetryable`, async (context) => {
    const { report, effects } = await startFailingOnce(context, kind, new NonRetryable("no tenant"));
    await assert.rejects(report.run(), { name: "RunFailed", message: /no tenant/ });
    assert.deepEqual(effects, expected);
  });

  test(`middleware postpones the ${kind} with Snooze`, async (context) => {
    const { clock, report, effects } = await startFailingOnce(context, kind, new Snooze("1h"));
    await report.submit();
    await clock.advance("59m");
    assert.deepEqual(effects, expected);
    await clock.advance("2m");
    assert.deepEqual(effects, [...expected, "handler", "step 0"]);
  });
}

test("a broken tracer fails nothing", async (context) => {
  const { report, effects } = await startFailingOnce(context, "submit", new Error("no tenant"));
  await assert.rejects(report.submit());
  const api = Symbol.for("opentelemetry.js.api.1");
  const getTracer = context.mock.fn(() => assert.fail("the tracer is broken"));
  Reflect.set(globalThis, api, { trace: { getTracer }, context: { active: () => ({ getValue: () => undefined }) } });
  context.after(() => Reflect.deleteProperty(globalThis, api));
  await report.run();
  assert.deepEqual([effects, getTracer.mock.callCount()], [["handler", "step 0"], 2]);
});
