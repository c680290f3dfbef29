// Steps that are running when their invocation finishes, and the handler that follows a failed run.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { App, type FailedRun, type Step, StepFailed, TestApp, type TestAppOptions } from "flowfabric";
import { collect, gate, reaches, stepReaches, stepStatuses, temporaryFolder, until } from "./helpers.js";

async function setUp(context: TestContext, options: TestAppOptions = {}) {
  const warnings: string[] = [];
  const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
  const clock = await TestApp.start(app, { lease: "1d", grace: "1h", ...options });
  context.after(() => clock.close());
  return { app, clock, warnings };
}

const decline = () => Promise.reject(new Error("declined"));

test("if a handler throws, running steps are saved and nothing starts; if it catches, they continue", async (context) => {
  const { app } = await setUp(context);
  const effects: string[] = [];
  let mayCharge = gate();
  const order = app.task("order", async (task, catches: boolean) => {
    const charge = task.step("charge", () => mayCharge.opened.then(() => effects.push("charge")));
    const ship = charge.then(() => task.step("ship", () => effects.push("ship")));
    const both = Promise.all([ship, task.step("check", decline)]);
    await (catches ? both.catch(() => ship) : both);
  });
  for (const catches of [false, true]) {
    mayCharge = gate();
    const run = await order.submit(catches);
    await stepReaches(run, "check", "failed");
    mayCharge.open();
    await reaches(run, catches ? "completed" : "failed");
    assert.deepEqual(effects.splice(0), catches ? ["charge", "ship"] : ["charge"]);
    assert.equal((await stepStatuses(run)).charge, "completed");
  }
});

test("a stopping worker warns about the tasks that outlast its grace period", async (context) => {
  const warnings: string[] = [];
  context.after(() => app.close()); // before the folder is removed
  const store = join(temporaryFolder(context), "app.db");
  const app = new App(store, { logger: { warn: (message) => warnings.push(message) } });
  const started = gate();
  const report = app.task("report", () => (started.open(), gate().opened));
  const worker = await app.worker();
  await report.submit();
  await started.opened;
  await worker.stop({ grace: "10ms" });
  assert.match(warnings.join("\n"), /the grace period of 0.01 s ended while report was running/);
});

test("a step that outlasts the grace period is interrupted, and its late result counts", async (context) => {
  const { app } = await setUp(context, { grace: 0 });
  const mayReturn = gate();
  const calls: string[] = [];
  const order = app.task("order", async (task) => {
    const [charge, copy] = await Promise.all([
      task.step("charge", () => mayReturn.opened.then(() => calls.push("charge") && "receipt")),
      task.step("copy", ({ signal }) => mayReturn.opened.then(() => (signal.aborted ? "partial" : "whole"))),
      task.step("write", () => mayReturn.opened.then(() => task.emit("done"))),
      task.step("check", () => (calls.length > 0 ? undefined : decline())),
    ]);
    return [charge, copy];
  });
  const run = await order.submit();
  await reaches(run, "failed");
  assert.deepEqual(await stepStatuses(run), {
    check: "failed",
    charge: "interrupted",
    copy: "interrupted",
    write: "interrupted",
  });
  const { repeated, uncertain, runs } = await run.previewRetry();
  assert.deepEqual([repeated, uncertain], [4, false]);
  assert.equal(runs[0]?.repeatedSteps.find(({ name }) => name === "charge")?.status, "interrupted");
  mayReturn.open();
  await stepReaches(run, "charge", "completed");
  await stepReaches(run, "write", "completed");
  await run.retry();
  assert.deepEqual([await run.result(), calls], [["receipt", "whole"], ["charge"]]);
  assert.deepEqual(
    (await collect(run.stream())).flatMap((event) => (event.reset ? [] : event.value)),
    ["done"],
  );
});

test("a late result is dropped only if its function may have noticed the abort", async (context) => {
  const { app } = await setUp(context, { grace: 0 });
  const mayReturn = gate();
  const uses: Record<string, (signal: AbortSignal) => unknown> = {
    listens: (signal) => signal.addEventListener("abort", () => undefined),
    derives: (signal) => AbortSignal.any([signal]),
    "derives later": (signal) => mayReturn.opened.then(() => AbortSignal.any([signal])),
    finished: (signal) => signal.throwIfAborted(),
  };
  const work = ({ name, signal }: Step) => (uses[name]!(signal), mayReturn.opened);
  const order = app.task("order", async (task) => {
    await Promise.all([...Object.keys(uses).map((name) => task.step(name, work)), task.step("check", decline)]);
  });
  const run = await order.submit();
  await reaches(run, "failed");
  mayReturn.open();
  await stepReaches(run, "finished", "completed");
  assert.equal((await run.steps()).filter(({ status }) => status === "interrupted").length, 3);
});

test("a failure that is reported just before the timeout doesn't abort the other steps", async (context) => {
  const { app } = await setUp(context);
  let signal: AbortSignal | undefined;
  let isAbortedEarly: boolean | undefined;
  const order = app.task("order", { timeout: "2s" }, async (task) => {
    const charge = task.step("charge", (step) => ((signal = step.signal), gate().opened));
    await Promise.all([charge, task.step("check", decline)]);
  });
  const submittedAt = performance.now();
  app.onFailure(({ final }) => final && (isAbortedEarly = signal!.aborted && performance.now() - submittedAt < 1900));
  await assert.rejects(order.run(), { message: "declined" });
  await until(() => isAbortedEarly !== undefined && signal!.aborted);
  assert.equal(isAbortedEarly, false);
});

test("a step that was aborted as part of a failure starts again in the next attempt", async (context) => {
  const { app } = await setUp(context, { grace: 0 });
  const order = app.task("order", { retries: 1, backoff: [0] }, async (task) => {
    const deadline = new AbortController();
    const quote = () => (task.attempt > 0 ? "quote" : (deadline.abort(), gate().opened));
    return task.step("quote", quote, { signal: deadline.signal }).finally(() => task.step("unlock", () => 1));
  });
  assert.equal(await order.run(), "quote");
});

test("a listen warns if one that lost a race inside an async function is still open", async (context) => {
  const { app, clock, warnings } = await setUp(context);
  const invoice = app.task("invoice", async (task, style: string) => {
    for (const key of [1, 2]) {
      const paid = task.listen("paid", { key });
      const waits = [
        style === "derived" ? paid.then(() => true) : style === "wrapped" ? (async () => await paid)() : paid,
        task.sleep("a day", "1d", { key }),
      ];
      await (style === "task.race" ? task.race(waits) : Promise.race(waits));
    }
  });
  for (const style of ["task.race", "direct", "derived", "wrapped"]) {
    await invoice.submit(style);
    await clock.advance("3d");
    assert.equal(warnings.splice(0).filter((line) => line.includes("earlier race")).length, +(style === "wrapped"));
  }
});

test("steps that the handler cancels or leaves behind are interrupted, and their results are dropped", async (context) => {
  const { app } = await setUp(context);
  const mayReturn = gate();
  const hasty = app.task("hasty", async (task) => {
    await task.race([task.step("loser", () => mayReturn.opened), task.sleep("deadline", 0)]);
    await Promise.race([task.step("left", () => mayReturn.opened), task.step("next", () => undefined)]);
  });
  const run = await hasty.submit();
  await run.result();
  mayReturn.open();
  await app.task("later", (task) => task.step("one", () => 1)).run();
  const { left, loser } = await stepStatuses(run);
  assert.deepEqual([left, loser], ["interrupted", "interrupted"]);
});

test("the loser of a race is interrupted even if the handler throws at once", async (context) => {
  const { app } = await setUp(context);
  const order = app.task("order", async (task) => {
    await task.race([task.step("slow", () => gate().opened), task.step("fast", () => 1)]);
    throw new Error("declined");
  });
  const run = await order.submit();
  await reaches(run, "failed");
  assert.deepEqual(await stepStatuses(run), { fast: "completed", slow: "interrupted" });
});

test("a cancelled run's retry is uncertain, and reuses a late result", async (context) => {
  const { app } = await setUp(context);
  const mayReturn = gate();
  let calls = 0;
  const order = app.task("order", (task) => task.step("charge", () => (calls++, mayReturn.opened.then(() => calls))));
  const run = await order.submit();
  await until(() => calls);
  await run.cancel();
  assert.equal((await run.previewRetry({ force: true })).uncertain, true);
  mayReturn.open();
  await stepReaches(run, "charge", "completed");
  await run.retry({ force: true });
  assert.equal(await run.result(), 1);
});

test("atMostOnce repeats a step only after a manual retry", async (context) => {
  const { app } = await setUp(context, { grace: 0 });
  const once = { atMostOnce: true };
  let calls = 0;
  const flaky = app.task("flaky", { retries: 3 }, (task) => task.step("send", () => (calls++, decline()), once));
  await assert.rejects(flaky.run(), { message: "declined" });
  assert.equal(calls, 1);

  const started = gate();
  const mail = app.task("mail", { retries: 3, backoff: [0] }, async (task) => {
    const send = task.step("send", () => (++calls === 2 ? (started.open(), gate().opened) : calls), once);
    if (calls === 1) await started.opened.then(decline);
    return send.catch((error: unknown) => Promise.reject(error instanceof StepFailed ? error : "not StepFailed"));
  });
  const run = await mail.submit();
  await assert.rejects(run.result(), { errorType: "StepInterrupted" });
  assert.equal(calls, 2);
  await run.retry();
  assert.equal(await run.result(), 3);

  const both = app.task("both", (task) => task.step("send", () => calls++, { ...once, retries: 1 }));
  await assert.rejects(both.run(), { errorType: "BadValue", message: /^retries: / });
});

test("afterFailure runs once for each way that a run can fail", async (context) => {
  const { app, clock } = await setUp(context, { grace: 0 });
  const failures: FailedRun[] = [];
  const order = app.task("order", { deadline: "1h", retries: 1, backoff: [0] }, async (task, kind: string) => {
    if (kind === "fails") await decline();
    if (kind === "hangs") await task.step("charge", () => gate().opened);
    if (kind !== "completes") await task.signal("go");
  });
  order.afterFailure((task, failure) =>
    task.step("undo", ({ attempt }) => (assert.equal(attempt, 1), void failures.push(failure))),
  );
  await clock.advance();
  await order.run("completes");
  const failed = await order.submit("fails", { key: "order-7" });
  await until(() => failures.length === 1);
  const cancelled = await order.submit("hangs");
  await stepReaches(cancelled, "charge", "running");
  await cancelled.cancel("fraud");
  await until(() => failures.length === 2);
  await reaches(await order.submit("waits"), "awaiting_signal");
  await clock.advance("2h");
  const common = { runId: failed.id, key: "order-7", status: "failed", input: "fails" };
  assert.deepEqual(failures[0], { ...common, errorType: "Error", message: "declined", interrupted: [] });
  const { status, key, message, interrupted } = failures[1]!;
  assert.deepEqual([status, key, message, interrupted], ["cancelled", undefined, "fraud", ["charge"]]);
  assert.deepEqual([failures.length, failures[2]?.status], [3, "timed_out"]);
});

test("limitBy applies a limit for each value in the input, however the run is submitted", async (context) => {
  const { app, clock } = await setUp(context);
  app.limit("tenant", { each: true, open: 1 });
  app.task("sync", { limitBy: { tenant: "/tenant" } }, (task) => task.signal("go"));
  await clock.advance();
  const submit = (tenant: string) => app.remote("sync").submit({ tenant });
  const first = await submit("acme");
  await reaches(first, "awaiting_signal");
  const second = await submit("acme");
  await reaches(await submit("globex"), "awaiting_signal");
  await reaches(second, "throttled");
  await first.signal("go");
  await reaches(second, "awaiting_signal");
  assert.throws(() => app.task("odd", { limitBy: { tenant: "tenant" } }, () => 1), { field: "limitBy.tenant" });
});
