// The ways in which a failed run stays recoverable.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, Snooze, type Step, TestApp } from "flowfabric";
import { z } from "zod";
import { collect, startApp } from "./helpers.js";

const quietApp = () => new App("unused.db", { logger: { warn: () => undefined } });

test("the option strict accepts only 1", () => {
  for (const strict of [true, false, 0, 2, "1"])
    assert.throws(() => new App("unused.db", { strict } as never), /strict/);
  new App("unused.db", { strict: 1 });
});

test("jobs and batches may submit and snooze", async (context) => {
  const app = quietApp();
  const mail = app.task("mail", () => {});
  const retriesLeft: unknown[] = [];
  const job = app.task("job", { retries: 1 }, async (task) => {
    await mail.submit();
    const count = retriesLeft.push(task.retriesLeft);
    if (count < 3) throw count === 1 ? new Snooze("1m") : new Error("down");
  });
  let batches = 0;
  const flush = app.batch<number, unknown>("flush", { size: 1, retries: 0 }, async () => {
    await mail.submit();
    return [batches++ === 0 ? new Snooze("1m") : "done"];
  });
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  const runs = await Promise.all([job.submit(), flush.submit(1)]);
  await clock.advance("1h");
  for (const run of runs) await run.result();
  assert.deepEqual([retriesLeft, (await collect(app.runs({ task: "mail" }))).length], [[1, 1, 0], 5]);
});

test("a failure handler knows the tags, and whether the run started", async (context) => {
  const app = quietApp();
  const seen: unknown[] = [];
  const order = app.task("order", () => Promise.reject(new Error("down")));
  order.afterFailure((task, failure) => seen.push(failure.neverStarted, failure.tags.tenant, task.tags.tenant));
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  await order.submit();
  await clock.advance("1m");
  await (await order.submit(undefined, { delay: "1h", tags: { tenant: "acme" } })).cancel();
  await clock.advance("1m");
  assert.deepEqual(seen, [false, undefined, undefined, true, "acme", undefined]);
});

test("keys, steps and hooks may submit", async (context) => {
  const app = quietApp();
  const mail = app.task("mail", () => {});
  app.onFailure(() => mail.submit());
  const order = app.task("order", async (task) => {
    await mail.submit(undefined, { key: "once" });
    await task.step("fail", () => Promise.reject(new Error("down"))).catch(String);
    await task.step("mail", async () => (await mail.submit()).id);
  });
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  await order.run();
  await clock.advance("1s");
  assert.equal((await collect(app.runs({ task: "mail" }))).length, 3);
});

test("a run holds its key until it is resolved", async (context) => {
  const app = quietApp();
  const order = app.task("order", () => Promise.reject(new Error("down")));
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  const submit = () => order.submit(undefined, { key: "7", uniqueUntil: "resolved" });
  const run = await submit();
  await clock.advance("2d");
  assert.equal((await submit()).id, run.id);
  await run.cancel();
  assert.notEqual((await submit()).id, run.id);
});

for (const moment of ["suspended", "invoked", "received"]) {
  test(`a group waits for a retried child until it has reported the failure: ${moment}`, async (context) => {
    const app = quietApp();
    const failed: string[] = [];
    const retryIf = async (now: string) => now === moment && failed.length > 0 && app.run(failed.pop()!).retry();
    const chunk = app.task("chunk", async (task, isSlow: boolean) => {
      if (isSlow) return task.sleep("slow", "1h");
      if (task.attempt > 0) return;
      failed.push(task.id);
      throw new Error("down");
    });
    const load = app.task("load", async (task) => {
      await retryIf("invoked"); // the invocation's history already has the failure
      const [first] = await task.allSettled("chunks", chunk, [false, true]);
      await task.sleep("rest", "1d");
      return first!.status;
    });
    const clock = await TestApp.start(app);
    context.after(() => clock.close());
    const run = await load.submit();
    await clock.advance("30m");
    await retryIf("suspended");
    await clock.advance("1h");
    await retryIf("received");
    await clock.advance("1d");
    assert.equal(await run.result(), moment === "received" ? "rejected" : "fulfilled");
  });
}

test("one bad item doesn't fail its batch", async (context) => {
  const { app, clock } = await startApp(context);
  const flush = app.batch<string>("flush", { size: 2 }, (_task, items) => assert.ok(!items.includes("bad")));
  const [good, bad] = await flush.submitMany([{ input: "good" }, { input: "bad" }]);
  await clock.advance("1h");
  assert.deepEqual([(await good!.describe()).status, (await bad!.describe()).status], ["completed", "failed"]);
});

test("an uncaught timeout is final, and a retry waits again", async (context) => {
  const { app, clock } = await startApp(context);
  const order = app.task("order", { retries: 5 }, (task) =>
    Promise.any([task.approval("ship", "Ship?", { timeout: "1h" })]),
  );
  const run = await order.submit();
  await clock.advance("1d");
  const { status, attempt } = await run.describe();
  assert.deepEqual([status, attempt], ["failed", 0]);
  await run.retry();
  await clock.advance("1m");
  await run.approve("ship");
  assert.equal(await run.result(), true);
});

test("an undo is retried, gets the input's defaults, and is skipped if the run never started", async (context) => {
  const { app, clock } = await startApp(context);
  const input = z.object({ cents: z.number().default(100) });
  const [refunds, results] = [[] as unknown[], [] as unknown[]];
  const order = app.task("order", { input }, (task) => task.step("charge", () => Promise.reject(new Error("down"))));
  order.afterFailure(async (task, failure) => {
    const refund = ({ attempt, retriesLeft }: Step) => {
      assert.ok(attempt > 0, "the provider is unavailable");
      return refunds.push([failure.input, retriesLeft]);
    };
    results.push(await task.step("refund", refund, { undoes: ["charge"], schema: z.number() }));
  });
  await order.submit({});
  await clock.advance("1h");
  await (await order.submit({}, { delay: "1h" })).cancel();
  await clock.advance("1h");
  assert.deepEqual([refunds, results], [[[{ cents: 100 }, 29]], [1, undefined]]);
});

test("a replay doesn't move the progress backwards", async (context) => {
  const { app, clock } = await startApp(context);
  const work = app.task("work", async (task) => {
    task.progress(10);
    await task.step("import", () => task.progress(80));
    await task.sleep("pause", "1m");
    await task.signal("done");
  });
  const run = await work.submit();
  await clock.advance("1h");
  assert.equal((await run.describe()).progress?.percent, 80);
});
