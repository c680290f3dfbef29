// Undoing the steps of a failed run, and the warnings about hand-written compensation.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { App, CancelRequested, type Run, type Step, type Task, TestApp } from "flowfabric";
import { gate, reaches, stepReaches, until } from "./helpers.js";

async function setUp(context: TestContext) {
  const warnings: string[] = [];
  const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
  const clock = await TestApp.start(app, { lease: "1d", grace: "1h" });
  context.after(() => clock.close());
  /** The steps that the run's warnings name. Each must also be in the log. */
  async function warnedSteps(run: Run) {
    const all = (await run.describe()).warnings ?? [];
    await until(() => all.every(({ remedy }) => warnings.some((line) => line.includes(remedy))));
    return all.map(({ step }) => step);
  }
  return { app, clock, warnings, warnedSteps };
}

const decline = () => Promise.reject(new Error("declined"));

test("a retry redoes exactly the undone steps, with new idempotency keys", async (context) => {
  const { app, clock } = await setUp(context);
  const [charges, refunds]: [string[], unknown[]] = [[], []];
  let mails = 0;
  const order = app.task("order", async (task) => {
    const charge = ({ idempotencyKey }: Step) => (charges.push(idempotencyKey), idempotencyKey);
    for (const key of [1, 2]) await task.step("charge", charge, { key });
    await task.step("mail", () => mails++);
    await task.step("ship", () => (refunds.length > 0 ? "shipped" : decline()));
  });
  order.afterFailure(async (task, { stepKeys, stepResult }) => {
    assert.equal(stepResult("ship"), undefined);
    for (const key of stepKeys("charge")) {
      await task.step("refund", () => refunds.push(stepResult("charge", { key })), { key, undoes: ["charge"] });
    }
    await task.sleep("cool off", "1h");
  });
  await clock.advance();
  const run = await order.submit();
  await clock.advance();
  assert.deepEqual([refunds, (await app.check()).map(({ verdict }) => verdict)], [charges, ["ok"]]);
  await clock.advance("1h");
  assert.equal((await run.previewRetry()).warnings, undefined);
  await run.retry();
  await run.result();
  assert.deepEqual([new Set(charges).size, mails], [4, 1]);

  for (const undoes of [["charge"], [], "charge"] as string[][]) {
    const misplaced = app.task("misplaced", (task) => task.step("refund", () => mails++, { undoes }));
    await assert.rejects(misplaced.run(), { errorType: "BadValue", message: /^undoes/ });
  }
});

test("a handler undoes every key of a step, or nothing", async (context) => {
  const { app, clock } = await setUp(context);
  for (const [options, writes] of [
    [{ undoesAll: ["write"] }, 4],
    [{ undoes: [] }, 2],
  ] as const) {
    const keys = new Set<string>();
    let isHandled = false;
    const load = app.task(`load-${writes}`, async (task) => {
      for (const key of [1, 2]) await task.step("write", (step) => keys.add(step.idempotencyKey).size, { key });
      if (!isHandled) await decline();
    });
    load.afterFailure((task) => task.step("clean up", () => (isHandled = true), options));
    await clock.advance();
    const run = await load.submit();
    await clock.advance();
    await run.retry();
    await run.result();
    assert.deepEqual([keys.size, (await run.describe()).warnings ?? []], [writes, []]);
  }
});

test("an immediate handler can stop a hung step", async (context) => {
  const { app, clock } = await setUp(context);
  const [polling, stopped] = [gate(), gate()];
  const render = app.task("render", (task) => task.step("poll", () => (polling.open(), stopped.opened)));
  render.afterFailure(() => stopped.open(), { immediate: true });
  await clock.advance();
  const run = await render.submit();
  await polling.opened;
  await run.cancel();
  await stopped.opened;
});

test("the handler of a cancelled run waits for its running steps", async (context) => {
  const { app, clock } = await setUp(context);
  const [hasBegun, mayReturn] = [gate(), gate()];
  let seen: unknown;
  const charge = () => (hasBegun.open(), mayReturn.opened.then(() => "receipt"));
  const order = app.task("order", (task) => task.step("charge", charge));
  order.afterFailure((_, { stepResult, interrupted }) => void (seen = [stepResult("charge"), interrupted]));
  await clock.advance();
  const run = await order.submit();
  await hasBegun.opened;
  await run.cancel();
  await clock.advance();
  mayReturn.open();
  await until(() => seen);
  assert.deepEqual(seen, ["receipt", []]);
});

test("cancelling a run without a handler aborts its steps, but not its cleanup", async (context) => {
  const { app } = await setUp(context);
  const [hasBegun, isAborted] = [gate(), gate()];
  const watch = ({ signal }: Step) => (signal.addEventListener("abort", isAborted.open), isAborted.opened);
  let cleanupSignal: AbortSignal | undefined;
  const unlock = ({ signal }: Step) => ((cleanupSignal = signal), hasBegun.open(), isAborted.opened);
  const order = app.task("order", async (task) => {
    await Promise.all([task.step("watch", watch), task.step("unlock", unlock, { cleanup: true })]);
  });
  const run = await order.submit();
  await hasBegun.opened;
  await run.cancel();
  await isAborted.opened;
  assert.equal(cleanupSignal?.aborted, false);
});

test("a stopping worker warns about a step that it abandons", async (context) => {
  const { app, clock, warnings } = await setUp(context);
  const [hasBegun, isAborted] = [gate(), gate()];
  const charge = ({ signal }: Step) => {
    signal.addEventListener("abort", isAborted.open);
    hasBegun.open();
    return gate().opened;
  };
  const run = await app.task("order", (task) => task.step("charge", charge)).submit();
  await hasBegun.opened;
  await run.cancel();
  await isAborted.opened;
  await clock.close();
  assert.match(warnings.join(), /without the result of a step/);
});

test("a run stays for the backoff of its cleanup, and is not retried after that cleanup", async (context) => {
  const { app, clock } = await setUp(context);
  const calls: string[] = [];
  const order = app.task("order", { retries: 1, timeout: "20s" }, async (task) => {
    await task.step("charge", () => calls.push("charge"));
    if (calls.length > 1) return;
    const refund = ({ attempt }: Step) => (calls.push("refund"), attempt || decline());
    await task.step("refund", refund, { cleanup: true, backoff: ["25s"] });
    await decline();
  });
  await clock.advance();
  const run = await order.submit();
  await clock.advance("1m");
  await assert.rejects(run.result(), /declined/);
  assert.deepEqual([calls, (await run.describe()).attempt], [["charge", "refund", "refund"], 0]);
});

test("a cancellation that skips saved steps has a warning", async (context) => {
  const { app, clock, warnedSteps } = await setUp(context);
  let isDeployed = false;
  const order = app.task("order", async (task) => {
    if (isDeployed) await task.step("check", () => 1);
    await task.step("charge", () => (isDeployed = true));
    await task.signal("go");
  });
  const run = await order.submit();
  await clock.advance();
  await run.cancel("changed", { ask: true });
  await reaches(run, "cancelled");
  assert.deepEqual(await warnedSteps(run), ["charge"]);
});

test("a wait that times out after a cancellation request still receives the request", async (context) => {
  const { app } = await setUp(context);
  const mayReturn = gate();
  let thrown: unknown;
  const wait = (task: Task) => task.signal("go", { timeout: "1m" }).catch((error: unknown) => (thrown = error));
  const order = app.task("order", async (task) => {
    await Promise.all([wait(task), task.step("charge", () => mayReturn.opened)]);
  });
  const run = await order.submit();
  await stepReaches(run, "go", "waiting");
  await run.cancel("changed", { ask: true });
  // `advance` would wait for the running step.
  const { connection } = app as unknown as { connection: { post(path: string, fields: object): Promise<void> } };
  await connection.post("/v1/ops/advance_clock", { by_ms: 61_000, has_wait_ms: true, wait_ms: 0 });
  mayReturn.open();
  await until(() => thrown);
  assert.ok(thrown instanceof CancelRequested);
});

test("retry takes keep and force, and logs the warnings of its preview", async (context) => {
  const { app, clock, warnings } = await setUp(context);
  let calls = 0;
  const order = app.task("order", async (task) => {
    await task.step("charge", () => 1);
    await task.step("ship", () => (calls++, decline()));
  });
  order.afterFailure((task) => task.step("alert", () => 1));
  await clock.advance();
  const run = await order.submit();
  await clock.advance();
  const [warning] = (await run.previewRetry()).warnings!;
  await assert.rejects(run.retry({ keep: true }), /needs force/);
  await run.retry({ keep: true, force: true }).then(() => clock.advance());
  assert.ok(warnings.some((line) => line.includes(warning!.remedy)));
  await assert.rejects(run.retry({ force: true, from: "charge" } as { force: boolean }), { field: "from" });
  await run.retry({ force: true });
  await clock.advance();
  assert.equal(calls, 2);
});

for (const ending of ["failed", "completed"]) {
  test(`an undo waits for a call that timed out in a ${ending} child`, async (context) => {
    const { app, clock } = await setUp(context);
    const [isHandled, mayReturn] = [gate(), gate()];
    const effects: string[] = [];
    const charge = () => mayReturn.opened.then(() => effects.push("charge"));
    const pay = app.task("pay", async (task, amount: number) => {
      await task.step("charge", charge, { timeout: "10ms" }).catch(() => assert.equal(ending, "completed"));
      return amount;
    });
    const order = app.task("order", async (task) => {
      await task.run("charge", pay, 1);
      throw new Error("out of stock");
    });
    order.afterFailure(async (task) => {
      isHandled.open();
      await task.step("refund", () => effects.push("refund"), { undoes: ["charge"] });
    });
    await clock.advance();
    await order.submit();
    await isHandled.opened;
    await clock.advance();
    mayReturn.open();
    await until(() => clock.advance("1s").then(() => effects.length === 2));
    assert.deepEqual(effects, ["charge", "refund"]);
  });
}
